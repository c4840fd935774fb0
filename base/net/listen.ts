import { once } from "node:events";
import { lstat, unlink } from "node:fs/promises";
import { connect, type Server } from "node:net";
import { errorCode, errorMessage } from "../errors.ts";
import type { SocketAddress } from "./address.ts";

/** A whole fleet reconnects at once after a restart. The kernel caps this at net.core.somaxconn. */
const BACKLOG_MAX = 65_535;

/**
 * Starts listening and resolves with the port (0 for a Unix socket). Replaces a stale socket file, but never a live
 * socket or any other file. Rejects with Node's error (EADDRINUSE, EACCES, …).
 */
export async function listenOn(server: Server, address: SocketAddress): Promise<number> {
  const place = "path" in address ? { path: address.path } : { host: address.host, port: address.port };
  if (place.path !== undefined && (await isDeadSocket(place.path))) await unlink(place.path);
  await once(server.listen({ ...place, backlog: BACKLOG_MAX }), "listening");
  const bound = server.address();
  return typeof bound === "object" && bound !== null ? bound.port : 0;
}

/** Explains an error from {@link listenOn}, as part of a message. */
export function whyNotListening(error: unknown, address: SocketAddress): string {
  const reason = errorMessage(error);
  const known = Object.entries("path" in address ? PATH_PROBLEMS : PORT_PROBLEMS);
  return known.find(([code]) => reason.includes(code))?.[1] ?? reason;
}

const PORT_PROBLEMS = {
  EADDRINUSE: "the port is in use by another process",
  EACCES: "permission denied for this port",
  EADDRNOTAVAIL: "the address is not assigned to this machine",
};
const PATH_PROBLEMS = {
  EADDRINUSE: "the socket is in use by another process, or the path exists and is not a socket",
  // libuv also reports a missing folder as EACCES.
  EACCES: "its directory does not exist or is not writable",
};

async function isDeadSocket(path: string): Promise<boolean> {
  const stats = await lstat(path).catch(() => undefined);
  if (stats?.isSocket() !== true) return false;
  const probe = connect({ path });
  try {
    await once(probe, "connect");
    return false;
  } catch (error) {
    return errorCode(error) === "ECONNREFUSED";
  } finally {
    probe.destroy();
  }
}
