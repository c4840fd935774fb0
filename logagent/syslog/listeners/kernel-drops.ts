import { readFile } from "node:fs/promises";
import { isIPv6, SocketAddress } from "node:net";
import { endianness } from "node:os";
import type { HostPort } from "../../../base/host-port.ts";

/** The datagrams that Linux has dropped for the socket at this address. Undefined: the system does not say. */
export async function kernelDrops(address: HostPort): Promise<number | undefined> {
  // `/proc/net` is hidden under systemd's ProcSubset=pid.
  const table = await readFile(`/proc/self/net/udp${isIPv6(address.host) ? "6" : ""}`, "latin1").catch(
    () => "",
  );
  const port = address.port.toString(16).toUpperCase().padStart(4, "0");
  const wanted = canonical(address.host);
  for (const row of table.split("\n")) {
    if (!row.includes(`:${port} `)) continue;
    const columns = row.trim().split(/\s+/);
    const [host = "", localPort] = columns[1]?.split(":") ?? [];
    if (localPort === port && canonical(hostOf(host)) === wanted) return Number(columns.at(-1));
  }
  return undefined;
}

/** The kernel prints words of 32 bits in the machine's byte order. */
function hostOf(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  return bytes.length === 4 ? bytes.join(".") : bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
}

function canonical(address: string): string {
  return isIPv6(address) ? new SocketAddress({ address, family: "ipv6" }).address : address;
}
