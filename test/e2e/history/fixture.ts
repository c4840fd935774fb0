import assert from "node:assert/strict";
import {
  appendFileSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { gzipSync } from "node:zlib";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { startAgent, startLogstore } from "../../support/harness.ts";
import {
  createTopic,
  sharedKafka,
  type TopicOptions,
  uniqueTopic,
  withAdmin,
} from "../../support/kafka/broker.ts";
import { type ConsumedRecord, consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

export const PATIENT = { timeoutMs: 90_000 };

/** A store and Kafka, with functions to start agents and run `logctl`. */
export async function startFleet() {
  const stack = new AsyncDisposableStack();
  const [{ brokers }, store] = await Promise.all([sharedKafka(), startLogstore()]);
  const { endpoint } = stack.use(store);
  const ctl = async (...args: string[]) => {
    const { code, stdout, stderr } = await logctl(args, { endpoint, signal: AbortSignal.timeout(200_000) });
    return { code, stdout: String(stdout), stderr, text: String(stdout) + stderr };
  };
  const json = async (...args: string[]) => {
    const { code, stdout, text } = await ctl(...args, "-w", "json");
    assert.ok(stdout.length > 0, text);
    return { code, ...JSON.parse(stdout) };
  };
  const records = (topic: string, count: number) =>
    consumeAll({ brokers, topic, until: (all) => all.length >= count, ...PATIENT });
  return {
    brokers,
    store,
    ctl,
    json,
    records,
    async topic(options: TopicOptions = {}) {
      const name = uniqueTopic("history");
      await createTopic(brokers, name, options);
      return name;
    },
    /** Starts an agent that is in a group of its own name. */
    async host(sink: object = {}, config: object = {}) {
      const ip = uniqueTopic("host");
      const agent = await startAgent({
        endpoint,
        sink: { brokers, ...sink },
        more: { ip, groups: [ip], ...config },
      });
      const collect = async (...entries: object[]) => {
        const put = await ctl("put", `/logagent/${ip}/collect_config`, JSON.stringify(entries));
        assert.equal(put.code, 0, put.text);
        const applied = async () => JSON.parse((await ctl("agents", ip, "-w", "json")).stdout)[0].configState;
        await eventually(async () => assert.equal(await applied(), "applied"), PATIENT);
      };
      const drained = async () => {
        const { code, text } = await ctl("verify", "--host", ip, "--drained");
        assert.equal(code, 0, text);
      };
      const verify = (...args: string[]) =>
        json("verify", "--host", ip, "--since", "1h", "--brokers", `${brokers}`, ...args);
      /** Restarts the agent with another `sink` section, and the same data directory. */
      const changeSink = async (other: object) => {
        await agent.running().stop();
        const before = JSON.parse(readFileSync(agent.configFile, "utf8"));
        writeFileSync(agent.configFile, JSON.stringify({ ...before, sink: other }));
        await agent.restart();
        // This also waits until the agent has registered.
        await drained();
      };
      return { ...agent, ip, collect, drained, verify, changeSink };
    },
    /** Recreates a topic with some of its records, as if a broker had lost the others. */
    async keepOnly(topic: string, kept: readonly ConsumedRecord[], options: TopicOptions = {}) {
      await withAdmin(brokers, (admin) => admin.deleteTopics({ topics: [topic] }));
      await eventually(() => createTopic(brokers, topic, options), PATIENT);
      if (kept.length === 0) return;
      const kafka = new Kafka({ brokers: [...brokers], logLevel: logLevel.NOTHING });
      const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
      await producer.connect();
      const messages = kept.map(({ timestampMs, ...record }) => ({
        ...record,
        timestamp: String(timestampMs),
      }));
      for (let from = 0; from < messages.length; from += 2_000)
        await producer.send({ topic, messages: messages.slice(from, from + 2_000) });
      await producer.disconnect();
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

export function writeLines(file: string, lines: readonly string[]): void {
  appendFileSync(file, lines.map((line) => `${line}\n`).join(""));
}

/** Renames the file, and with a `.gz` name compresses it as gzip does. */
export function rotate(file: string, to: string): void {
  const plain = to.replace(/\.gz$/, "");
  renameSync(file, plain);
  if (plain === to) return;
  const { atime, mtime } = statSync(plain);
  writeFileSync(to, gzipSync(readFileSync(plain)));
  utimesSync(to, atime, mtime);
  rmSync(plain);
}

export const numbered = (from: number, to: number, line = (n: number) => `line ${n}`) =>
  Array.from({ length: to - from }, (_, n) => line(from + n));

export const offsetOf = ({ headers }: ConsumedRecord) => Number(headers.pos?.split(":")[1]);
export const textOf = ({ value }: ConsumedRecord) => value.toString();

/** Lines with the levels `info` and `error` in turn. */
export const alternating = (count: number) =>
  numbered(0, count, (n) => `level=${n % 2 ? "error" : "info"} n=${n}`);

/** The fields of an entry that routes some levels of {@link alternating} to another topic. */
export const routedTo = (topic: string, level = ["error"]) => ({
  format: "raw",
  parse: { preset: "logfmt" },
  routes: [{ topic, when: { level } }],
});
