import { hash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { errorCode } from "../../../base/errors.ts";
import { compileGlob, GlobError, matchesAny } from "../../../base/patterns/glob.ts";
import { excludedPaths } from "../../../conf/collect/excluded-paths.ts";
import { statOf } from "../../inputs/file/disk/stat-of.ts";

/** In the folder of a file sink. It has one note for each agent that writes there. */
export const NOTES_FOLDER = ".logagent-output";
const NOTES_MAX = 64;
/** A larger file is no note. */
const NOTE_BYTES_MAX = 4n * 1024n * 1024n;

const noteSchema = z.object({
  version: z.literal(1),
  /** The names of the files that the sink writes, or once wrote. */
  files: z.array(z.string()),
  /** Its agent's entries. */
  reads: z.array(z.object({ path: z.string(), excludePaths: z.array(z.string()) })),
});

/** A file sink leaves this in its folder, for its agent's next run and for other agents. */
export type OutputNote = Readonly<Omit<z.output<typeof noteSchema>, "version">>;

/** Where the agent with this data folder keeps its note. */
export function notePath({
  sinkFolder,
  dataDir,
}: {
  readonly sinkFolder: string;
  readonly dataDir: string;
}): string {
  return join(sinkFolder, NOTES_FOLDER, `.${hash("sha256", dataDir).slice(0, 16)}`);
}

/** Those of all agents that write into a folder. */
export function notesIn(sinkFolder: string): readonly OutputNote[] {
  const folder = join(sinkFolder, NOTES_FOLDER);
  try {
    const names = statOf(folder) === undefined ? [] : readdirSync(folder).slice(0, NOTES_MAX);
    return names.flatMap((name) => readNote(join(folder, name)) ?? []);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return [];
  }
}

/** Undefined: there is none that can be read. */
export function readNote(path: string): OutputNote | undefined {
  const stats = statOf(path);
  if (stats?.isFile() !== true || stats.size > NOTE_BYTES_MAX) return undefined;
  try {
    return noteSchema.parse(JSON.parse(readFileSync(path, "utf8")));
  } catch {
    return undefined;
  }
}

/** False: it could not be written. The sink makes its folder, and reports what is wrong with it. */
export function writeNote(path: string, note: OutputNote): boolean {
  try {
    if (statOf(dirname(path)) === undefined) mkdirSync(dirname(path));
    writeFileSync(`${path}.tmp`, JSON.stringify({ version: 1, ...note }));
    renameSync(`${path}.tmp`, path);
    return true;
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return false;
  }
}

/** Does the note's agent read one of these paths? */
export function readsAny({ reads }: OutputNote, paths: readonly string[]): boolean {
  return reads.some((entry) => {
    try {
      const [globs, excluded] = [compileGlob(entry.path), excludedPaths(entry)];
      return paths.some((path) => matchesAny(globs, path) && excluded?.has(path) !== true);
    } catch (error) {
      if (error instanceof GlobError) return false;
      throw error;
    }
  });
}
