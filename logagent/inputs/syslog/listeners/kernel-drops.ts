import { readFile } from "node:fs/promises";
import { isIPv6, SocketAddress } from "node:net";
import type { HostPort } from "../../../../base/net/address.ts";
import { SOCKET_TABLES, socketsAt } from "./socket-table.ts";

/** The kernel's drop counter for the UDP socket at this address, or undefined if it is unavailable. */
export async function kernelDrops(address: HostPort): Promise<number | undefined> {
  const name = isIPv6(address.host) ? "udp6" : "udp";
  const table = await readFile(`${SOCKET_TABLES}/${name}`, "latin1").catch(() => "");
  const wanted = canonical(address.host);
  return socketsAt(table, address.port).find(({ host }) => host === wanted)?.drops;
}

function canonical(address: string): string {
  return isIPv6(address) ? new SocketAddress({ address, family: "ipv6" }).address : address;
}
