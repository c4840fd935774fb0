/** A snapshot ends with the SHA-256 of all that is before it. */
export const HASH_BYTES = 32;

/** A database is whole sectors. So the length of a file tells whether a hash follows. */
export function hasHash(fileBytes: number): boolean {
  return fileBytes % 512 === HASH_BYTES;
}
