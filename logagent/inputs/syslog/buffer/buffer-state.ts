import { join } from "node:path";
import { z } from "zod";
import { type VersionedFile, versionedFile } from "../../../../base/versioned-file.ts";
import type { BufferPlace } from "./segments.ts";

export const STATE_FILE = "state.json";
/** Of the whole folder. */
const BUFFER_VERSION = 1;

const position = z.int().min(0);
const stateSchema = z.object({
  /** Everything before it is acknowledged. */
  acked: position,
  /** Where the frame begins that `acked` lies in. */
  frame: position,
  /** Everything before it was synced. More may be. */
  synced: position,
  /** The entry that has filled the buffer. It ships the rest when no entry has the address any more. */
  entry: z.unknown(),
});

export type BufferState = z.output<typeof stateSchema>;

export function stateFile({ disk, folder }: BufferPlace): VersionedFile<BufferState> {
  const path = join(folder, STATE_FILE);
  return versionedFile({ disk, path, version: BUFFER_VERSION, parse: (value) => stateSchema.parse(value) });
}
