import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";

const HOST = "127.0.0.1";
/** A local cluster prefers these, and doesn't reserve them. */
const ETCD_PORT = /(?:2379|2380)$/;

/**
 * Returns a free TCP port on 127.0.0.1 that is not in `taken`. It is below the ephemeral range, where an outgoing
 * connection could take the port of a restarting server, or a reconnecting client could connect to itself. The port
 * stays reserved against other callers, in any process, until this process exits.
 */
export async function freePort(taken: ReadonlySet<number> = new Set()): Promise<number> {
  const first = 10_000;
  const last = Math.max(first + 5000, firstOutgoingPort() - 1);
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const port = first + Math.floor(Math.random() * (last - first));
    if (ETCD_PORT.test(String(port))) continue;
    if (!taken.has(port) && (await reserve(port)) && (await isFree(port))) return port;
  }
  throw new Error(`Cannot find a free port between ${first} and ${last} after 100 attempts`);
}

/** Whether this TCP port can be bound on 127.0.0.1. */
export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen({ port, host: HOST, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/** The server binds its port later and may restart, so the UDP port with the same number serves as a lock. */
function reserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const lock = createSocket("udp4").unref();
    lock.once("error", () => lock.close(() => resolve(false)));
    lock.bind({ port, address: HOST, exclusive: true }, () => resolve(true));
  });
}

function firstOutgoingPort(): number {
  try {
    return Number(readFileSync("/proc/sys/net/ipv4/ip_local_port_range", "utf8").split(/\s/)[0]);
  } catch {
    // Not Linux. Assume IANA's ephemeral range.
    return 49_152;
  }
}
