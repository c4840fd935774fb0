import { writeFileSync } from "node:fs";
import path from "node:path";
import { StoreClient } from "../../store/client/client.ts";
import { startEtcd } from "./etcd/etcd.ts";
import {
  type BinOptions,
  eventually,
  freePort,
  type RunningProcess,
  spawnBin,
  temporaryFolder,
} from "./process.ts";

/** A store under test: logstore or a real etcd. */
export interface HarnessStore extends AsyncDisposable {
  readonly endpoint: string;
  kill(): Promise<unknown>;
  restart(): Promise<void>;
}

/** Starts a single-member logstore process with its own folder and ports. */
export async function startLogstore(
  host = "127.0.0.1",
): Promise<HarnessStore & { stop(): Promise<unknown>; pid(): number }> {
  const endpoint = `http://${host}:${await freePort()}`;
  const args = ["--data-dir", path.join(temporaryFolder("store"), "data"), "--listen-client-urls", endpoint];
  args.push("--advertise-client-urls", endpoint, "--listen-peer-urls", "http://127.0.0.1:0");
  const start = () => spawnBin("logstore", args, { readyLine: "ready to serve client requests" });
  let running = await start();
  return {
    endpoint,
    pid: () => running.pid,
    stop: () => running.stop(),
    kill: () => running.kill(),
    restart: async () => {
      await running.kill();
      running = await start();
    },
    [Symbol.asyncDispose]: async () => {
      await running.stop();
    },
  };
}

export const STORES = { logstore: startLogstore, etcd: startEtcd } as const;

/** An agent process in its own folder. It may ship the files in `logs`. */
export interface HarnessAgent extends AsyncDisposable {
  readonly logs: string;
  readonly http: string;
  readonly configFile: string;
  readonly running: () => RunningProcess;
  kill(): Promise<unknown>;
  restart(): Promise<void>;
  tasks(): Promise<string>;
}

export const AGENT_IP = "harness";
export const CONFIG_KEY = `/logagent/${AGENT_IP}/collect_config`;

/** Starts an agent on `endpoint` with the given `sink:` section, and waits until it is ready. */
export async function startAgent(
  options: BinOptions & {
    readonly endpoint: string;
    readonly sink: Readonly<Record<string, unknown>>;
    readonly more?: Readonly<Record<string, unknown>>;
  },
): Promise<HarnessAgent> {
  const folder = temporaryFolder("agent");
  const logs = temporaryFolder("logs");
  const http = `127.0.0.1:${await freePort()}`;
  const configFile = path.join(folder, "agent.yaml");
  const config = {
    ip: AGENT_IP,
    store: { endpoints: [options.endpoint] },
    sink: options.sink,
    dataDir: path.join(folder, "data"),
    allow: [`${logs}/**`],
    http,
    ...options.more,
  };
  writeFileSync(configFile, JSON.stringify(config));
  const { fromSource = false } = options;
  const start = () =>
    spawnBin("logagent", ["run", "--config", configFile], { readyLine: "agent is ready", fromSource });
  let running = await start();
  return {
    logs,
    http,
    configFile,
    running: () => running,
    kill: () => running.kill(),
    restart: async () => {
      await running.kill();
      running = await start();
    },
    tasks: async () => (await fetch(`http://${http}/tasks`)).text(),
    [Symbol.asyncDispose]: async () => {
      await running.stop();
    },
  };
}

export function openClient(endpoint: string): StoreClient {
  return StoreClient.create({ endpoints: [endpoint] });
}

/** Puts a collect config and waits until the agent has a task for each entry. */
export async function putConfig(
  client: StoreClient,
  agent: HarnessAgent,
  entries: readonly Readonly<Record<string, unknown>>[],
): Promise<void> {
  await client.put(CONFIG_KEY, JSON.stringify(entries), { signal: AbortSignal.timeout(20_000) });
  await eventually(async () => {
    const tasks = await agent.tasks();
    for (const { path: wanted } of entries) {
      if (!tasks.includes(JSON.stringify(wanted))) throw new Error(`no task for ${wanted} in ${tasks}`);
    }
  });
}
