import { z } from "zod";

/** The name of the agent config's `sink`. */
export const DEFAULT_SINK = "default";

/** A name is also a directory name, and a prefix of topics in statuses and metrics. */
export const sinkNameField = z
  .string()
  .regex(/^[a-z][a-z0-9-]{0,31}$/, "a name of 1 to 32 characters of a-z 0-9 -, starting with a letter");

export function sinksOfEntry(entry: { readonly sinks?: readonly string[] | undefined }): readonly string[] {
  return entry.sinks ?? [DEFAULT_SINK];
}
