import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { type CommandName, SOURCES } from "../../package/programs.ts";
import { freePort } from "../free-port.ts";
import { showCommand, showLine } from "./narrator.ts";
import { shown } from "./own-folder.ts";
import { type Actor, type Cue, choosePort, consoleCue, start } from "./stage.ts";

const IDENTITY = "127.0.0.1";
export const CONFIG_KEY = `/logagent/${IDENTITY}/collect_config`;
export const USUAL_CONSOLE_PORT = 2382;

export type List = readonly { readonly path: string; readonly topic: string }[];

interface Setting {
  readonly folder: string;
  readonly isInstalled: boolean;
  /** Use the default ports if they are free. */
  readonly hasUsualPorts: boolean;
  /** The `sink:` section of the agent's config. */
  readonly sink: Readonly<Record<string, unknown>>;
}

/** `url` is the console's. `http` is the agent's, without a scheme. */
type Addresses = Readonly<Record<"endpoint" | "peer" | "http" | "url", string>>;

/** The processes of the tour. Prints the command line of each product process. None outlives this process. */
export class LocalHost implements AsyncDisposable {
  readonly addresses: Addresses;
  readonly #setting: Setting;
  readonly #cast: Actor[] = [];
  /** The revision of the last `logctl put`. */
  #putRevision = 0;

  private constructor(setting: Setting, addresses: Addresses) {
    this.#setting = setting;
    this.addresses = addresses;
  }

  /** Starts nothing yet. */
  static async open(setting: Setting): Promise<LocalHost> {
    const { folder, hasUsualPorts, sink } = setting;
    const at = async (usual: number) => `127.0.0.1:${await (hasUsualPorts ? choosePort(usual) : freePort())}`;
    const [endpoint, peer] = [`http://${await at(2379)}`, `http://${await at(2380)}`];
    const [http, url] = [await at(2381), `http://${await at(USUAL_CONSOLE_PORT)}`];
    await mkdir(join(folder, "logs"));
    const own = { dataDir: join(folder, "agent"), allow: [join(folder, "logs", "**")], http };
    await writeFile(
      join(folder, "agent.yaml"),
      stringify({ ip: IDENTITY, store: { endpoints: [endpoint] }, sink, ...own }),
    );
    return new LocalHost(setting, { endpoint, peer, http, url });
  }

  /** The log file of the writer with this name. */
  log(name: string): string {
    return this.#file(`logs/${name}.log`);
  }

  async startStore(): Promise<void> {
    const { endpoint, peer } = this.addresses;
    const args = ["--data-dir", this.#file("store"), "--listen-client-urls", endpoint];
    args.push("--advertise-client-urls", endpoint, "--listen-peer-urls", peer);
    args.push("--initial-advertise-peer-urls", peer, "--initial-cluster", `default=${peer}`);
    showCommand(["logstore", "--data-dir", shown(this.#file("store")), "--listen-client-urls", endpoint]);
    await this.#enter({
      ...this.#program("logstore"),
      args,
      log: this.#file("store.log"),
      readyText: "ready to serve client requests",
    });
  }

  async startConsole(): Promise<void> {
    const cue = consoleCue({ ...this.addresses, folder: this.#setting.folder });
    showCommand(["logctl", ...cue.args]);
    await this.#enter({ ...cue, ...this.#program("logctl") });
  }

  startAgent(): Promise<Actor> {
    const config = this.#file("agent.yaml");
    showCommand(["logagent", "run", "--config", shown(config)]);
    const args = ["run", "--config", config];
    return this.#enter({
      ...this.#program("logagent"),
      args,
      log: this.#file("agent.log"),
      readyUrl: `http://${this.addresses.http}/readyz`,
    });
  }

  startWriter(name: string, linesPerSecond: number): Promise<Actor> {
    const args = [this.log(name), name, String(linesPerSecond)];
    return this.#enter({
      script: "scripts/demo/tour/writer.ts",
      args,
      log: this.#file(`${name}-writer.log`),
    });
  }

  async put(list: List): Promise<void> {
    showLine(
      `logctl put ${CONFIG_KEY} '${JSON.stringify(list.map((entry) => ({ ...entry, path: shown(entry.path) })))}'`,
    );
    const answer = await this.#logctl(["put", "-w", "json", CONFIG_KEY, JSON.stringify(list)]);
    this.#putRevision = JSON.parse(answer).header.revision;
  }

  /** Unlike a put, this adds an entry to the history that the console shows. */
  async apply(list: List, message: string): Promise<void> {
    const file = this.#file("fleet.yaml");
    await writeFile(
      file,
      stringify({ revision: this.#putRevision, hosts: { [IDENTITY]: { collect: list } } }),
    );
    showCommand(["logctl", "apply", "-f", shown(file), "-m", message]);
    await this.#logctl(["apply", "-f", file, "-m", message]);
  }

  /** Stops in reverse order, so that the agent can still remove its status from the store. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const actor of this.#cast.splice(0).reverse()) await actor.end("SIGTERM");
  }

  async #logctl(args: readonly string[]): Promise<string> {
    const log = this.#file("logctl.log");
    const logctl = await this.#enter({
      ...this.#program("logctl"),
      args: ["--endpoints", this.addresses.endpoint, ...args],
      log,
    });
    const code = await logctl.ended;
    if (code !== 0) throw new Error(`logctl ${args[0]} has ended with exit code ${code}; see ${log}`);
    return logctl.stdout();
  }

  async #enter(cue: Cue): Promise<Actor> {
    const actor = await start(cue);
    this.#cast.push(actor);
    return actor;
  }

  #program(name: CommandName): Pick<Cue, "script" | "installed"> {
    return { script: `${SOURCES[name]}/bin.js`, installed: this.#setting.isInstalled ? name : undefined };
  }

  #file(name: string): string {
    return join(this.#setting.folder, name);
  }
}
