import assert from "node:assert/strict";
import { join } from "node:path";
import kafkajs from "kafkajs";
import { type HarnessAgent, startAgent, startLogstore } from "../../support/harness.ts";
import { startKafkaCluster } from "../../support/kafka/cluster.ts";
import { eventually, runBin } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import { AppLog, ROTATIONS, type Rotation } from "./app-log.ts";
import { PARTITIONS, type ReportedFile } from "./oracle.ts";

export const PATIENT = { timeoutMs: 180_000, intervalMs: 250 };
export const TOPICS = ["first", "second"] as const;
export const FILTER = { exclude: ['"level":"debug"'] };

const HOSTS = 20;
const GROUP = "web";
const ONCE = { delivery: "exactly-once" };
const MULTILINE = { multiline: { start: "^\\{" } };
/** Each goes to both topics, with two kinds of rotation. */
const RULES: readonly object[] = [
  {},
  FILTER,
  { format: "json", compression: "zstd" },
  MULTILINE,
  { key: "field:user" },
  ONCE,
  { ...ONCE, ...FILTER, key: "field:user" },
  { ...ONCE, ...MULTILINE, format: "json" },
  { ...FILTER, ...MULTILINE, compression: "none" },
  { partitioner: "round-robin" },
];

export interface Host {
  readonly name: string;
  readonly agent: HarnessAgent;
  readonly log: AppLog;
  readonly rotation: Rotation;
  /** The fields of its entry, without the path. */
  entry: Readonly<Record<string, unknown>>;
}

/** The output of `verify -w json`, and its exit code. */
export interface Report {
  readonly code: number | null;
  readonly result: string;
  readonly hosts: readonly { agent: string; result: string; files: readonly ReportedFile[] }[];
  readonly repair: { readonly id: string; readonly state: string; readonly records: number } | null;
}

/** Three brokers, a store, and one group of agents that each ship one log. */
export async function startFleet() {
  await using stack = new AsyncDisposableStack();
  // On a busy machine, a shorter session would fence brokers that are only slow.
  const settings = { "default.replication.factor": "3", "broker.session.timeout.ms": "12000" };
  const kafka = stack.use(await startKafkaCluster({ settings }));
  const store = stack.use(await startLogstore());
  const { endpoint } = store;
  const brokers = kafka.brokers.map(({ bootstrapAddress }) => bootstrapAddress);
  // Broker 2 is the only follower of two partitions.
  const replicas = Array.from({ length: PARTITIONS }, (_, partition) => (partition < 2 ? [1, 2] : [3, 1]));
  const createTopic = (name: string) => kafka.createTopic(name, { replicas });
  for (const topic of TOPICS) await createTopic(topic);

  const ctl = async (...args: string[]) => {
    const { code, stdout, stderr } = await logctl(args, { endpoint, signal: AbortSignal.timeout(300_000) });
    assert.equal(code, 0, `logctl ${args.join(" ")}: ${stdout}${stderr}`);
    return String(stdout);
  };
  const configure = ({ name, log, entry }: Host) =>
    ctl("put", `/logagent/${name}/collect_config`, JSON.stringify([{ path: log.path, ...entry }]));
  const online = ({ name }: Host) =>
    eventually(async () => {
      const [report] = JSON.parse(await ctl("agents", name, "-w", "json"));
      assert.partialDeepStrictEqual(report, { state: "alive", configState: "applied" });
    }, PATIENT);

  const hosts: Host[] = [];
  for (let index = 0; index < HOSTS; index++) {
    const name = `host${index}`;
    // The groups in an agent config are not known while the agent is offline.
    await ctl("put", `/logagent/${name}/groups`, GROUP);
    const more = { ip: name };
    const agent = stack.use(await startAgent({ endpoint, sink: { brokers }, more }));
    const entry = { ...RULES[index % RULES.length], topic: TOPICS[Math.floor(index / RULES.length)] };
    const log = new AppLog({
      path: join(agent.logs, "app.log"),
      host: name,
      hasTraces: "multiline" in entry,
    });
    const host = { name, agent, log, entry, rotation: ROTATIONS[index % ROTATIONS.length]! };
    hosts.push(host);
    log.write(2);
    await configure(host);
  }
  for (const host of hosts) await online(host);

  const owned = stack.move();
  return {
    kafka,
    store,
    hosts,
    createTopic,
    /** Broker 3 must be running. */
    allowUncleanElections(isAllowed: boolean) {
      const configEntries = [{ name: "unclean.leader.election.enable", value: String(isAllowed) }];
      const resources = TOPICS.map((name) => ({
        type: kafkajs.ConfigResourceTypes.TOPIC,
        name,
        configEntries,
      }));
      return kafka.brokers[2].withAdmin((admin) => admin.alterConfigs({ validateOnly: false, resources }));
    },
    configure,
    online,
    drained: (some: readonly Host[] = hosts) =>
      ctl("verify", "--host", some.map(({ name }) => name).join(), "--drained", "--timeout", "3m"),
    /** Runs in its own process, because this one carries the brokers' traffic. */
    async verify(since: string, ...more: string[]): Promise<Report> {
      const args = ["verify", "--group", GROUP, "--since", since, "--brokers", `${brokers}`, "-w", "json"];
      const options = { env: { ETCDCTL_ENDPOINTS: endpoint }, timeoutMs: 600_000 };
      const { code, stdout, stderr } = await runBin("logctl", [...args, ...more], options);
      assert.ok(stdout.length > 0, stderr);
      return { code, ...JSON.parse(stdout) };
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
