import { join } from "node:path";

/** Addresses in each of the fleet's networks. */
const NETWORK_HOSTS = 250;
/** A task whose topic takes nothing is given up after this time, and not after the usual ten seconds. */
const DRAIN_MS = 2_000;

/** A server of the fleet. All that it has lies in one folder. */
export interface Host {
  /** Its identity. Nothing is ever sent to this address. */
  readonly ip: string;
  /** Where its programs write. */
  readonly logs: string;
  /** The folder of its agent's file sink. */
  readonly delivered: string;
  readonly dataDir: string;
}

export function hostsOf(folder: string, count: number): readonly Host[] {
  return Array.from({ length: count }, (_, i) =>
    hostAt(folder, `10.0.${Math.floor(i / NETWORK_HOSTS)}.${(i % NETWORK_HOSTS) + 1}`),
  );
}

/** The path of an entry that names this file on each host. */
export function logOnEachHost(folder: string, name: string): string {
  return join(hostAt(folder, `\${ip}`).logs, name);
}

/** What the file of its agent would say. */
export function agentConfigOf({ ip, logs, delivered, dataDir }: Host, endpoint: string) {
  return {
    ip,
    store: { endpoints: [endpoint] },
    sink: { type: "file", path: delivered },
    dataDir,
    allow: [join(logs, "**")],
    http: "off",
    shutdown: { drainMs: DRAIN_MS },
  };
}

function hostAt(folder: string, ip: string): Host {
  const home = join(folder, "hosts", ip);
  return { ip, logs: join(home, "log"), delivered: join(home, "out"), dataDir: join(home, "agent") };
}
