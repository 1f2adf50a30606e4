/** The mode of data files: owner only. */
export const PRIVATE_FILE = 0o600

/** The mode of data directories: owner only. */
export const PRIVATE_DIRECTORY = 0o700
