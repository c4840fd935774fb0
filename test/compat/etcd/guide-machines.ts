import { rmSync } from "node:fs";
import path from "node:path";
import { etcdctl } from "../../support/etcd/etcd.ts";
import {
  eventually,
  type RunningProcess,
  type RunResult,
  spawnBin,
  temporaryFolder,
} from "../../support/process.ts";

/** The ports are the guide's. Its addresses are mapped to a random loopback /24 for each run. */
const PEER_PORT = 2380;
const CLIENT_PORT = 2379;
const NETWORK = `127.${randomByte()}.${randomByte()}`;

/** Stands in for the guide's 10.0.1.10, 10.0.1.11 and so on. */
export function machineAddress(index: number): string {
  return `${NETWORK}.${10 + index}`;
}

/** A machine from etcd's guides, on which `logstore` is started with the guide's commands. */
export class GuideMachine {
  readonly name: string;
  readonly address: string;
  readonly #folder: string;
  #process: RunningProcess | undefined;

  constructor(name: string, index: number) {
    this.name = name;
    this.address = machineAddress(index);
    this.#folder = temporaryFolder(`guide-${name}`);
  }

  get peerUrl(): string {
    return `http://${this.address}:${PEER_PORT}`;
  }

  get clientUrl(): string {
    return `http://${this.address}:${CLIENT_PORT}`;
  }

  /** The default data folder. */
  get dataFolder(): string {
    return path.join(this.#folder, `${this.name}.etcd`);
  }

  /** Starts the member in its own working directory, and resolves when it serves clients. */
  async start(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<void> {
    this.#process = await spawnBin("logstore", args, {
      cwd: this.#folder,
      env,
      readyLine: "ready to serve client requests",
    });
  }

  /** Starts the member without waiting until it is ready. */
  async spawn(args: readonly string[]): Promise<void> {
    this.#process = await spawnBin("logstore", args, { cwd: this.#folder });
  }

  /** Starts a member that must exit with code 1, and resolves with its output. */
  async startExpectingFailure(args: readonly string[]): Promise<string> {
    const member = await spawnBin("logstore", args, { cwd: this.#folder });
    this.#process = member;
    const { code } = await member.exited;
    if (code !== 1) throw new Error(`${this.name} ended with exit code ${code}, not 1: ${member.output()}`);
    return member.output();
  }

  /** SIGKILL. */
  async crash(): Promise<void> {
    await this.#process?.kill();
  }

  async stop(): Promise<void> {
    await this.#process?.stop();
  }

  /** Resolves when the process has exited. */
  async ended(): Promise<void> {
    await this.#process?.exited;
  }

  output(): string {
    return this.#process?.output() ?? "";
  }

  /** Deletes the data folder. */
  loseDisk(): void {
    rmSync(this.dataFolder, { recursive: true });
  }
}

/** Runs etcdctl, and throws if it fails. */
export async function ctl(machines: readonly GuideMachine[], ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await tryCtl(machines, ...args);
  if (code !== 0) throw new Error(`etcdctl ${args.join(" ")} failed: ${stdout}${stderr}`);
  return stdout;
}

export function tryCtl(machines: readonly GuideMachine[], ...args: string[]): Promise<RunResult> {
  return etcdctl(args, { endpoint: machines.map(({ clientUrl }) => clientUrl).join(",") });
}

/** Retries `etcdctl member …`, which fails until the members have been connected for five seconds. */
export function changeMembers(machines: readonly GuideMachine[], ...args: string[]): Promise<string> {
  return eventually(() => ctl(machines, "member", ...args), { timeoutMs: 30_000, intervalMs: 250 });
}

/** Waits until all of these machines are healthy members. */
export async function healthy(machines: readonly GuideMachine[]): Promise<void> {
  await eventually(() => ctl(machines, "endpoint", "health"), { timeoutMs: 20_000, intervalMs: 100 });
}

export interface ListedMember {
  readonly id: string;
  readonly started: boolean;
  readonly name: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
  readonly isLearner: boolean;
}

/** Parses `etcdctl member list`, keyed by name. */
export async function memberList(machines: readonly GuideMachine[]): Promise<Map<string, ListedMember>> {
  const lines = (await ctl(machines, "member", "list")).trim().split("\n");
  return new Map(
    lines.map((line) => {
      const [id = "", state, name = "", peerUrl = "", clientUrl = "", learner] = line.split(", ");
      return [
        name,
        { id, started: state === "started", name, peerUrl, clientUrl, isLearner: learner === "true" },
      ];
    }),
  );
}

/** The ETCD_* variables that `etcdctl member add` prints. */
export function printedVariables(output: string): Record<string, string> {
  return Object.fromEntries(
    [...output.matchAll(/^(ETCD_\w+)="(.*)"$/gm)].map(([, name, value]) => [name, value]),
  );
}

function randomByte(): number {
  // biome-ignore lint/plugin: not a seed. Concurrent runs need different loopback addresses.
  return 1 + Math.floor(Math.random() * 254);
}
