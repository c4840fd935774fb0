import { CodedError } from "../../base/errors.ts";

/** A file that does not hold what its format demands. `found` names the place, what is there, and what is expected. */
export function damaged(path: string, found: string): CodedError<"EDAMAGED"> {
  return new CodedError("EDAMAGED", `Cannot read ${path}: ${found}`);
}
