import type { Bucket } from '../continuous/bucket.ts'
import { isS3Address } from './table.ts'

export type OpenedBucket = Bucket & { readonly location: string; close(): void }

/**
 * @param address `s3://BUCKET/PREFIX`, or a folder
 * @throws SKERRY_OPTION_INVALID if the environment lacks the credentials
 */
export async function openBucket(address: string): Promise<OpenedBucket> {
  return isS3Address(address)
    ? new (await import('./s3-bucket.ts')).S3Bucket(address)
    : new (await import('./folder-bucket.ts')).FolderBucket(address)
}
