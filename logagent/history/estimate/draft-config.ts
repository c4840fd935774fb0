/** A collect config that is validated and matched against the disk as a real one is, but has no tasks. */
import type { Abortable } from "../../../base/async/abort.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { compileGroups } from "../../../base/patterns/linear-pattern.ts";
import { allowCompilers } from "../../../base/runtime/v8.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { withWordBoundaries } from "../../../conf/collect/parse-config.ts";
import { parseEntry } from "../../../conf/collect/parse-entry.ts";
import { readsHostFiles } from "../../../conf/collect/pod-volumes.ts";
import { qualifiedTopic, sinksOfEntry } from "../../../conf/collect/sink-names.ts";
import { mapStrings } from "../../../conf/collect/static-fields.ts";
import { topicsOfEntry } from "../../../conf/collect/topic.ts";
import type { EstimateDraft } from "../../../conf/fleet/estimate-query.ts";
import { readLists } from "../../control/config/entry-checks.ts";
import { MountTable } from "../../files/mounts.ts";
import { compileAllowList, type OwnFiles } from "../../files/open.ts";
import { contextWithoutTask } from "../../inputs/file/commands/context-without-task.ts";
import {
  LinkedPaths,
  PathOwners,
  type ReadyFileSettings,
  ScanQueue,
  type SourceContext,
} from "../../inputs/file/public.ts";
import { expandForFile, pathVariables } from "../../pipeline/rules/path-variables.ts";
import { RuleWorkers } from "../../pipeline/scheduling/rule-workers.ts";
import { startRuleWorker } from "../../pipeline/scheduling/start-rule-worker.ts";
import type { SinkRuntime } from "../../runtime/sink-runtime.ts";
import { sinkNamed } from "../scope.ts";

export interface DraftDeps {
  readonly config: AgentConfig;
  readonly ip: string;
  readonly sinks: readonly SinkRuntime[];
  readonly own: OwnFiles;
  readonly hashKey: Uint8Array | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface DraftEntry {
  /** Before its variables are filled in. */
  readonly written: FileEntry;
  readonly context: SourceContext;
  /** False for an entry with `kubernetes` while no running entry watches the pods. */
  readonly hasMetadata: boolean;
}

/** Separate from those of the tasks, so that a draft's slow pattern never takes a thread from live lines. */
const workers = new RuleWorkers({ startWorker: startRuleWorker, startCompilers: () => allowCompilers(true) });

export class DraftConfig implements AsyncDisposable {
  readonly #deps: DraftDeps;
  readonly #owners = new PathOwners();
  readonly #scans: ScanQueue;
  /** The entries that read files of the host, by their path with variables filled in. */
  readonly #entries = new Map<
    string,
    { readonly entry: FileEntry; readonly path: string | undefined; readonly raw: unknown }
  >();
  readonly #opened = new Map<string, DraftEntry>();

  /** Throws CodedError "EBADCONFIG" if the agent would reject the lists. */
  constructor(lists: EstimateDraft["after"], deps: DraftDeps) {
    const { config, ip, clock } = deps;
    const values = lists.map(({ group, value }) => ({ group, value: Buffer.from(value) }));
    const { entries, merged } = readLists({ lists: values, refusal: undefined }, config, { ip });
    for (const [index, entry] of entries.entries()) {
      const { path, written: raw } = merged.entries[index] ?? {};
      if (readsHostFiles(entry)) this.#entries.set(entry.path, { entry, path, raw });
    }
    // One table decides for all sinks.
    this.#owners.setOrder([...this.#entries.values()].map(({ entry }) => ({ ...entry, sinks: undefined })));
    this.#scans = new ScanQueue(new MountTable({ clock, allowsNetwork: config.networkMounts }));
    this.#deps = deps;
  }

  /** Call this first, so that a log that two entries reach through symlinks counts once. Rejects with the signal's reason. */
  async resolveLinks(options: Abortable): Promise<void> {
    const linked = new LinkedPaths({ owners: this.#owners, scans: this.#scans, clock: this.#deps.clock });
    await linked.walk(
      Array.from(this.#entries.values(), ({ entry }) => entry),
      options,
    );
  }

  entryWrittenAs(path: string): DraftEntry | undefined {
    return this.#open(this.#entries.values().find((one) => one.path === path)?.entry.path);
  }

  /** The entry that ships the log at this path. */
  ownerOf(logPath: string): DraftEntry | undefined {
    return this.#open(this.#owners.ownerOf(logPath));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { context } of this.#opened.values()) await context.metadata?.close?.();
  }

  #open(path: string | undefined): DraftEntry | undefined {
    const { entry, raw } = this.#entries.get(path ?? "") ?? {};
    if (entry === undefined) return undefined;
    return this.#opened.getOrInsertComputed(entry.path, () => {
      const { config, ip, sinks, own, hashKey, clock, log } = this.#deps;
      const { sink, checkpoints } = sinkNamed(sinks, sinksOfEntry(entry)[0] ?? "");
      const running = sinks.flatMap(({ scanned }) => [...scanned.values()]);
      const withPods = running.find((one) => one.entry.kubernetes !== undefined && readsHostFiles(one.entry));
      const context = contextWithoutTask(entry, {
        ip,
        machineName: config.machineName,
        sink,
        checkpoints,
        owners: this.#owners,
        scans: this.#scans,
        allow: compileAllowList(config.allow, config.kubernetes.kubeletDir),
        own,
        workers,
        hashKey,
        clock,
        // The problems of a draft are not those of the agent.
        logger: log.child({}, { level: "silent" }),
        ...(withPods?.deps.openMetadata && { openMetadata: withPods.deps.openMetadata }),
      });
      const parsed = parseEntry(withWordBoundaries(raw).entry);
      invariant(parsed.kind !== "invalid" && readsHostFiles(parsed.value), "a validated entry parses");
      return {
        written: parsed.value,
        context,
        hasMetadata: entry.kubernetes === undefined || withPods !== undefined,
      };
    });
  }
}

/**
 * For each route of a file, its topic in each sink. A host's variables stay as written, so that the hosts'
 * counts add up and a secret value stays on the host.
 */
export function topicsByRoute(
  { written, context: { entry } }: DraftEntry,
  { texts, metadata }: ReadyFileSettings,
  path: string,
): readonly (readonly string[])[] {
  let topic = written.topic === entry.topic ? texts.topic : written.topic;
  if (topic !== texts.topic && entry.pathPattern !== undefined) {
    const variables = pathVariables(compileGroups(entry.pathPattern), path) ?? new Map();
    // As in a real topic, a Docker label's other characters become underscores.
    topic = expandForFile(
      topic,
      variables,
      mapStrings(metadata, (value) => value.replace(/[^\w.-]/g, "_")),
    );
  }
  return topicsOfEntry({ ...written, topic }).map((one) =>
    sinksOfEntry(entry).map((sink) => qualifiedTopic({ sink, topic: one })),
  );
}
