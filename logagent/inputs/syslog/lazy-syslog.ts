import { errorMessage } from "../../../base/errors.ts";
import { mayExist } from "../../../base/fs/file-stats.ts";
import { nodeDisk as disk } from "../../../base/fs/node-disk.ts";
import { systemRandom as random } from "../../../base/random.ts";
import { type Entry, isOfKind } from "../../../conf/collect/entry.ts";
import type { SyslogEntry } from "../../../conf/collect/inputs/syslog.ts";
import { dataPath } from "../../state/data-files.ts";
import type { Input, InputDeps } from "../input.ts";
import { startLazyTask } from "../lazy-task.ts";
import { type EntryBacklog, UNKNOWN_BACKLOG } from "../stop-goal.ts";
import {
  type DetachedWork,
  NO_COUNTS,
  type Sender,
  type Shipper,
  type StartTask,
  type TaskCounts,
  type TaskStatus,
} from "../task.ts";
import type { DesiredState, SyslogSources } from "./syslog-sources.ts";
import type { SyslogDeps } from "./types.ts";

export function openSyslogInput(deps: InputDeps): Input<SyslogEntry> {
  const folder = dataPath(deps.config.dataDir, "syslogBuffers");
  const syslog = new LazySyslog({ ...deps, ...deps.config.syslog, folder, disk, random });
  return {
    start: (entry, sender) => startLazyTask(entry, { ...deps, ...sender }, () => syslog.load()),
    detachedWork: syslog,
  };
}

/** Tracks the desired state of the syslog inputs. Loads their code only if an entry needs it or a buffer is on disk. */
export class LazySyslog implements DetachedWork {
  readonly #deps: SyslogDeps;
  #paths: ReadonlySet<string> = new Set();
  /** The desired state of addresses that are not in `#paths`. */
  #defaultState: DesiredState = { kind: "listen" };
  #loading: Promise<SyslogSources> | undefined;
  #sources: SyslogSources | undefined;

  constructor(deps: SyslogDeps) {
    this.#deps = deps;
  }

  get statuses(): readonly TaskStatus[] {
    return this.#sources?.drainStatuses ?? [];
  }

  get shippers(): readonly Shipper[] | undefined {
    return this.#loading === undefined ? [] : this.#sources?.drainers;
  }

  get endedCounts(): TaskCounts {
    return this.#sources?.endedCounts ?? NO_COUNTS;
  }

  setEntries(entries: readonly Entry[], sender: Sender): void {
    this.#paths = new Set(entries.filter((entry) => isOfKind(entry, "syslog")).map(({ path }) => path));
    this.#defaultState = { kind: "drain", sender };
    if (this.#loading !== undefined || mayExist(this.#deps.folder)) void this.#reconcile();
  }

  catchUp(): readonly EntryBacklog[] {
    if (this.#loading === undefined) return [];
    return this.#sources?.catchUp() ?? [{ path: this.#deps.folder, ...UNKNOWN_BACKLOG }];
  }

  renewIds(): void {
    this.#sources?.renewIds();
  }

  async close({ signal }: { readonly signal: AbortSignal }): Promise<void> {
    this.#paths = new Set();
    this.#defaultState = { kind: "close", signal };
    if (this.#loading !== undefined) await this.#reconcile();
  }

  async load(): Promise<StartTask<SyslogEntry, Sender>> {
    const sources = await this.#load();
    return (entry, sender) => sources.startTask(entry, sender);
  }

  async #reconcile(): Promise<void> {
    try {
      const sources = await this.#load();
      if (this.#defaultState.kind === "close") sources.stopRetrying();
      await sources.reconcile();
    } catch (error) {
      this.#deps.logger.error({ reason: errorMessage(error) }, "syslog buffers are not shipped");
    }
  }

  #load(): Promise<SyslogSources> {
    this.#loading ??= import("./syslog-sources.ts").then(
      ({ SyslogSources }) => {
        this.#sources = new SyslogSources(this.#deps, (path) =>
          this.#paths.has(path) ? { kind: "listen" } : this.#defaultState,
        );
        return this.#sources;
      },
      (error: unknown) => {
        this.#loading = undefined;
        throw error;
      },
    );
    return this.#loading;
  }
}
