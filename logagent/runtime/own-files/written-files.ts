import { fstatSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { unambiguousActivePaths } from "../../../base/patterns/rotated-names.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { readsHostFiles } from "../../../conf/collect/pod-volumes.ts";
import { currentPath, type OwnFiles } from "../../files/open.ts";
import { statOf } from "../../files/stat.ts";
import { outputFileName } from "../../outputs/topic-file-name.ts";
import { type FileIdentity, keyOf } from "../../state/checkpoints/checkpoint.ts";
import { DATA_FILES } from "../../state/data-files.ts";
import {
  MANIFESTS_FOLDER,
  manifestPath,
  manifestsIn,
  type OutputManifest,
  readManifest,
  readsAny,
  writeManifest,
} from "./output-manifest.ts";

/** Only these names are excluded in the data folder, because it may also contain logs. */
const DATA_NAMES: readonly string[] = Object.values(DATA_FILES).filter((name) => name !== DATA_FILES.sinks);
/** Above this many files, manifest writes are batched for BATCH_DELAY_MS. */
const UNBATCHED_FILES_MAX = 100;
const BATCH_DELAY_MS = 1_000;
/** How many output files are tracked. The oldest are evicted. */
const OUTPUT_FILES_MAX = 20_000;
const STDOUT = 1;
const STDERR = 2;

type Config = Pick<AgentConfig, "dataDir"> &
  Partial<Pick<AgentConfig, "sinks">> & { readonly sink: Pick<AgentConfig["sink"], "type" | "path"> };

/** A standard stream that is redirected to a file. */
interface Stream {
  readonly what: string;
  readonly key: string;
  readonly path: string | undefined;
}

/** Prevents feedback loops: an agent never reads a file that it writes, or one derived from its output. */
export class WrittenFiles implements OwnFiles {
  readonly #dataDir: string;
  /** Includes those of further sinks. */
  readonly #dataDirs: readonly string[];
  readonly #sinkFolder: string | undefined;
  readonly #streams: readonly Stream[];
  readonly #log: Logger | undefined;
  /** Oldest first. */
  #outputs = new Set<string>();
  /** The manifest of earlier runs. It is not replaced until it has been read. */
  #earlier: "unread" | "unreadable" | "read" = "unread";
  #reads: OutputManifest["reads"] = [];
  #writeTimer: NodeJS.Timeout | undefined;
  #isManifestCurrent = false;
  #version = 0;

  private constructor(
    { dataDir, sink, sinks = {} }: Config,
    streams: readonly Stream[],
    log: Logger | undefined,
  ) {
    this.#dataDir = dataDir;
    this.#dataDirs = [dataDir, ...Object.keys(sinks).map((name) => join(dataDir, DATA_FILES.sinks, name))];
    this.#sinkFolder = sink.type === "file" ? sink.path : undefined;
    this.#streams = streams;
    this.#log = log;
  }

  /** `isAgent` is false for commands that only inspect an agent: their stdout and stderr are not the agent's. */
  static open(
    config: Config,
    { isAgent, log }: { readonly isAgent: boolean; readonly log?: Logger },
  ): WrittenFiles {
    const { type } = config.sink;
    const streams = [
      ...redirectedStream(STDERR, "this agent's own log"),
      ...(type === "stdout" ? redirectedStream(STDOUT, "this agent's own output") : []),
    ];
    const files = new WrittenFiles(config, isAgent ? streams : [], log);
    files.#readEarlier();
    return files;
  }

  get version(): number {
    return this.#version;
  }

  whatIs(path: string, file: FileIdentity): string | undefined {
    const isStream = (one: Stream) =>
      one.key === keyOf(file) ||
      (one.path !== undefined && path.startsWith(one.path) && withRotated(path).includes(one.path));
    const stream = this.#streams.find(isStream);
    if (stream !== undefined) return stream.what;
    return this.#isData(path) ? "in this agent's data directory" : this.#describeOutput(path);
  }

  /** Call before the tasks of a config start. */
  setEntries(entries: readonly Entry[]): void {
    this.#reads = entries
      .filter(readsHostFiles)
      .map(({ path, excludePaths = [] }) => ({ path, excludePaths: [...excludePaths] }));
    this.#isManifestCurrent = false;
    this.addTopics(entries.filter(({ pathPattern }) => pathPattern === undefined).map(({ topic }) => topic));
  }

  /** Call before the sink writes to these topics. */
  addTopics(topics: readonly string[]): void {
    if (this.#sinkFolder === undefined) return;
    const added = topics.map(outputFileName).filter((name) => !this.#outputs.has(name));
    if (added.length === 0 && this.#isManifestCurrent) return;
    for (const name of added) this.#outputs.add(name);
    for (const oldest of this.#outputs)
      if (this.#outputs.size > OUTPUT_FILES_MAX) this.#outputs.delete(oldest);
    this.#version += 1;
    const path = manifestPath({ sinkFolder: this.#sinkFolder, dataDir: this.#dataDir });
    const write = () => {
      this.#writeTimer = undefined;
      this.#isManifestCurrent =
        this.#readEarlier() && writeManifest(path, { files: [...this.#outputs], reads: this.#reads });
    };
    if (this.#outputs.size <= UNBATCHED_FILES_MAX) write();
    else this.#writeTimer ??= setTimeout(write, BATCH_DELAY_MS);
  }

  /** Adds the outputs of earlier runs, once. Returns false while their manifest is unreadable. */
  #readEarlier(): boolean {
    if (this.#earlier === "read" || this.#sinkFolder === undefined) return true;
    try {
      const manifest = readManifest(manifestPath({ sinkFolder: this.#sinkFolder, dataDir: this.#dataDir }));
      this.#outputs = new Set([...(manifest?.files ?? []), ...this.#outputs]);
      this.#version += 1;
      this.#earlier = "read";
    } catch (error) {
      if (this.#earlier === "unread")
        this.#log?.warn({ reason: errorMessage(error) }, "cannot read the file sink's manifest, retrying");
      this.#earlier = "unreadable";
    }
    return this.#earlier === "read";
  }

  #isData(path: string): boolean {
    if (!DATA_NAMES.some((name) => path.includes(name))) return false;
    return [path, dirname(path)].some(
      (one) =>
        DATA_NAMES.includes(basename(one).replace(/\.(tmp|damaged)$/, "")) &&
        this.#dataDirs.some((dataDir) => isSameFolder(dirname(one), dataDir)),
    );
  }

  #describeOutput(path: string): string | undefined {
    const sinkFolder = this.#sinkFolder;
    if (sinkFolder === undefined) return undefined;
    if (basename(dirname(path)) === MANIFESTS_FOLDER) return "a manifest of a file sink";
    this.#readEarlier();
    const names = withRotated(path).map((one) => basename(one));
    if (names.some((name) => this.#outputs.has(name)) && isSameFolder(dirname(path), sinkFolder))
      return "this agent's own output";

    // Shipping another agent's output is fine, unless that agent also reads ours.
    const writers = manifestsIn(dirname(path)).filter(({ files }) =>
      names.some((name) => files.includes(name)),
    );
    const isReadBack = writers.some((manifest) =>
      readsAny(
        manifest,
        [...this.#outputs].map((name) => join(sinkFolder, name)),
      ),
    );
    return isReadBack ? "the output of another agent that reads this agent's output" : undefined;
  }
}

function redirectedStream(fd: number, what: string): readonly Stream[] {
  const stats = fstatSync(fd, { bigint: true });
  return stats.isFile() ? [{ what, key: keyOf(stats), path: currentPath(fd) }] : [];
}

/** Compares inodes, because symlinks and bind mounts give a folder several paths. */
function isSameFolder(...paths: readonly [string, string]): boolean {
  const [a, b] = paths.map((path) => statOf(path));
  return a !== undefined && b !== undefined && keyOf(a) === keyOf(b);
}

/** The path, and the path without logrotate's suffixes. `app-2026-01-01.log` may be another program's log. */
function withRotated(path: string): readonly string[] {
  return [path, ...unambiguousActivePaths(path).filter((before) => path.startsWith(before))];
}
