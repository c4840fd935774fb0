import { hash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { errorCode, ignoreMissing, unlessSystemError } from "../../../base/errors.ts";
import { statFile } from "../../../base/fs/file-stats.ts";
import { compileGlob, GlobError, matchesAny } from "../../../base/patterns/glob.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import { excludedPaths } from "../../../conf/collect/excluded-paths.ts";
import { statOf } from "../../files/stat.ts";

/** A subfolder of a file sink's folder, with one manifest for each agent that writes there. */
export const MANIFESTS_FOLDER = ".logagent-output";
const MANIFESTS_MAX = 64;
/** Larger files are ignored. */
const MANIFEST_BYTES_MAX = 4n * 1024n * 1024n;

const manifestSchema = z.object({
  version: z.literal(1),
  /** Names of the files that the sink writes or has written. */
  files: z.array(z.string()),
  /** The file entries of the agent. */
  reads: z.array(z.object({ path: z.string(), excludePaths: z.array(z.string()) })),
});

/** Lists what an agent writes and reads, so that its next run and other agents can detect feedback loops. */
export type OutputManifest = Readonly<Omit<z.output<typeof manifestSchema>, "version">>;

/** Each agent's manifest is named by a hash of its data folder. */
export function manifestPath({
  sinkFolder,
  dataDir,
}: {
  readonly sinkFolder: string;
  readonly dataDir: string;
}): string {
  return join(sinkFolder, MANIFESTS_FOLDER, `.${hash("sha256", dataDir).slice(0, 16)}`);
}

/** The manifests of all agents that write to a folder. */
export function manifestsIn(sinkFolder: string): readonly OutputManifest[] {
  const folder = join(sinkFolder, MANIFESTS_FOLDER);
  try {
    const names = statOf(folder) === undefined ? [] : readdirSync(folder).slice(0, MANIFESTS_MAX);
    return names.flatMap((name) => unlessSystemError(() => readManifest(join(folder, name))) ?? []);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return [];
  }
}

/** Returns undefined if the manifest is missing or invalid. Throws disk errors. */
export function readManifest(path: string): OutputManifest | undefined {
  try {
    const stats = statFile(path);
    if (stats?.isFile() !== true || stats.size > MANIFEST_BYTES_MAX) return undefined;
    return manifestSchema.safeParse(tryParseJson(readFileSync(path, "utf8"))).data;
  } catch (error) {
    return ignoreMissing(error);
  }
}

/** Returns false on an I/O error. The sink itself creates the parent folder and reports problems with it. */
export function writeManifest(path: string, manifest: OutputManifest): boolean {
  try {
    if (statOf(dirname(path)) === undefined) mkdirSync(dirname(path));
    writeFileSync(`${path}.tmp`, JSON.stringify({ version: 1, ...manifest }));
    renameSync(`${path}.tmp`, path);
    return true;
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return false;
  }
}

/** Whether the manifest's agent reads any of these paths. */
export function readsAny({ reads }: OutputManifest, paths: readonly string[]): boolean {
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
