import { InvalidArgumentError } from "commander";
import { readLag } from "../agents/selection.ts";

/** Less would be a few lines per second for the whole fleet, and is more likely a forgotten unit. */
const BYTES_PER_SECOND_MIN = 1_000;

/** Parses bytes per second, such as `20MB` or `512KiB/s`. */
export function rateOption(text: string): number {
  const size = readLag(text.replace(/\/s$/, ""));
  if (size?.kind === "bytes" && size.least >= BYTES_PER_SECOND_MIN) return size.least;
  throw new InvalidArgumentError("expected at least 1kB per second, with a unit, such as 20MB");
}
