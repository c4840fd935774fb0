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

  heading("2. A put starts a tail task");
  const writers = new Map<string, DemoProcess>();
  for (const name of PROGRAMS) writers.set(name, await host.startWriter(name, LINES_PER_SECOND));
  say(`Two programs write ${LINES_PER_SECOND} lines a second each, to logs/app.log and logs/api.log.`);
  const [app, api] = [entryOf(host, "app"), entryOf(host, "api")];
  using _appArrivals = showArrivals(destination, app.topic);
  await host.put([app]);
  await arrived(demo, "app", 400);

  heading("3. A second file joins, by a change that the history keeps; nothing restarts");
  using _apiArrivals = showArrivals(destination, api.topic);
  await host.apply([app, api], "api.log joins");
  await arrived(demo, "api", 400);

  heading("4. The log is rotated, as logrotate does it: renamed, and a new file in its place");
  await rotate(host, "app", writers);
  await arrived(demo, "app", (await delivered(destination, "app")) + 400);

  heading("5. The first file leaves the list; its task ends, the other one goes on");
  await host.apply([api], "app.log leaves");
  await arrived(demo, "api", (await delivered(destination, "api")) + 300);

  heading("6. The first file comes back: its task resumes where it stopped");
  await host.apply([app, api], "app.log comes back");

  heading("7. The agent is killed while both programs write, and starts again");
  await sleep(500, undefined, { signal });
  showLine(`kill -9 ${agent.pid}`);
  await agent.end("SIGKILL");
  await rotate(host, "api", writers);
  await sleep(1500, undefined, { signal });
  await host.startAgent();

  heading("8. The programs end, and every line is looked for");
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
    heading(`All of it stays up until ${keys}, and the programs write again. In another terminal:`);
    const logctl = `npx logctl --endpoints ${endpoint}`;
    showLine(`${logctl} agents`);
    showLine(`${logctl} get --prefix /logagent/`);
    showLine(`${logctl} put ${CONFIG_KEY} '${JSON.stringify([entryOf(host, "try")])}'`);
    showLine(`${logctl} watch ${CONFIG_KEY}`);
    showLine(`${logctl} endpoint status -w table`);
    showLine(`npx logagent preview ${host.log("try")}`);
    showLine(`curl http://${http}/metrics`);
    heading("See it in a browser");
    say("The host has its files, the rotated ones with their sizes, a note on the kill, and a live tail.");
    say("Change has the history of its list, with the put.");
    showConsole("The console is at", url);
  }, signal);
}

/** Returns the agent. */
async function begin({ host, destination, keepRunning }: Demo): Promise<DemoProcess> {
  heading("1. A store and an agent start");
  await host.startStore();
  say(`The store speaks etcd's v3 API on ${host.addresses.endpoint}; etcdctl works on it too.`);
  if (keepRunning) {
    await host.startConsole();
    showConsole("Watch the scenario in the console:", host.addresses.url);
  }
  // The history does not show puts that precede its first change.
  await host.apply([], "the host begins with an empty list");
  const agent = await host.startAgent();
  say(
    `The agent asked for ${CONFIG_KEY} and watches it. The list is empty: it tails nothing. Its lines will go to ${destination.title}.`,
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
      throw new Error(`${lines} lines of ${name} did not arrive in ${DELIVERY_LIMIT_MS} ms`);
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
        styleText(
          "dim",
          `${topic} ◂ ${line}   (written ${ageMs} ms ago; one line in ${SAMPLE_EVERY} is shown)`,
        ),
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
  heading("The account");
  showAccounts(accounts);
  const lost = accounts.reduce((sum, account) => sum + account.lost, 0);
  if (lost > 0) say(styleText("red", `${lost} lines were lost.`));
  else say("Nothing was lost. A line that came twice was not checkpointed yet when the agent was killed.");
  return lost;
}

/** These files no longer grow, so the console shows the same sizes in the same format. */
async function printRotated(host: LocalHost): Promise<void> {
  for (const name of PROGRAMS) {
    const { size } = await stat(`${host.log(name)}.1`);
    say(`The rotated ${name}.log holds ${bytesText(size)}.`);
  }
}
