// A flood on one of 20 agents, handled as an operator would: top, one change, verify, and a replay of the withheld lines.
// The exit code is 1 unless Kafka then has every line once and both verifications are complete. The programs start
// from source, unless TEST_PROGRAMS names a built package.
//
//     node bench/flood.ts [--agents 20] [--seconds 45] [--delivery at-least-once|exactly-once]
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type HarnessAgent, startAgent, startLogstore } from "../test/support/harness.ts";
import { createTopic, startKafka } from "../test/support/kafka/broker.ts";
import { consumeAll } from "../test/support/kafka/consume.ts";
import { runBin, temporaryFolder } from "../test/support/process.ts";
import { cleanUpOnSignals } from "./runner/clean-up.ts";

const TOPIC = "flood";
const TICK_MS = 100;
const QUIET_LOGS = ["a.log", "b.log", "c.log"];
/** 1 MB/s. Each quiet log gets 10 lines a second. */
const FLOOD = { log: "noisy.log", linesPerTick: 500, lineBytes: 200 };
const CAP = "      rateLimit: {bytesPerSecond: 50000, maxBacklogBytes: 1000000}\n";
const END = "end";

const { values: flags } = parseArgs({
  options: {
    agents: { type: "string", default: "20" },
    seconds: { type: "string", default: "45" },
    delivery: { type: "string", default: "at-least-once" },
  },
});
cleanUpOnSignals();
await using stack = new AsyncDisposableStack();
const { brokers } = stack.use(await startKafka());
const { endpoint } = stack.use(await startLogstore());
await createTopic(brokers, TOPIC, { partitions: 6 });
const agents: HarnessAgent[] = [];
for (let index = 0; index < Number(flags.agents); index++) {
  const more = { ip: `host-${index}`, groups: ["app"] };
  const logs = temporaryFolder("flood");
  const agent = await startAgent({
    endpoint,
    sink: { brokers },
    more: { ...more, allow: [`${logs}/**`], variables: { logs } },
  });
  agents.push({ ...stack.use(agent), logs });
}
const noisyIndex = agents.length >> 1;
const floodPath = join(agents[noisyIndex]!.logs, FLOOD.log);
const fleetFile = join(temporaryFolder("fleet"), "fleet.yaml");
const fleet = `groups:\n  app:\n    collect:\n    - path: \${logs}/*.log\n      topic: ${TOPIC}\n      delivery: ${flags.delivery}\n`;
await apply(fleet);

let written = 0;
let isFlooding = false;
const writer = setInterval(() => {
  for (const [index, { logs }] of agents.entries())
    for (const log of QUIET_LOGS)
      appendFileSync(join(logs, log), linesOf(index === noisyIndex ? "neighbor" : "other", 1));
  if (isFlooding) appendFileSync(floodPath, linesOf("noisy", FLOOD.linesPerTick));
}, TICK_MS);
const delays: { readonly writtenAtMs: number; readonly ms: number }[] = [];
let consumed = 0;
const consuming = consumeAll({
  brokers,
  topic: TOPIC,
  timeoutMs: 600_000,
  until: (records) =>
    records.slice(consumed).some(({ value }) => {
      consumed += 1;
      const [time = "", kind] = value.toString().split(" ");
      if (kind === "neighbor")
        delays.push({ writtenAtMs: Date.parse(time), ms: Date.now() - Date.parse(time) });
      return kind === END;
    }),
});
await sleep(10_000);

isFlooding = true;
const floodedAtMs = Date.now();
const [first] = JSON.parse(await logctl("top", "-w", "json")).rows;
console.log(
  `logctl top: ${first.host} ${first.name} is first, ${Date.now() - floodedAtMs} ms after the flood began`,
);
assert.equal(first.name, floodPath);
const cappedAtMs = Date.now();
await apply(fleet + CAP);
await sleep(Number(flags.seconds) * 1000);
console.log(await logctl("top", "--limit", "3"), await logctl("agents", `host-${noisyIndex}`));
clearInterval(writer);
await logctl("verify", "--group", "app", "--drained", "--timeout", "2m");
appendFileSync(floodPath, linesOf(END, 1));
await consuming;
const late = delays
  .flatMap(({ writtenAtMs, ms }) => (writtenAtMs >= cappedAtMs ? ms : []))
  .sort((a, b) => a - b);
console.log(
  `the neighbors' ${late.length} lines since the change, from write to consumer: median ${late[late.length >> 1]} ms, maximum ${late.at(-1)} ms`,
);

await verify("before the replay");
const { records } = JSON.parse(
  await logctl("replay", "--withheld", "--group", "app", "--since", "1h", "--wait", "-w", "json"),
);
await verify(`after the replay of ${records} records`);
const numbers = (await consumeAll({ brokers, topic: TOPIC, timeoutMs: 120_000 })).map(
  ({ value }) => value.toString().split(" ")[2],
);
console.log(`${written} lines written, ${numbers.length} in Kafka, ${new Set(numbers).size} distinct`);
assert.deepEqual([numbers.length, new Set(numbers).size], [written, written]);

function linesOf(kind: string, count: number): string {
  const time = new Date().toISOString();
  return Array.from(
    { length: count },
    () => `${`${time} ${kind} ${written++} `.padEnd(FLOOD.lineBytes - 1, "x")}\n`,
  ).join("");
}

async function apply(text: string): Promise<void> {
  writeFileSync(fleetFile, text);
  await logctl("apply", "-f", fleetFile, "--wait");
}

async function verify(when: string): Promise<void> {
  const { result } = JSON.parse(
    await logctl("verify", "--group", "app", "--since", "1h", "--brokers", `${brokers}`, "-w", "json"),
  );
  console.log(`logctl verify ${when}: ${result}`);
  assert.equal(result, "complete");
}

async function logctl(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runBin("logctl", ["--endpoints", endpoint, ...args], {
    timeoutMs: 300_000,
  });
  assert.equal(code, 0, `logctl ${args.join(" ")}: ${stdout}${stderr}`);
  return stdout;
}
