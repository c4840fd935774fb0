import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { type Clock, systemClock } from "../../../../../base/async/clock.ts";
import type { Disk } from "../../../../../base/fs/disk.ts";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { systemRandom as random } from "../../../../../base/random.ts";
import type { SyslogEntry } from "../../../../../conf/collect/inputs/syslog.ts";
import { parseEntry } from "../../../../../conf/collect/parse-entry.ts";
import { messagesOf } from "../../../../../conf/diagnostics/problems.ts";
import { startLazyTask } from "../../../../../logagent/inputs/lazy-task.ts";
import { ChunkPool } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { LazySyslog } from "../../../../../logagent/inputs/syslog/lazy-syslog.ts";
import type { SyslogDeps } from "../../../../../logagent/inputs/syslog/types.ts";
import type { TaskStatus } from "../../../../../logagent/inputs/task.ts";
import { Supervisor } from "../../../../../logagent/runtime/supervisor.ts";
import { CheckpointStore } from "../../../../../logagent/state/checkpoints/checkpoint-store.ts";
import { MemorySink } from "../../../../support/fakes/memory-sink.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { eventually, freePort, temporaryFolder } from "../../../../support/process.ts";

export const SLOW = { timeoutMs: 60_000 };
/** `freePort()` holds the UDP port of 127.0.0.1 as its lock. */
export const UDP_HOST = "127.0.0.2";
const SENDER = { ip: "web1", partitionBy: "web1" };
/** Caps sleeps at 50 ms. Shorter ones wait for the network, and are unchanged. */
const clock: Clock = { ...systemClock, sleep: (ms, options) => systemClock.sleep(Math.min(ms, 50), options) };

type Options = Partial<Pick<SyslogDeps, "tls" | "descriptors" | "flush">>;

/** Syslog sources under a real supervisor, with real sockets and files, and an in-memory sink. */
export class SyslogFixture implements AsyncDisposable {
  readonly dataDir = temporaryFolder("syslog");
  readonly buffers = join(this.dataDir, "syslog-buffers");
  readonly sink = new MemorySink();
  readonly logged = recordedLog();
  readonly port: number;
  /** Writes to the buffers fail with ENOSPC. */
  isDiskFull = false;
  /** Listing a buffer's folder fails with EACCES. */
  areFoldersLocked = false;
  readonly #options: Options;
  readonly #sockets: Socket[] = [];
  #running: { readonly supervisor: Supervisor; readonly checkpoints: CheckpointStore } | undefined;

  private constructor(port: number, options: Options) {
    this.port = port;
    this.#options = options;
  }

  static async open(options: Options = {}): Promise<SyslogFixture> {
    const fixture = new SyslogFixture(await freePort(), options);
    await fixture.start();
    return fixture;
  }

  get statuses(): readonly TaskStatus[] {
    return this.#running?.supervisor.statuses ?? [];
  }

  get shippers() {
    return this.#running?.supervisor.shippers ?? [];
  }

  get status(): TaskStatus {
    assert.equal(this.statuses.length, 1);
    return this.statuses[0] as TaskStatus;
  }

  /** The value of the agent-wide counter. */
  get bytesLost(): number {
    const ended = this.#running?.supervisor.endedCounts.bytesLost ?? 0;
    return this.statuses.reduce((sum, { bytesLost }) => sum + bytesLost, ended);
  }

  get losses() {
    return this.#running?.checkpoints.newestLosses ?? [];
  }

  async start(): Promise<void> {
    const shared = { clock, random, logger: this.logged.log };
    const checkpoints = await CheckpointStore.open({
      ...shared,
      disk: nodeDisk,
      folder: join(this.dataDir, "checkpoints"),
    });
    const parts = {
      sink: this.sink,
      chunks: new ChunkPool(),
      checkpoints,
      disk: this.#disk(),
      folder: this.buffers,
    };
    const detachedWork = new LazySyslog({
      ...shared,
      ...parts,
      tls: {},
      descriptors: 4_096,
      ...this.#options,
    });
    const nothing = () => undefined;
    const supervisor = new Supervisor({
      startTask: (entry, sender) =>
        startLazyTask(entry as SyslogEntry, { ...shared, ...sender }, () => detachedWork.load()),
      onConfig: nothing,
      detachedWork: [detachedWork],
      drainMs: 500,
      clock: systemClock,
      log: shared.logger,
    });
    this.#running = { supervisor, checkpoints };
  }

  async stop(signal: AbortSignal = AbortSignal.abort()): Promise<void> {
    await this.#running?.supervisor.close({ signal });
    await this.#running?.checkpoints.close();
  }

  /** Stops the tasks but leaves the ports open, as when a task is replaced. */
  async stopTasks(): Promise<void> {
    this.#running?.supervisor.stopAll();
    await this.#running?.supervisor.settled();
  }

  renewIds(): void {
    this.#running?.supervisor.renewIds();
  }

  entry(protocol: string, { bufferBytes, ...more }: Record<string, unknown> = {}): object {
    return {
      topic: "t",
      syslog: {
        listen: `${protocol}://${protocol === "udp" ? UDP_HOST : "127.0.0.1"}:${this.port}`,
        bufferBytes,
      },
      ...more,
    };
  }

  /** Resolves when the tasks have tried to listen. */
  async apply(...written: readonly object[]): Promise<void> {
    const entries = written
      .map(parseEntry)
      .map((parsed) => (parsed.kind === "valid" ? parsed.value : assert.fail(JSON.stringify(parsed))));
    this.#running?.supervisor.apply(entries, SENDER);
    await this.#running?.supervisor.settled();
    await eventually(() => assert.ok(this.statuses.every(({ state }) => state !== "starting")), SLOW);
  }

  /** Like most senders, the socket stays open after the agent half-closes it. */
  async connect(): Promise<Socket> {
    const socket = connect({ host: "127.0.0.1", port: this.port, allowHalfOpen: true });
    this.#sockets.push(socket);
    await once(socket, "connect");
    return socket.on("error", () => undefined).resume();
  }

  arrived(lines: readonly string[], topic?: string): Promise<void> {
    return eventually(() => {
      assert.equal(this.sink.lines(topic).length, lines.length);
    }, SLOW).then(() => assert.deepEqual(this.sink.lines(topic), lines));
  }

  problem(pattern: RegExp): Promise<void> {
    return eventually(() => assert.match(messagesOf(this.status.problems).join("\n"), pattern), SLOW);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await this.stop();
  }

  #disk(): Disk {
    const full = () =>
      Promise.reject(Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" }));
    return {
      ...nodeDisk,
      list: (folder) =>
        this.areFoldersLocked && folder !== this.buffers
          ? Promise.reject(Object.assign(new Error("EACCES: permission denied"), { code: "EACCES" }))
          : nodeDisk.list(folder),
      open: async (path, options) => {
        const file = await nodeDisk.open(path, options);
        return {
          ...file,
          write: (buffers, position) => (this.isDiskFull ? full() : file.write(buffers, position)),
        };
      },
    };
  }
}

export function numbered(count: number, { bytes = 0, name = "m" } = {}): string[] {
  return Array.from({ length: count }, (_, number) => `<13>${name} ${number} `.padEnd(bytes, "x"));
}

export const asLines = (messages: readonly string[]): string => `${messages.join("\n")}\n`;
