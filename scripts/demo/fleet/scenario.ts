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
  heading(`1. Start a store and ${hosts.length} agents`);
  await fleet.startStore();
  await fleet.startConsole();
  showConsole("Follow the demo in the console:", fleet.url);
  using client = StoreClient.create({ endpoints: [fleet.endpoint] });
  await using live = await LiveKeys.open({ client, prefix: "/logagent", signal });
  demo.writer.start();
  const processes = await fleet.startAgents(hosts.length);
  say(
    `The store listens on ${fleet.endpoint}. The agents run in ${processes === 1 ? "one process" : `${processes} processes`}, each agent with its own connection.`,
  );
  say(
    `Each simulated host has a directory in ${displayPath(fleet.folder)}/hosts, with two growing log files and the agent's output.`,
  );
  await until(demo, "all agents to come online", () => fleetHosts(live.current).length === hosts.length);

  await makeGroup(demo);
  await changeInSteps(demo);
  const good = await digestOfAll(demo, live);
  await rollBack(demo);
  if ((await digestOfAll(demo, live)) !== good)
    throw new Error("The hosts did not return to the previous config.");
  say("All hosts are running the previous config again.");
  await logctl(demo, ["rollout", "history", "web"]);
  await account(demo);
}

/** Prints commands to try while the fleet keeps running. */
export function printNextSteps({ fleet, hosts }: Demo): void {
  heading("The fleet keeps running until you press Ctrl-C. Try these commands in another terminal:");
  const file = join(displayPath(fleet.folder), FILE);
  showCommand(["export", `ETCDCTL_ENDPOINTS=${fleet.endpoint}`]);
  for (const words of [
    ["agents", "--watch"],
    ["explain", hosts[0]?.ip ?? ""],
    ["rollout", "undo", "web", "--wait"],
    ["plan", "-f", file],
    ["apply", "-f", file, "--steps", STEPS, "--bake", BAKE.bad],
  ])
    showCommand(["npx", "--no-install", "logctl", ...words]);
  showConsole("The console is at", fleet.url);
}

export function printEnd(): void {
  say("Stopping the fleet and the console. To keep them running, use: npm run fleet -- --keep");
}

async function makeGroup(demo: Demo): Promise<void> {
  heading("2. Configure all hosts as one group");
  await writeFleetFile(demo, { access: GOOD.access });
  say(`${FILE} defines the group "web", which contains all hosts and collects access.log.`);
  await logctl(demo, ["apply", "-f", FILE, "--wait", "--message", "ship the access logs"]);
  await logctl(demo, ["explain", demo.hosts[0]?.ip ?? ""]);
}

async function changeInSteps(demo: Demo): Promise<void> {
  heading("3. Roll out a change in steps");
  await writeFleetFile(demo, GOOD);
  say(`${FILE} now also collects error.log. The plan queries a sample of agents for matching files.`);
  await logctl(demo, ["plan", "-f", FILE]);
  await logctl(demo, inSteps({ bake: BAKE.good, message: "ship the error logs too" }));
}

async function rollBack(demo: Demo): Promise<void> {
  heading("4. Roll out a bad change, which is rolled back automatically");
  for (const { delivered } of demo.hosts) await mkdir(join(delivered, `${TYPO}.log`), { recursive: true });
  await writeFleetFile(demo, { ...GOOD, access: TYPO });
  say(
    `The topic is now misspelled as "${TYPO}". The config is still valid, so a plan cannot detect the typo.`,
  );
  say("In Kafka, that topic would not exist. The demo simulates this by blocking the topic's output file.");
  await logctl(demo, inSteps({ bake: BAKE.bad, message: "tidy up the topics" }), { code: 1 });
  await writeFleetFile(demo, GOOD);
}

async function account({ writer, signal }: Demo): Promise<void> {
  heading("5. Stop writing logs and verify that every line was delivered");
  writer.stop();
  const endMs = performance.now() + DELIVERY_LIMIT_MS;
  for (;;) {
    await sleep(POLL_MS, undefined, { signal });
    const accounts = await Promise.all(LOGS.map((name) => writer.account(name)));
    const lost = accounts.reduce((sum, one) => sum + one.lost, 0);
    if (lost > 0 && performance.now() < endMs) continue;
    showAccounts(accounts);
    if (lost > 0) throw new Error(`${lost} lines were not delivered.`);
    return say(
      "No lines were lost. Lines for the misspelled topic stayed in their log files until the rollback.",
    );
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
  if (ended !== code) throw new Error(`logctl ${args[0]} exited with code ${ended}, expected ${code}.`);
}

/** Waits until every host has applied the current lists, and returns their digests. */
async function digestOfAll(demo: Demo, live: LiveKeys): Promise<string> {
  const hosts = () => fleetHosts(live.current);
  await until(demo, "all hosts to apply the current config", () =>
    hosts().every((host) => outcomeOf(host, listsOf(host, live.current)) === "applied"),
  );
  return [...new Set(hosts().map(({ status }) => status?.config.digest))].join();
}

async function until({ signal }: Demo, what: string, holds: () => boolean): Promise<void> {
  const endMs = performance.now() + WAIT_LIMIT_MS;
  while (!holds()) {
    if (performance.now() > endMs)
      throw new Error(`Timed out after ${WAIT_LIMIT_MS / 1000} s waiting for ${what}.`);
    await sleep(POLL_MS, undefined, { signal });
  }
}
