import { rename, stat } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { styleText } from "node:util";
import { bytesText } from "../../../console/web/components/format.ts";
import { heading, say, showAccounts, showConsole, showLine } from "../output.ts";
import type { DemoProcess } from "../process.ts";
import type { Account } from "../tally.ts";
import type { Destination } from "./destination.ts";
import { stay } from "./keep-running.ts";
import { CONFIG_KEY, type LocalHost } from "./local-host.ts";

export interface Demo {
  readonly host: LocalHost;
  readonly destination: Destination;
  /** Keep everything running after the scenario. The console starts only in that case. */
  readonly keepRunning: boolean;
  readonly signal: AbortSignal;
}

const PROGRAMS = ["app", "api"] as const;
const LINES_PER_SECOND = 200;
/** The rate after the scenario. It is low because the demo may be left running overnight. */
const IDLE_LINES_PER_SECOND = 10;
const DELIVERY_LIMIT_MS = 60_000;
const SAMPLE_EVERY = 200;

/** Returns the number of lines that were lost. */
export async function runScenario(demo: Demo): Promise<number> {
  const { host, destination, signal } = demo;
  const agent = await begin(demo);

  heading("2. Collect a log file by writing the config to the store");
  const writers = new Map<string, DemoProcess>();
  for (const name of PROGRAMS) writers.set(name, await host.startWriter(name, LINES_PER_SECOND));
  say(`Two programs each write ${LINES_PER_SECOND} lines per second, to logs/app.log and logs/api.log.`);
  const [app, api] = [entryOf(host, "app"), entryOf(host, "api")];
  using _appArrivals = showArrivals(destination, app.topic);
  await host.put([app]);
  await arrived(demo, "app", 400);

  heading("3. Add a second file with logctl apply, without restarting the agent");
  using _apiArrivals = showArrivals(destination, api.topic);
  await host.apply([app, api], "add api.log");
  await arrived(demo, "api", 400);

  heading("4. Rotate app.log as logrotate does: rename it and create a new file");
  await rotate(host, "app", writers);
  await arrived(demo, "app", (await delivered(destination, "app")) + 400);

  heading("5. Remove app.log from the config: api.log keeps shipping");
  await host.apply([api], "remove app.log");
  await arrived(demo, "api", (await delivered(destination, "api")) + 300);

  heading("6. Add app.log again: the agent resumes from its checkpoint");
  await host.apply([app, api], "add app.log again");

  heading("7. Kill the agent, rotate api.log, and restart the agent");
  await sleep(500, undefined, { signal });
  showLine(`kill -9 ${agent.pid}`);
  await agent.end("SIGKILL");
  await rotate(host, "api", writers);
  await sleep(1500, undefined, { signal });
  await host.startAgent();

  heading("8. Stop the programs and verify that every line was delivered");
  const lost = printAccount(await settle(demo, writers));
  await printRotated(host);
  return lost;
}

/** Runs until the user stops it. Prints the console's URL last. */
export async function runUntilStopped({ host, destination, signal }: Demo): Promise<void> {
  const { endpoint, http, url } = host.addresses;
  for (const name of PROGRAMS) await host.startWriter(name, IDLE_LINES_PER_SECOND);
  await host.startWriter("try", LINES_PER_SECOND);
  using _arrivals = showArrivals(destination, "try_log");
  await stay((keys) => {
    heading(`The demo keeps running until you press ${keys}. Try these commands in another terminal:`);
    const logctl = `npx --no-install logctl --endpoints ${endpoint}`;
    showLine(`${logctl} agents`);
    showLine(`${logctl} get --prefix /logagent/`);
    showLine(`${logctl} put ${CONFIG_KEY} '${JSON.stringify([entryOf(host, "try")])}'`);
    showLine(`${logctl} watch ${CONFIG_KEY}`);
    showLine(`${logctl} endpoint status -w table`);
    showLine(`npx --no-install logagent preview ${host.log("try")}`);
    showLine(`curl http://${http}/metrics`);
    heading("Open the web console");
    say("The host's page shows its current and rotated files, a note about the kill -9, and a live tail.");
    say("The Config tab shows the history of the config changes, including the put.");
    showConsole("The console is at", url);
  }, signal);
}

/** Returns the agent. */
async function begin({ host, destination, keepRunning }: Demo): Promise<DemoProcess> {
  heading("1. Start a store and an agent");
  await host.startStore();
  say(`The store serves the etcd v3 API at ${host.addresses.endpoint}, so etcdctl works with it too.`);
  if (keepRunning) {
    await host.startConsole();
    showConsole("Follow the demo in the console:", host.addresses.url);
  }
  // The history does not show puts that precede its first change.
  await host.apply([], "start with an empty config");
  const agent = await host.startAgent();
  say(
    `The agent watches ${CONFIG_KEY}, which has no entries yet. It will ship lines to ${destination.title}.`,
  );
  return agent;
}

function topicOf(name: string): string {
  return `${name}_log`;
}

function entryOf(host: LocalHost, name: string) {
  return { path: host.log(name), topic: topicOf(name) };
}

async function rotate(
  host: LocalHost,
  name: string,
  writers: ReadonlyMap<string, DemoProcess>,
): Promise<void> {
  showLine(`mv ${name}.log ${name}.log.1 && kill -HUP $(pidof ${name})`);
  await rename(host.log(name), `${host.log(name)}.1`);
  writers.get(name)?.signal("SIGHUP");
}

/** Stops the writers, and waits until every line has arrived or the time limit has passed. */
async function settle(
  { destination, signal }: Demo,
  writers: ReadonlyMap<string, DemoProcess>,
): Promise<readonly Account[]> {
  for (const writer of writers.values()) await writer.end("SIGTERM");
  const deadline = performance.now() + DELIVERY_LIMIT_MS;
  for (;;) {
    const tally = await destination.tally(PROGRAMS.map(topicOf));
    const accounts = [...writers].map(([name, writer]) =>
      tally.account(name, Number(writer.stdout().trim())),
    );
    if (accounts.every(({ lost }) => lost === 0) || performance.now() > deadline) return accounts;
    await sleep(500, undefined, { signal });
  }
}

async function delivered(destination: Destination, name: string): Promise<number> {
  return (await destination.tally([topicOf(name)])).delivered(name);
}

async function arrived({ destination, signal }: Demo, name: string, lines: number): Promise<void> {
  const deadline = performance.now() + DELIVERY_LIMIT_MS;
  while ((await delivered(destination, name)) < lines) {
    if (performance.now() > deadline)
      throw new Error(`Timed out after ${DELIVERY_LIMIT_MS} ms waiting for ${lines} lines of ${name}`);
    await sleep(200, undefined, { signal });
  }
}

/** Prints a sample of the arriving lines, with their latency. */
function showArrivals(destination: Destination, topic: string): Disposable {
  let count = 0;
  let isShown = true;
  destination.watch(topic, (line) => {
    if (isShown && count % SAMPLE_EVERY === 0) {
      const ageMs = Date.now() - Date.parse(line.slice(0, line.indexOf(" ")));
      say(
        styleText("dim", `${topic} ◂ ${line}   (written ${ageMs} ms ago; showing 1 line in ${SAMPLE_EVERY})`),
      );
    }
    count += 1;
  });
  return {
    [Symbol.dispose]: () => {
      isShown = false;
    },
  };
}

function printAccount(accounts: readonly Account[]): number {
  heading("Results");
  showAccounts(accounts);
  const lost = accounts.reduce((sum, account) => sum + account.lost, 0);
  if (lost > 0) say(styleText("red", `${lost} lines were lost.`));
  else
    say("No lines were lost. Duplicates are lines that were sent but not yet checkpointed at the kill -9.");
  return lost;
}

/** These files no longer grow, so the console shows the same sizes in the same format. */
async function printRotated(host: LocalHost): Promise<void> {
  for (const name of PROGRAMS) {
    const { size } = await stat(`${host.log(name)}.1`);
    say(`Size of the rotated ${name}.log: ${bytesText(size)}`);
  }
}
