/** The seeds 1 to `last`, starting at `first` and wrapping around. */
export function seedsFrom(first: number, last: number): number[] {
  return Array.from({ length: last }, (_, step) => ((first - 1 + step) % last) + 1);
}
