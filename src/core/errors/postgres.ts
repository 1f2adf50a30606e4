export const postgresErrors = {
  POSTGRES_UNAVAILABLE: {
    status: 503,
    message: (why: string) =>
      `the store on PostgreSQL is out of reach: ${why}; nothing was written, so try again`,
  },
  POSTGRES_UNFIT: {
    status: 500,
    message: (why: string) => `this database of PostgreSQL can't keep the data: ${why}`,
  },
  POSTGRES_RISKY: {
    status: 500,
    message: (why: string) => `check the settings of PostgreSQL: ${why}`,
  },
  POSTGRES_COPY: {
    status: 500,
    message: (directory: string, otherwise: string) =>
      `'${directory}' is a copy of a store on PostgreSQL; start it with --postgres, ${otherwise}`,
  },
  POSTGRES_OTHER_STORE: {
    status: 500,
    message: (directory: string, why: string) =>
      `'${directory}' ${why}; check the address and the name of the store, or give an empty data directory`,
  },
  LEASE_LOST: {
    status: 503,
    message: () =>
      'another server of this node keeps its links now; try again at the one whose /readyz?leads answers 200',
  },
} as const
