import { CodedError } from "../../base/errors.ts";

export function damagedBackend(path: string, reason: string): CodedError<"EDAMAGED"> {
  return new CodedError(
    "EDAMAGED",
    `Cannot use backend ${path}: it is damaged: ${reason}. Replace the member that wrote it, or restore a backup`,
  );
}
