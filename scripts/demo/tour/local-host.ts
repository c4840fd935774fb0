import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { type CommandName, SOURCES } from "../../package/programs.ts";
import { freePort } from "../free-port.ts";
import { showCommand, showLine } from "../output.ts";
import { choosePort, consoleSpec, type DemoProcess, type SpawnSpec, startProcess } from "../process.ts";
import { displayPath } from "../work-folder.ts";

const IDENTITY = "127.0.0.1";
export const CONFIG_KEY = `/logagent/${IDENTITY}/collect_config`;
export const DEFAULT_CONSOLE_PORT = 2382;

export type List = readonly { readonly path: string; readonly topic: string }[];

interface LocalHostOptions {
  readonly folder: string;
  readonly isInstalled: boolean;
  /** Use the default ports if they are free. */
  readonly useDefaultPorts: boolean;
  /** The `sink:` section of the agent's config. */
  readonly sink: Readonly<Record<string, unknown>>;
}

/** `url` is the console's. `http` is the agent's, without a scheme. */
type Addresses = Readonly<Record<"endpoint" | "peer" | "http" | "url", string>>;

/** The processes of the tour. Prints the command line of each product process. None outlives this process. */
export class LocalHost implements AsyncDisposable {
  readonly addresses: Addresses;
  readonly #options: LocalHostOptions;
  readonly #children: DemoProcess[] = [];
  /** The revision of the last `logctl put`. */
  #putRevision = 0;

  private constructor(options: LocalHostOptions, addresses: Addresses) {
    this.#options = options;
    this.addresses = addresses;
  }

  /** Starts nothing yet. */
  static async open(options: LocalHostOptions): Promise<LocalHost> {
    const { folder, useDefaultPorts, sink } = options;
    const at = async (preferred: number) =>
      `127.0.0.1:${await (useDefaultPorts ? choosePort(preferred) : freePort())}`;
    const [endpoint, peer] = [`http://${await at(2379)}`, `http://${await at(2380)}`];
    const [http, url] = [await at(2381), `http://${await at(DEFAULT_CONSOLE_PORT)}`];
    await mkdir(join(folder, "logs"));
    const own = { dataDir: join(folder, "agent"), allow: [join(folder, "logs", "**")], http };
    await writeFile(
      join(folder, "agent.yaml"),
      stringify({ ip: IDENTITY, store: { endpoints: [endpoint] }, sink, ...own }),
    );
    return new LocalHost(options, { endpoint, peer, http, url });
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
    showCommand([
      "logstore",
      "--data-dir",
      displayPath(this.#file("store")),
      "--listen-client-urls",
      endpoint,
    ]);
    await this.#spawn({
      ...this.#program("logstore"),
      args,
      log: this.#file("store.log"),
      readyText: "ready to serve client requests",
    });
  }

  async startConsole(): Promise<void> {
    const spec = consoleSpec({ ...this.addresses, folder: this.#options.folder });
    showCommand(["logctl", ...spec.args]);
    await this.#spawn({ ...spec, ...this.#program("logctl") });
  }

  startAgent(): Promise<DemoProcess> {
    const config = this.#file("agent.yaml");
    showCommand(["logagent", "run", "--config", displayPath(config)]);
    const args = ["run", "--config", config];
    return this.#spawn({
      ...this.#program("logagent"),
      args,
      log: this.#file("agent.log"),
      readyUrl: `http://${this.addresses.http}/readyz`,
    });
  }

  startWriter(name: string, linesPerSecond: number): Promise<DemoProcess> {
    const args = [this.log(name), name, String(linesPerSecond)];
    return this.#spawn({
      script: "scripts/demo/tour/writer.ts",
      args,
      log: this.#file(`${name}-writer.log`),
    });
  }

  async put(list: List): Promise<void> {
    showLine(
      `logctl put ${CONFIG_KEY} '${JSON.stringify(list.map((entry) => ({ ...entry, path: displayPath(entry.path) })))}'`,
    );
    const output = await this.#logctl(["put", "-w", "json", CONFIG_KEY, JSON.stringify(list)]);
    this.#putRevision = JSON.parse(output).header.revision;
  }

  /** Unlike a put, this adds an entry to the history that the console shows. */
  async apply(list: List, message: string): Promise<void> {
    const file = this.#file("fleet.yaml");
    await writeFile(
      file,
      stringify({ revision: this.#putRevision, hosts: { [IDENTITY]: { collect: list } } }),
    );
    showCommand(["logctl", "apply", "-f", displayPath(file), "-m", message]);
    await this.#logctl(["apply", "-f", file, "-m", message]);
  }

  /** Stops in reverse order, so that the agent can still remove its status from the store. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children.splice(0).reverse()) await child.end("SIGTERM");
  }

  async #logctl(args: readonly string[]): Promise<string> {
    const log = this.#file("logctl.log");
    const logctl = await this.#spawn({
      ...this.#program("logctl"),
      args: ["--endpoints", this.addresses.endpoint, ...args],
      log,
    });
    const code = await logctl.ended;
    if (code !== 0) throw new Error(`logctl ${args[0]} exited with code ${code}; see ${log}`);
    return logctl.stdout();
  }

  async #spawn(spec: SpawnSpec): Promise<DemoProcess> {
    const child = await startProcess(spec);
    this.#children.push(child);
    return child;
  }

  #program(name: CommandName): Pick<SpawnSpec, "script" | "installed"> {
    return { script: `${SOURCES[name]}/bin.js`, installed: this.#options.isInstalled ? name : undefined };
  }

  #file(name: string): string {
    return join(this.#options.folder, name);
  }
}
