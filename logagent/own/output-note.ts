import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { errorCode } from "../../base/errors.ts";
import { statOf } from "../source/disk/stat-of.ts";

export const OUTPUT_NOTE_NAME = ".logagent-output";
/** A larger file is no note. */
const NOTE_BYTES_MAX = 4n * 1024n * 1024n;

const noteSchema = z.object({
  version: z.literal(1),
  /** The names of the files that the sink writes, or once wrote. */
  files: z.array(z.string()),
  /** The patterns of its agent's entries. */
  reads: z.array(z.string()),
});

/** A file sink leaves this in its folder, for its agent's next run and for other agents. */
export type OutputNote = Readonly<Omit<z.output<typeof noteSchema>, "version">>;

/** Undefined: the folder has none that can be read. */
export function readOutputNote(folder: string): OutputNote | undefined {
  const path = join(folder, OUTPUT_NOTE_NAME);
  const stats = statOf(path);
  if (stats?.isFile() !== true || stats.size > NOTE_BYTES_MAX) return undefined;
  try {
    return noteSchema.parse(JSON.parse(readFileSync(path, "utf8")));
  } catch {
    return undefined;
  }
}

/** False: it could not be written. The sink makes its folder, and reports what is wrong with it. */
export function writeOutputNote(folder: string, note: OutputNote): boolean {
  const path = join(folder, OUTPUT_NOTE_NAME);
  try {
    writeFileSync(`${path}.tmp`, JSON.stringify({ version: 1, ...note }));
    renameSync(`${path}.tmp`, path);
    return true;
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return false;
  }
}
