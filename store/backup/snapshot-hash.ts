/** A snapshot ends with the SHA-256 of the preceding bytes. */
export const HASH_BYTES = 32;

/** A database's size is a multiple of 512, so the file size shows whether a hash is appended. */
export function hasHash(fileBytes: number): boolean {
  return fileBytes % 512 === HASH_BYTES;
}
