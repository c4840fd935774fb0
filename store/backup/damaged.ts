import { CodedError } from "../../base/errors.ts";

/** The error for a corrupt file. `found` gives the location, the actual value and the expected one. */
export function damaged(path: string, found: string): CodedError<"EDAMAGED"> {
  return new CodedError("EDAMAGED", `Cannot read ${path}: ${found}`);
}
