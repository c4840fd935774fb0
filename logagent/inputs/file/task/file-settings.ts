// What can differ between the files of one entry, because of their paths or the metadata of their containers.
import { isDeepStrictEqual } from "node:util";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import { NO_TOPIC } from "../../../outputs/output.ts";
import type { ContainerMetadata } from "../../../pipeline/rules/container-metadata.ts";
import { type FileTexts, textsOfFile } from "../../../pipeline/rules/path-variables.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { PathOwners } from "../discovery/owners.ts";
import { InheritedRedaction } from "./inherited-redaction.ts";

export interface FileMetadata {
  /** The entry, or a variant of it with other rules. Equal variants are the same object. */
  readonly rules: FileEntry;
  readonly metadata?: ContainerMetadata;
  /** The metadata is unknown, and the entry might drop, route or mask these lines otherwise if it were known. */
  readonly isUnfiltered?: boolean;
  /** Set if the pod itself is unknown: the name of its directory, and what the entry does with its unfiltered lines. */
  readonly unknownPod?: { readonly logId: string; readonly action: "wait" | "ship" | "discard" };
  /** Another container wrote the bytes from this offset on. */
  readonly until?: number;
}

/** The entry doesn't select the container that wrote the bytes before this offset. Another container wrote the rest. */
interface ExcludedBytes {
  readonly excludedUntil: number;
}

/** An offset in the stream of a checkpoint. */
export type StreamOffset = Pick<Checkpoint, "id" | "offset">;

/** Finds the metadata of a task's files. */
export interface MetadataSource {
  /** Whether the metadata decides which lines leave the host, or how they are masked. */
  readonly decidesRules: boolean;
  readonly problems: readonly Problem[];
  /**
   * With `mayWait`, returns `waiting` for a bounded time, while the metadata may be about to arrive. `excluded`: the entry
   * doesn't select this container.
   */
  lookUp(
    path: string,
    mayWait: boolean,
    at?: StreamOffset,
  ): FileMetadata | ExcludedBytes | "waiting" | "excluded";
  /** For a log that is gone. `waiting`: the first list of pods is under way. An unknown pod counts as selected. */
  selectionOf?(path: string, options?: { readonly mayWait: boolean }): "selected" | "excluded" | "waiting";
  /** The size of a stream's file after its container had exited. Undefined if the container may have written more. */
  finalSizeOf?(checkpoint: Checkpoint): number | undefined;
  close?(): Promise<void>;
}

export type ReadyFileSettings = { readonly kind: "ready"; readonly texts: FileTexts } & FileMetadata;

export type FileSettings =
  | ReadyFileSettings
  /** The file waits for its metadata, or for its lines in flight. */
  | { readonly kind: "waiting" }
  | { readonly kind: "invalid"; readonly problem: string };

const WAITING: FileSettings = { kind: "waiting" };

/** The settings of each file. Except for inherited redaction, they change only in {@link refresh}, and so not during a shipment. */
export class FileSettingsTable {
  readonly #entry: FileEntry;
  readonly #source: MetadataSource | undefined;
  readonly #requiresMetadata: boolean;
  readonly #settings = new WeakMap<Checkpoint, FileSettings>();
  /** Where each file's last shipment began. */
  readonly #starts = new WeakMap<Checkpoint, StreamOffset>();
  /** The topic of each file's last shipment. */
  readonly #topics = new WeakMap<Checkpoint, string>();
  /** Set if all files have the same settings. */
  readonly #common: FileSettings | undefined;
  /** An excluded file's lines are read and dropped. That keeps its checkpoint moving, so its deletion is no loss. */
  readonly #excluded: ReadyFileSettings;
  readonly #inherited: InheritedRedaction;

  constructor(entry: FileEntry, source: MetadataSource | undefined, owners: PathOwners) {
    this.#inherited = new InheritedRedaction(entry, owners);
    this.#entry = entry;
    this.#source = source;
    this.#requiresMetadata = source?.decidesRules === true && entry.missingMetadata !== "ship";
    const isCommon = source === undefined && entry.pathPattern === undefined;
    this.#common = isCommon ? { kind: "ready", texts: entry, rules: entry } : undefined;
    this.#excluded = {
      kind: "ready",
      texts: { topic: NO_TOPIC, fields: {} },
      rules: { ...entry, multiline: undefined, routes: undefined, exclude: ["^"] },
    };
  }

  of(checkpoint: Checkpoint): FileSettings {
    const { path } = checkpoint;
    const own =
      this.#common ?? this.#settings.get(checkpoint) ?? this.#findForShipment(path, true, checkpoint);
    return this.#withInherited(own, path);
  }

  /** Whether the file's lines stay on the host because metadata that decides about them is overdue. It may never arrive. */
  lacksMetadata(checkpoint: Checkpoint): boolean {
    return this.incompleteMetadataOf(checkpoint) !== undefined;
  }

  /** What is known about a file that {@link lacksMetadata}. */
  incompleteMetadataOf(checkpoint: Checkpoint): FileMetadata | undefined {
    if (!this.#requiresMetadata) return undefined;
    const found = this.#source?.lookUp(checkpoint.path, true, checkpoint);
    return typeof found === "object" && "rules" in found && staysOnHost(found) ? found : undefined;
  }

  /** The current settings of any file of the entry, without waiting for metadata. The caller must check `isUnfiltered`. */
  ofPath(path: string): FileSettings {
    return this.#withInherited(this.#common ?? this.#find(path, false), path);
  }

  /** The settings that a file's first unacknowledged line would get now. The caller must check `isUnfiltered`. */
  currentOf(checkpoint: Checkpoint): FileSettings {
    const { path } = checkpoint;
    return this.#withInherited(this.#common ?? this.#find(path, true, checkpoint), path);
  }

  /** The entry, with the rules that apply to this file. */
  rulesOf(checkpoint: Checkpoint): FileEntry {
    const settings = this.of(checkpoint);
    return settings.kind === "ready" ? settings.rules : this.#entry;
  }

  topicOf(checkpoint: Checkpoint): string | undefined {
    const settings = this.of(checkpoint);
    return settings.kind === "ready" ? settings.texts.topic : undefined;
  }

  /** Like `topicOf`, but a backlog keeps its topic when its container is no longer selected. */
  owedTopicOf(checkpoint: Checkpoint): string | undefined {
    const topic = this.topicOf(checkpoint);
    return topic === undefined || topic === NO_TOPIC ? (checkpoint.selected?.topic ?? topic) : topic;
  }

  /** Call before a shipment. A file changes its topic only with no lines in flight, because transactions commit them in order. */
  refresh(
    checkpoint: Checkpoint,
    {
      offset,
      hasLinesInFlight,
      mayWait,
    }: { readonly offset: number } & Readonly<Record<"hasLinesInFlight" | "mayWait", boolean>>,
  ): void {
    if (this.#source === undefined) return;
    const start = { id: checkpoint.id, offset };
    this.#starts.set(checkpoint, start);
    const found = this.#findForShipment(checkpoint.path, mayWait, start);
    const topic = found.kind === "ready" ? found.texts.topic : undefined;
    const mustDrain = hasLinesInFlight && topic !== (this.#topics.get(checkpoint) ?? topic);
    this.#settings.set(checkpoint, mustDrain ? WAITING : found);
    if (topic !== undefined && !mustDrain) this.#topics.set(checkpoint, topic);
  }

  /** Whether the file's metadata has changed since {@link refresh}, so that a running shipment should end. */
  isStale(checkpoint: Checkpoint): boolean {
    const settings = this.#settings.get(checkpoint);
    if (settings?.kind !== "ready") return false;
    const found = this.#find(checkpoint.path, false, this.#starts.get(checkpoint));
    return (
      found.kind !== "ready" ||
      found.rules !== settings.rules ||
      !isDeepStrictEqual(found.metadata, settings.metadata)
    );
  }

  #withInherited(settings: FileSettings, path: string): FileSettings {
    if (settings.kind !== "ready") return settings;
    const rules = this.#inherited.addTo(settings.rules, path);
    return rules === settings.rules ? settings : { ...settings, rules };
  }

  #findForShipment(path: string, mayWait: boolean, at: StreamOffset): FileSettings {
    if (!this.#requiresMetadata) return this.#find(path, mayWait, at);
    const found = this.#find(path, true, at);
    return found.kind === "ready" && staysOnHost(found) ? WAITING : found;
  }

  #find(path: string, mayWait: boolean, at?: StreamOffset): FileSettings {
    const found = this.#source?.lookUp(path, mayWait, at) ?? { rules: this.#entry };
    if (found === "waiting") return WAITING;
    if (found === "excluded") return this.#excluded;
    if ("excludedUntil" in found) return { ...this.#excluded, until: found.excludedUntil };
    const expanded = textsOfFile(this.#entry, path, found.metadata);
    return "texts" in expanded ? { kind: "ready", ...expanded, ...found } : { kind: "invalid", ...expanded };
  }
}

function staysOnHost({ isUnfiltered, unknownPod }: FileMetadata): boolean {
  return isUnfiltered === true && unknownPod?.action !== "ship";
}
