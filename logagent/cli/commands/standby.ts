// `logagent run --standby`. See ADR 17. Until it has the lock, this process only reads the data directory, and talks to no store or sink.

import { systemClock as clock, sleepUnlessAborted, threadCpuMs } from "../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { refuseWeakLock } from "../../../base/fs/folder-lock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { configOfSink, sinkNames } from "../../../conf/agent/sinks.ts";
import { isFileEntry } from "../../../conf/collect/entry.ts";
import { readsVolumes } from "../../../conf/collect/pod-volumes.ts";
import { pinFile } from "../../../kafka/cluster/cluster-pin.ts";
import type { HandOver } from "../../agent.ts";
import { identityFile } from "../../control/identity/stored-identity.ts";
import { loginFile } from "../../control/login/saved-login.ts";
import { startStandbyServer } from "../../control/status/http-server.ts";
import { watermarkFile } from "../../control/watermark/watermark-file.ts";
import { compileAllowList } from "../../files/open.ts";
import { StandbyPods } from "../../inputs/file/commands/standby-pods.ts";
import { HeldFiles, holdFiles, SourceContext } from "../../inputs/file/public.ts";
import { openFilesLimit } from "../../runtime/open-files-limit.ts";
import { readOnlyDisk as disk } from "../../state/checkpoints/null-disk.ts";
import { dataPath } from "../../state/data-files.ts";
import { DataFolder } from "../../state/data-folder.ts";
import { checkNamedFiles } from "./check.ts";
import { readAgent } from "./dry-run.ts";

/** The pause between two scans, and between two attempts to lock. After a slow scan it is `factor` times that scan's CPU time. */
const PAUSE = { ms: 200, factor: 4 } as const;
/** How often the running agent's config and checkpoints are read. */
const READ_STATE_MS = 2_000;

interface SinkState {
  readonly held: HeldFiles;
  /** One for each entry whose files are held. */
  contexts: readonly SourceContext[];
}

/** Holds the host's log files while another agent has the data directory, and until this process's own tasks have them. */
export class Standby implements AsyncDisposable {
  readonly #config: AgentConfig;
  readonly #log: Logger;
  readonly #sinks: ReadonlyMap<string, SinkState>;
  readonly #pods: StandbyPods;
  readonly #closing = new AbortController();
  #holding: Promise<void> | undefined;
  #hasLock = false;
  #readAtMs = Number.NEGATIVE_INFINITY;
  #failure: string | undefined;
  #hasWarnedOfLimit = false;

  constructor(config: AgentConfig, log: Logger) {
    this.#config = config;
    this.#log = log;
    this.#sinks = new Map(sinkNames(config).map((name) => [name, { held: new HeldFiles(), contexts: [] }]));
    this.#pods = new StandbyPods(config, {
      held: [...this.#sinks.values()].map(({ held }) => held),
      clock,
      logger: log,
    });
  }

  /** Undefined if the signal is aborted first. Throws what would keep the agent from starting, while the other one still runs. */
  async waitForLock(signal: AbortSignal): Promise<HandOver | undefined> {
    const { dataDir } = this.#config;
    const folder = (await tryLock(dataDir)) ?? (await this.#standBy(signal));
    if (folder === undefined) return undefined;
    this.#hasLock = true;
    return { folder, heldOf: (sink) => this.#sinks.get(sink)?.held, standbyPods: () => this.#pods.all };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new Error("the standby has ended"));
    await this.#holding;
    await this.#pods.close();
    for (const { held } of this.#sinks.values()) held[Symbol.dispose]();
  }

  async #standBy(signal: AbortSignal): Promise<DataFolder | undefined> {
    const { dataDir, http: address } = this.#config;
    const log = this.#log;
    await refuseWeakLock(dataDir);
    await checkNamedFiles(this.#config, "of the standby");
    await refuseNewerState(this.#config);
    await this.#hold();
    this.#holding = this.#keepHolding();
    const whyUnready = () => this.#failure ?? this.#pods.whyUnready;
    await using _http =
      address === "off" ? undefined : await startStandbyServer({ address, whyUnready, log });
    log.info({ dataDir, files: this.#files }, "standing by until the running agent stops");
    for (;;) {
      await sleepUnlessAborted(clock, PAUSE.ms, { signal });
      if (signal.aborted) return undefined;
      // One failure to start `flock` must not drop the held files.
      const folder = await tryLock(dataDir).catch((error: unknown) => this.#fail(error));
      if (folder === undefined) continue;
      log.info({ files: this.#files }, "taking over");
      return folder;
    }
  }

  get #files(): number {
    return this.#sinks.values().reduce((sum, { held }) => sum + held.size, 0);
  }

  get #isHandedOver(): boolean {
    const isNeeded = ({ held, contexts }: SinkState) => contexts.some(({ entry }) => held.covers(entry.path));
    return this.#hasLock && !this.#sinks.values().some(isNeeded);
  }

  async #keepHolding(): Promise<void> {
    for (let tookMs = 0; !this.#isHandedOver;) {
      await sleepUnlessAborted(clock, Math.max(PAUSE.ms, tookMs * PAUSE.factor), this.#closing);
      const beganMs = threadCpuMs();
      try {
        this.#closing.signal.throwIfAborted();
        await this.#hold();
        this.#failure = undefined;
      } catch (error) {
        if (this.#closing.signal.aborted) return;
        this.#fail(error);
      }
      tookMs = threadCpuMs() - beganMs;
    }
    for (const sink of this.#sinks.values()) sink.contexts = [];
    await this.#pods.close();
  }

  /** The standby is unready until its next scan succeeds. */
  #fail(error: unknown): undefined {
    const reason = errorMessage(error);
    const fields = errorCode(error) === undefined ? { err: error } : { reason };
    if (reason !== this.#failure) this.#log.error(fields, "standby cannot follow the running agent");
    this.#failure = reason;
  }

  async #hold(): Promise<void> {
    if (!this.#hasLock && clock.monotonicMs() - this.#readAtMs >= READ_STATE_MS) await this.#readState();
    // During the hand-over, a file is open twice.
    const filesMax = Math.ceil(openFilesLimit(this.#config.openFilesMax).limit / 2 / this.#sinks.size);
    let leftOut = 0;
    for (const { held, contexts } of this.#sinks.values())
      for (const context of contexts)
        leftOut += await holdFiles(context, held, { signal: this.#closing.signal, filesMax });
    if (leftOut > 0 && !this.#hasWarnedOfLimit)
      this.#log.warn({ leftOut }, "standby cannot hold all files; raise openFilesMax (logged once)");
    this.#hasWarnedOfLimit ||= leftOut > 0;
  }

  async #readState(): Promise<void> {
    for (const [name, sink] of this.#sinks) {
      await using agent = await readAgent(this.#config, name);
      if (agent === undefined || this.#hasLock) continue;
      const { allow, kubernetes } = this.#config;
      const deps = { ...agent.deps, allow: compileAllowList(allow, kubernetes.kubeletDir) };
      // An open file in a pod's volume would keep the kubelet from unmounting it.
      const entries = agent.entries.filter(isFileEntry).filter((entry) => !readsVolumes(entry));
      sink.contexts = entries.map((entry) => new SourceContext(entry, deps));
      sink.held.releaseUnowned(deps.owners);
      if (!deps.checkpoints.lostEverything) sink.held.releaseFinished(deps.checkpoints);
      await this.#pods.watchFor(entries);
    }
    this.#readAtMs = clock.monotonicMs();
  }
}

async function tryLock(dataDir: string): Promise<DataFolder | undefined> {
  try {
    return await DataFolder.take(dataDir, { isStrict: true });
  } catch (error) {
    if (errorCode(error) !== "ELOCKED") throw error;
    return undefined;
  }
}

/** Reading the state checks the formats of the last good config, the checkpoints and the loss journal. */
async function refuseNewerState(config: AgentConfig): Promise<void> {
  const { dataDir } = config;
  const pins = sinkNames(config).map((name) =>
    pinFile(dataPath(configOfSink(config, name).dataDir, "kafkaCluster")),
  );
  const files = [
    identityFile({ disk, dataDir }),
    watermarkFile(disk, dataDir),
    loginFile({ disk, dataDir }),
    ...pins,
  ];
  for (const file of files)
    await file.read().catch((error: unknown) => {
      // The agent rebuilds a damaged file.
      if (errorCode(error) !== "EDAMAGED") throw error;
    });
}
