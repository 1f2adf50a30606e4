/** The mistake of an item of a batch that has fields besides `event` and `key`. */
export const BATCH_ITEM_MISTAKE =
  'a batch of events stores only "event" and "key" of each item; wrap the whole record: {"event":{…}}'
