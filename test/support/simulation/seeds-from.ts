/** Each seed from 1 to `last` once. It begins at `first`, and goes on with 1 after `last`. */
export function seedsFrom(first: number, last: number): number[] {
  return Array.from({ length: last }, (_, step) => ((first - 1 + step) % last) + 1);
}
