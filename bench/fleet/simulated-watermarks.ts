import assert from "node:assert/strict";
import { createLogger } from "../../base/log/logger.ts";
import { systemRandom as random } from "../../base/random.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import { epochsKey } from "../../conf/fleet/keys.ts";
import type { WatermarkQuery } from "../../conf/fleet/watermark.ts";
import { NO_CONFIG } from "../../logagent/control/status/config-state.ts";
import { respondToWatermarkQuery } from "../../logagent/control/watermark/respond.ts";
import { WatermarkWriter } from "../../logagent/control/watermark/watermark-writer.ts";
import type { Barrier } from "../../logagent/inputs/barrier.ts";
import type { Shipper } from "../../logagent/inputs/task.ts";
import { Ledger } from "../../logagent/state/losses/ledger.ts";
import { OwedSince } from "../../logagent/state/owed-since.ts";
import { MemoryDisk } from "../../test/support/fakes/memory-disk.ts";
import { watermarkSink } from "../../test/support/fakes/watermark-sink.ts";
import { taskStatus } from "../../test/unit/logagent/control/status/task-status.ts";
import { clockWithRandomUptime, type SimulatedAgent } from "../store/simulated-agent.ts";

/** How long after a barrier a task's earlier lines are acknowledged. */
const ACK_MS = 50;
const DATA_DIR = "/data";
const log = createLogger({ name: "logagent", level: "warn" });

interface Options {
  readonly entries: readonly Entry[];
  readonly digest: string;
  readonly stack: DisposableStack;
}

/**
 * Runs the agent's own watermark code over a simulated agent's connection, with simulated tasks and a disk in memory. Resolves
 * to its query handler, once the store has the keys that a real agent leaves.
 */
export async function startWatermarks(
  agent: SimulatedAgent,
  { entries, digest, stack }: Options,
): Promise<(query: WatermarkQuery) => Promise<string>> {
  const { signal } = stack.adopt(new AbortController(), (stop) => stop.abort("ended"));
  const clock = clockWithRandomUptime();
  const disk = new MemoryDisk();
  disk.turn = async () => undefined;
  await disk.makeFolder(DATA_DIR);
  const instance = random.uint64().toString(16).padStart(16, "0");
  const config = {
    ...NO_CONFIG,
    applied: { revision: 1, entries: entries.length, origin: "store", digest },
  } as const;
  const supervisor = { shippers: entries.map(busyTask), entryAt: () => undefined, hasUnlistedWork: false };
  const stored = Promise.withResolvers<void>();
  const writer = await WatermarkWriter.open({
    sinks: [watermarkSink(supervisor)],
    ledger: new Ledger(),
    owedSince: new OwedSince(clock),
    config: () => config,
    instance,
    linesAcked: clock.wallMs,
    isAlone: () => true,
    store: {
      txn: (transaction) => agent.txn(transaction).finally(stored.resolve),
      leaseGrant: () => assert.fail("only a finished agent needs a lease"),
    },
    dataDir: DATA_DIR,
    disk,
    clock,
    random,
    log,
  });
  writer.observe(agent.keys, new Map());
  void writer.run(signal);
  const value = JSON.stringify({ timelines: [{ id: instance, epoch: 1 }] });
  await agent.txn({ success: [{ kind: "put", key: epochsKey(agent.keys), value }] });
  await stored.promise;
  return async (query) =>
    (await respondToWatermarkQuery(query, { writer, sinks: [], clock }).run(signal)) ??
    assert.fail("no response");
}

/** Has lines in flight at every barrier. */
function busyTask(entry: Entry): Shipper {
  let passed: Barrier | undefined;
  return {
    entry,
    status: taskStatus({ path: entry.path, topic: entry.topic }),
    watermark: (newest) => {
      if (Date.now() - newest.wallMs >= ACK_MS) passed = newest;
      return { scanned: newest, lags: passed === newest ? [] : [{ passed, path: entry.path }] };
    },
  };
}
