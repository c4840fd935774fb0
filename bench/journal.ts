// Measures entries per second from a journal into Kafka, against journalctl alone.
//   node bench/journal.ts
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { CONFIG_KEY, openClient, startAgent, startLogstore } from "../test/support/harness.ts";
import { JOURNAL_ENV, JOURNAL_TOOLS, numbered, TestJournal } from "../test/support/journal.ts";
import { startKafka, uniqueTopic } from "../test/support/kafka/broker.ts";
import { eventually } from "../test/support/process.ts";

const ENTRIES = 200_000;
const ENTRIES_PER_WRITE = 10_000;
const TICKS_PER_SECOND = 100;
/** The fields that journald adds to a service's output. */
const FIELDS = {
  _TRANSPORT: "stdout",
  _STREAM_ID: "5e8f3c1b9a7d4e2f8c6b0a1d3e5f7a9c",
  PRIORITY: "6",
  SYSLOG_FACILITY: "3",
  SYSLOG_IDENTIFIER: "web",
  _PID: "812",
  _UID: "33",
  _GID: "33",
  _COMM: "web",
  _EXE: "/usr/bin/web",
  _CMDLINE: "/usr/bin/web --config /etc/web.conf",
  _CAP_EFFECTIVE: "0",
  _SYSTEMD_CGROUP: "/system.slice/web.service",
  _SYSTEMD_UNIT: "web.service",
  _SYSTEMD_SLICE: "system.slice",
  _SYSTEMD_INVOCATION_ID: "0b2d4f6a8c1e3a5c7e9b0d2f4a6c8e1b",
  _MACHINE_ID: "0123456789abcdef0123456789abcdef",
  _HOSTNAME: "web-1",
};

const journal = new TestJournal();
for (let from = 0; from < ENTRIES; from += ENTRIES_PER_WRITE) {
  const texts = numbered(`${"GET /index.html 200 ".repeat(5)}#`, from, from + ENTRIES_PER_WRITE);
  journal.write(texts.map((MESSAGE) => ({ MESSAGE, ...FIELDS })));
}
await using kafka = await startKafka();
await using store = await startLogstore();
await using client = openClient(store.endpoint);

const [began, cpuBefore] = [performance.now(), cpuSeconds(process.pid, "children")];
const args = [`--directory=${journal.folder}`, "--output=export", "--all"];
spawnSync(JOURNAL_TOOLS.journalctl, args, { env: JOURNAL_ENV, stdio: "ignore" });
print("journalctl alone", began, cpuSeconds(process.pid, "children") - cpuBefore);
await ship("agent, raw", {});
await ship("agent, json", { format: "json" });

async function ship(name: string, fields: object): Promise<void> {
  const topic = uniqueTopic("journal");
  await kafka.createTopic(topic);
  const sink = { type: "kafka", brokers: kafka.brokers };
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink,
    more: { allow: [`${journal.folder}/**`] },
  });
  const put = (entries: readonly object[]) =>
    client.put(CONFIG_KEY, JSON.stringify(entries), { signal: AbortSignal.timeout(20_000) });
  const { pid } = agent.running();
  const [began, cpuBefore] = [performance.now(), cpuSeconds(pid, "own")];
  await put([{ journal: { directory: journal.folder }, topic, ...fields }]);
  const assertDone = async () => assert.equal(JSON.parse(await agent.tasks()).tasks[0].linesAcked, ENTRIES);
  await eventually(assertDone, { timeoutMs: 300_000, intervalMs: 100 });
  print(name, began, cpuSeconds(pid, "own") - cpuBefore);
  await put([]);
}

/** proc_pid_stat(5), fields 14 to 17. */
function cpuSeconds(pid: number, whose: "own" | "children"): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ")[1]?.split(" ") ?? [];
  const first = whose === "own" ? 11 : 13;
  return (Number(fields[first]) + Number(fields[first + 1])) / TICKS_PER_SECOND;
}

function print(name: string, beganMs: number, cpu: number): void {
  const perSecond = Math.round(ENTRIES / ((performance.now() - beganMs) / 1000));
  console.log(
    `${name}: ${perSecond} entries a second, ${((cpu / ENTRIES) * 1e6).toFixed(1)} µs of its own CPU an entry`,
  );
}
