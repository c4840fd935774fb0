import { mkdirSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { StoreClient } from "../../../store/client/client.ts";
import { type Account, type Arrival, accountOf } from "./account.ts";
import { type Format, numberIn, PLAIN } from "./lines.ts";
import { mayRepeat } from "./repeats.ts";
import { WatchedAgent } from "./watched-agent.ts";
import { type Command, WriterProcess } from "./writer-process.ts";
import type { Writer } from "./writers.ts";

/** Writers rotate at this size: every 50 lines, five times a second. */
const ROTATE_BYTES = 5_000;
/** The number of rotated files that writers keep. */
const KEPT = 20;

/** Lines written while the agents are running, offline and starting. Together they fit in the kept files. */
const LINES = { running: 300, offline: 150, starting: 250 };
const PUT_MS = 15_000;
/** Stop waiting after this long without new lines. It exceeds the agent's 10 s rescan interval. */
const QUIET_MS = 12_000;
const POLL_MS = 100;

export interface TrialContext {
  /** Holds everything that the trial writes. */
  readonly folder: string;
  readonly client: StoreClient;
  readonly endpoint: string;
  /** One for each entry. */
  readonly ports: readonly number[];
}

export interface Outcome {
  readonly writer: string;
  readonly entry: string;
  readonly account: Account;
  /** Warnings and errors in the agent's log. */
  readonly warnings: readonly string[];
  /** Why `logagent audit` failed, or undefined if it passed. */
  readonly auditFailure: string | undefined;
}

/**
 * Runs a writer once, with one agent per entry on the same files. The agents are stopped, and later killed, while the
 * writer continues.
 */
export async function tryWriter(
  writer: Writer,
  command: Command,
  context: TrialContext,
): Promise<readonly Outcome[]> {
  const format = writer.format ?? PLAIN;
  const logs = path.join(context.folder, "logs");
  mkdirSync(logs, { recursive: true });
  const entries = [writer.live, writer.pattern];
  const agents = await Promise.all(
    entries.map((entry, index) => newAgent({ writer, entry, index, logs, context })),
  );
  const env = { ...command.env, LOGS: logs, KEEP: `${KEPT}`, BYTES: `${ROTATE_BYTES}` };
  let running: WriterProcess | undefined;
  try {
    await all(agents, (agent) => agent.start());
    const logFile = path.join(context.folder, "writer.log");
    running = await WriterProcess.start({ ...command, env }, { logs, logFile });
    await running.write(LINES.running);
    await writeWithout(agents, running, (agent) => agent.stop());
    await arrived(agents, isLast(running.written, format));
    await running.write(LINES.running);
    await writeWithout(agents, running, (agent) => agent.kill());
    await arrived(agents, isWhole(running.written, format));
    // Write enough that the writer deletes rotated files that were delivered long ago.
    for (let i = 0; i < 3; i += 1) {
      await running.write(LINES.running);
      await arrived(agents, isLast(running.written, format));
    }
    await running.end();
    await arrived(agents, isWhole(running.written, format));
  } finally {
    await running?.kill();
    await all(agents, (agent) => agent.stop());
  }
  const { written } = running;
  return all(agents, async (agent, index) => ({
    writer: writer.name,
    entry: entries[index] ?? "",
    account: accountOf(written, agent.arrivals(), { format, mayRepeat: mayRepeat(agent.killed, format) }),
    warnings: agent.warnings(),
    auditFailure: await agent.auditFailure(),
  }));
}

async function newAgent(options: {
  readonly writer: Writer;
  readonly entry: string;
  readonly index: number;
  readonly logs: string;
  readonly context: TrialContext;
}): Promise<WatchedAgent> {
  const { writer, entry, index, logs, context } = options;
  const ip = `${writer.name}-${index}`;
  await context.client.put(
    `/logagent/${ip}/collect_config`,
    WatchedAgent.listOf(path.join(logs, entry), writer.fields),
    {
      signal: AbortSignal.timeout(PUT_MS),
    },
  );
  const { endpoint, ports, folder } = context;
  return new WatchedAgent({ ip, folder: path.join(folder, ip), logs, endpoint, port: ports[index] ?? 0 });
}

/** Ends the agents, keeps writing, and restarts them while lines are being written. */
async function writeWithout(
  agents: readonly WatchedAgent[],
  running: WriterProcess,
  end: (agent: WatchedAgent) => Promise<void>,
): Promise<void> {
  await all(agents, end);
  await running.write(LINES.offline);
  await Promise.all([running.write(LINES.starting), all(agents, (agent) => agent.start())]);
}

type Condition = (arrivals: readonly Arrival[]) => boolean;

function isLast(written: number, format: Format): Condition {
  return (arrivals) => arrivals.some(({ text }) => numberIn(text, format) === written);
}

function isWhole(written: number, format: Format): Condition {
  return (arrivals) => {
    const numbers = new Set(arrivals.map(({ text }) => numberIn(text, format)));
    numbers.delete(undefined);
    return numbers.size === written;
  };
}

/** Waits until each agent's output meets the condition, or has been quiet for QUIET_MS. */
async function arrived(agents: readonly WatchedAgent[], condition: Condition): Promise<void> {
  await all(agents, async (agent) => {
    let delivered = -1;
    for (let sinceMs = performance.now(); performance.now() - sinceMs < QUIET_MS; await sleep(POLL_MS)) {
      const arrivals = agent.arrivals();
      if (arrivals.length === delivered) continue;
      if (condition(arrivals)) return;
      delivered = arrivals.length;
      sinceMs = performance.now();
    }
  });
}

function all<T, R>(items: readonly T[], work: (item: T, index: number) => Promise<R>): Promise<R[]> {
  return Promise.all(items.map(work));
}
