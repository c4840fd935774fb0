import { InvalidArgumentError } from "commander";
import { UsageError } from "./errors.ts";
import { parseCount } from "./format/go-text.ts";

/** Reads the number of an option; what is wrong with it is told together with the option's name. */
export function countOption(text: string): number {
  try {
    // Go's flags also take 0x10, 0o20 and 0b10000.
    return parseCount(/^0(x[\da-f]+|o[0-7]+|b[01]+)$/i.test(text) ? BigInt(text).toString() : text);
  } catch (error) {
    throw error instanceof UsageError ? new InvalidArgumentError(error.message) : error;
  }
}
