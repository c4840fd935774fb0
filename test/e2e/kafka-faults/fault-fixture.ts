import { renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import {
  type HarnessAgent,
  openClient,
  putConfig,
  startAgent,
  startLogstore,
} from "../../support/harness.ts";
import { type KafkaCluster, startKafkaCluster } from "../../support/kafka/cluster.ts";
import { temporaryFolder } from "../../support/process.ts";
import { GROWING_TOPICS, NumberedLogs, TOPICS } from "./numbered-logs.ts";

export const HOUR_MS = 3_600_000;
const WRITE_EVERY_MS = 500;

/** A Kafka cluster, a store, and an agent whose files grow continuously. */
export interface FaultFixture extends AsyncDisposable {
  readonly cluster: KafkaCluster;
  readonly agent: HarnessAgent;
  readonly logs: NumberedLogs;
  /** Offsets the agent's wall clock. A negative offset sets it back. */
  setClock(offsetMs: number): void;
}

export async function openFaultFixture(): Promise<FaultFixture> {
  await using stack = new AsyncDisposableStack();
  const settings = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
    "min.insync.replicas": "2",
    "log.message.timestamp.before.max.ms": String(HOUR_MS),
    "log.message.timestamp.after.max.ms": String(HOUR_MS),
  };
  const cluster = stack.use(await startKafkaCluster({ settings }));
  for (const [index, topic] of TOPICS.entries()) {
    const replicas = [replicasFor(index), replicasFor(index + 1)];
    await cluster.createTopic(topic, { replicas, configs: baselineConfigs(topic) });
  }
  const clockFile = path.join(temporaryFolder("clock"), "offset-ms");
  const setClock = (offsetMs: number): void => {
    writeFileSync(`${clockFile}.new`, String(offsetMs));
    renameSync(`${clockFile}.new`, clockFile);
  };
  setClock(0);
  const { endpoint } = stack.use(await startLogstore());
  const sink = { type: "kafka", brokers: cluster.brokers.map(({ bootstrapAddress }) => bootstrapAddress) };
  const agent = stack.use(await withClockSkew(clockFile, () => startAgent({ endpoint, sink })));
  const entries = TOPICS.map((topic) => ({ path: path.join(agent.logs, `${topic}.*.log`), topic }));
  await putConfig(stack.use(openClient(endpoint)), agent, entries);
  const logs = new NumberedLogs(agent.logs);
  stack.use(setInterval(() => logs.write(1), WRITE_EVERY_MS));
  const owned = stack.move();
  return { cluster, agent, logs, setClock, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/** A topic's configs between faults. */
export function baselineConfigs(topic: string): Record<string, string> {
  return { "message.timestamp.type": GROWING_TOPICS.includes(topic) ? "LogAppendTime" : "CreateTime" };
}

/** Every partition is on all three brokers. `turn` rotates the preferred leader. */
export function replicasFor(turn: number): number[] {
  return [0, 1, 2].map((place) => ((turn + place) % 3) + 1);
}

async function withClockSkew(file: string, start: () => Promise<HarnessAgent>): Promise<HarnessAgent> {
  const preload = new URL("./clock-skew.ts", import.meta.url);
  preload.searchParams.set("file", file);
  const usual = process.env.NODE_OPTIONS ?? "";
  process.env.NODE_OPTIONS = `${usual} --import=${preload}`;
  try {
    return await start();
  } finally {
    process.env.NODE_OPTIONS = usual;
  }
}
