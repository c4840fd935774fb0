import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import {
  CONFIG_KEY,
  type HarnessAgent,
  openClient,
  startAgent,
  startLogstore,
} from "../../support/harness.ts";
import { type KafkaServer, uniqueTopic } from "../../support/kafka/broker.ts";
import { type ConsumedRecord, consumeAll } from "../../support/kafka/consume.ts";
import { eventually, freePort } from "../../support/process.ts";

export const SLOW = { timeoutMs: 120_000 };
/** `freePort()` holds the UDP port of 127.0.0.1 as its lock. */
const HOSTS = { tcp: "127.0.0.1", tls: "127.0.0.1", udp: "127.0.0.2" };

/** A syslog port of the agent, with its own topic. */
export interface HarnessPort {
  readonly host: string;
  readonly port: number;
  /** Waits until the records in the topic satisfy `until`. */
  records(until: (records: readonly ConsumedRecord[]) => boolean): Promise<ConsumedRecord[]>;
  /** Whether the disk buffer contains this text. */
  isOnDisk(text: string): boolean;
}

export interface SyslogHarness extends AsyncDisposable {
  readonly agent: HarnessAgent;
  /** Adds an entry, and resolves when its task runs. */
  listen(protocol: keyof typeof HOSTS, fields?: object): Promise<HarnessPort>;
  /** Resolves when all tasks are running and listening. */
  listening(): Promise<void>;
}

/** A real store and a real agent that ships into `kafka`. */
export async function startSyslogHarness(
  kafka: KafkaServer,
  more: Record<string, unknown> = {},
): Promise<SyslogHarness> {
  const { brokers } = kafka;
  await using stack = new AsyncDisposableStack();
  const { endpoint } = stack.use(await startLogstore());
  const agent = stack.use(await startAgent({ endpoint, sink: { type: "kafka", brokers }, more }));
  const client = stack.use(openClient(endpoint));
  const entries: object[] = [];
  const listening = () =>
    eventually(async () => {
      const tasks = await agent.tasks();
      assert.equal(tasks.match(/"state": ?"(?:running|waiting)"/g)?.length, entries.length, tasks);
      assert.doesNotMatch(tasks, /Cannot listen/);
    }, SLOW);
  const owned = stack.move();
  return {
    agent,
    listening,
    async listen(protocol, fields = {}) {
      const [host, port, topic] = [HOSTS[protocol], await freePort(), uniqueTopic("syslog")];
      await kafka.createTopic(topic, { partitions: 2 });
      entries.push({ syslog: { listen: `${protocol}://${host}:${port}` }, topic, ...fields });
      await client.put(CONFIG_KEY, JSON.stringify(entries), { signal: AbortSignal.timeout(SLOW.timeoutMs) });
      await listening();
      const folder = path.join(
        path.dirname(agent.configFile),
        "data",
        "syslog-buffers",
        `${protocol}-${host}-${port}`,
      );
      return {
        host,
        port,
        records: (until) => consumeAll({ brokers, topic, until, ...SLOW }),
        isOnDisk: (text) =>
          readdirSync(folder).some(
            (name) => name.endsWith(".seg") && readFileSync(path.join(folder, name)).includes(text),
          ),
      };
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** The values after deduplication by `pos`. Asserts that each duplicate equals the original. */
export function eachOnce(records: readonly ConsumedRecord[]): string[] {
  const byPos = new Map<string | undefined, string>();
  for (const { headers, value } of records) {
    assert.equal(byPos.get(headers.pos) ?? String(value), String(value));
    byPos.set(headers.pos, String(value));
  }
  return [...byPos.values()];
}
