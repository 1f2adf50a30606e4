/** Says why one record can't be imported. The others can. */
export class RecordFault extends Error {}

/** Says how a record shows that a field is not understood. Its other values may be misread too, so the file is refused. */
export class FieldFault extends Error {}
