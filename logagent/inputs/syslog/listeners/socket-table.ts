import { SocketAddress } from "node:net";
import { endianness } from "node:os";

/** A row of /proc/net/tcp, tcp6, udp or udp6 (proc_net(5)). */
export interface SocketRow {
  /** The local address, in the canonical form of {@link SocketAddress}. */
  readonly host: string;
  /** Column `st`. */
  readonly state: string;
  readonly inode: number;
  /** UDP only. */
  readonly drops: number;
}

/** `/proc/net` is hidden under systemd's ProcSubset=pid. */
export const SOCKET_TABLES = "/proc/self/net";

/** Parses a table, and returns the sockets with this local port. */
export function socketsAt(table: string, port: number): readonly SocketRow[] {
  const hexPort = port.toString(16).toUpperCase().padStart(4, "0");
  return table.split("\n").flatMap((row) => {
    if (!row.includes(`:${hexPort} `)) return [];
    const [, local = "", , state = "", , , , , , inode, , , drops] = row.trim().split(/\s+/);
    const [host = "", localPort] = local.split(":");
    return localPort === hexPort
      ? { host: hostOf(host), state, inode: Number(inode), drops: Number(drops) }
      : [];
  });
}

/** The kernel prints 32-bit words in host byte order. */
function hostOf(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  if (bytes.length === 4) return bytes.join(".");
  const address = bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
  return new SocketAddress({ address, family: "ipv6" }).address;
}
