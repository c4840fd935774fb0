import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { stringify } from "yaml";
import { fleetHosts, listsOf, outcomeOf } from "../../../ctl/fleet/hosts.ts";
import { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { heading, say, showAccounts, showCommand, showConsole, showOutput } from "../output.ts";
import { displayPath } from "../work-folder.ts";
import { type Host, logOnEachHost } from "./hosts.ts";
import type { LocalFleet } from "./local-fleet.ts";
import { LOGS, type LogName, type LogWriter } from "./log-writer.ts";

export interface Demo {
  readonly fleet: LocalFleet;
  readonly hosts: readonly Host[];
  readonly writer: LogWriter;
  readonly signal: AbortSignal;
}

const FILE = "fleet.yaml";
const STEPS = "1%,10%,50%,100%";
/** Short, to keep the demo quick. A bad topic is only noticed once a line is sent to it. */
const BAKE = { good: "2s", bad: "6s" } as const;
const TYPO = "acess";
const GOOD = { access: "access", error: "error" } as const;
const WAIT_LIMIT_MS = 300_000;
const DELIVERY_LIMIT_MS = 60_000;
const POLL_MS = 250;

/** Throws if a step does not have the expected result. */
export async function runScenario(demo: Demo): Promise<void> {
  const { fleet, hosts, signal } = demo;
  heading(`1. A store and ${hosts.length} agents start`);
  await fleet.startStore();
  await fleet.startConsole();
  showConsole("Watch the scenario in the console:", fleet.url);
  using client = StoreClient.create({ endpoints: [fleet.endpoint] });
  await using live = await LiveKeys.open({ client, prefix: "/logagent", signal });
  demo.writer.start();
  const processes = await fleet.startAgents(hosts.length);
  say(
    `The store is at ${fleet.endpoint}. The agents share ${processes === 1 ? "one process" : `${processes} processes`}.`,
  );
  say(
    `Each has its own connection, and a folder in ${displayPath(fleet.folder)}/hosts with two logs that grow. Its sink writes files there.`,
  );
  await until(demo, "All agents show themselves", () => fleetHosts(live.current).length === hosts.length);

  await makeGroup(demo);
  await changeInSteps(demo);
  const good = await digestOfAll(demo, live);
  await rollBack(demo);
  if ((await digestOfAll(demo, live)) !== good)
    throw new Error("The hosts do not run the list from before the typo.");
  say("All hosts run the list from before the typo.");
  await logctl(demo, ["rollout", "history", "web"]);
  await account(demo);
}

/** Prints commands to try while the fleet keeps running. */
export function printNextSteps({ fleet, hosts }: Demo): void {
  heading("All of it stays up until Ctrl-C. In another terminal:");
  const file = join(displayPath(fleet.folder), FILE);
  showCommand(["export", `ETCDCTL_ENDPOINTS=${fleet.endpoint}`]);
  for (const words of [
    ["agents", "--watch"],
    ["explain", hosts[0]?.ip ?? ""],
    ["rollout", "undo", "web", "--wait"],
    ["plan", "-f", file],
    ["apply", "-f", file, "--steps", STEPS, "--bake", BAKE.bad],
  ])
    showCommand(["npx", "logctl", ...words]);
  showConsole("The console is at", fleet.url);
}

export function printEnd(): void {
  say("All of it ends now, the console too. To keep it up: npm run fleet -- --keep");
}

async function makeGroup(demo: Demo): Promise<void> {
  heading("2. One file makes a group of them, and gives it a list");
  await writeFleetFile(demo, { access: GOOD.access });
  say(`${FILE} has the group web, with all hosts and one entry.`);
  await logctl(demo, ["apply", "-f", FILE, "--wait", "--message", "ship the access logs"]);
  await logctl(demo, ["explain", demo.hosts[0]?.ip ?? ""]);
}

async function changeInSteps(demo: Demo): Promise<void> {
  heading("3. A change goes out in steps");
  await writeFleetFile(demo, GOOD);
  say(`${FILE} gets a second entry. The plan asks some agents what it matches.`);
  await logctl(demo, ["plan", "-f", FILE]);
  await logctl(demo, inSteps({ bake: BAKE.good, message: "ship the error logs too" }));
}

async function rollBack(demo: Demo): Promise<void> {
  heading("4. A bad change is rolled back automatically");
  for (const { delivered } of demo.hosts) await mkdir(join(delivered, `${TYPO}.log`), { recursive: true });
  await writeFleetFile(demo, { ...GOOD, access: TYPO });
  say(
    `A topic is now "${TYPO}". The list is valid, so no plan can see the typo. Kafka would not have that topic.`,
  );
  say("Here a folder stands where the sink would write its file.");
  await logctl(demo, inSteps({ bake: BAKE.bad, message: "tidy up the topics" }), { code: 1 });
  await writeFleetFile(demo, GOOD);
}

async function account({ writer, signal }: Demo): Promise<void> {
  heading("5. The logs stop growing, and every line is looked for");
  writer.stop();
  const endMs = performance.now() + DELIVERY_LIMIT_MS;
  for (;;) {
    await sleep(POLL_MS, undefined, { signal });
    const accounts = await Promise.all(LOGS.map((name) => writer.account(name)));
    const lost = accounts.reduce((sum, one) => sum + one.lost, 0);
    if (lost > 0 && performance.now() < endMs) continue;
    showAccounts(accounts);
    if (lost > 0) throw new Error(`${lost} lines did not arrive.`);
    return say("Nothing was lost. The lines that met the bad topic waited in their files.");
  }
}

function inSteps({ bake, message }: Readonly<Record<"bake" | "message", string>>): readonly string[] {
  return ["apply", "-f", FILE, "--steps", STEPS, "--bake", bake, "--message", message];
}

/** `topics` maps each log to ship to its topic. */
async function writeFleetFile(
  { fleet, hosts }: Demo,
  topics: Partial<Record<LogName, string>>,
): Promise<void> {
  const collect = Object.entries(topics).map(([name, topic]) => ({
    path: logOnEachHost(fleet.folder, `${name}.log`),
    topic,
  }));
  const web = { collect, members: hosts.map(({ ip }) => ip) };
  await writeFile(join(fleet.folder, FILE), stringify({ groups: { web } }));
}

async function logctl({ fleet, signal }: Demo, args: readonly string[], { code = 0 } = {}): Promise<void> {
  showCommand(["logctl", ...args]);
  const limited = AbortSignal.any([signal, AbortSignal.timeout(WAIT_LIMIT_MS)]);
  const ended = await fleet.logctl(args, { onLine: showOutput, signal: limited });
  if (ended !== code)
    throw new Error(`logctl ${args[0]} has ended with exit code ${ended}, expected ${code}.`);
}

/** Waits until every host has applied the current lists, and returns their digests. */
async function digestOfAll(demo: Demo, live: LiveKeys): Promise<string> {
  const hosts = () => fleetHosts(live.current);
  await until(demo, "All hosts run what the keys say", () =>
    hosts().every((host) => outcomeOf(host, listsOf(host, live.current)) === "applied"),
  );
  return [...new Set(hosts().map(({ status }) => status?.config.digest))].join();
}

async function until({ signal }: Demo, what: string, holds: () => boolean): Promise<void> {
  const endMs = performance.now() + WAIT_LIMIT_MS;
  while (!holds()) {
    if (performance.now() > endMs)
      throw new Error(`This did not come true in ${WAIT_LIMIT_MS / 1000} s: ${what}.`);
    await sleep(POLL_MS, undefined, { signal });
  }
}
