import { hash } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { endianness } from "node:os";
import { unlessSystemError } from "../../../base/errors.ts";
import { type HostPort, splitHostPort } from "../../../base/net/address.ts";
import { lookupHost } from "../../../base/net/lookup.ts";
import { interfaces } from "../../../base/net/network-interfaces.ts";
import { parseEndpoint } from "../../../store/client/endpoint.ts";
import { isSharedAddress, type Machine } from "./machine.ts";

const SYS_CLASS_NET = "/sys/class/net";
/** Container engines, hypervisors and Kubernetes give these interfaces the same address on every host. */
const HOST_ONLY = /^(?:docker|br-[0-9a-f]{12}|virbr|lxcbr|lxdbr|podman|cni|vboxnet|vmnet|kube-|nodelocaldns)/;
/** connect(2) needs a port, although nothing is sent. */
const ANY_PORT = 9;

export const linuxMachine: Machine = {
  fingerprint: () => ({
    machineId: hashOfFile("/etc/machine-id"),
    hardwareId: hashOfFile("/sys/class/dmi/id/product_uuid"),
    cards: macHashes(),
  }),
  addresses: () => interfaces().map(({ address }) => address),
  routeTo: (endpoint) => {
    const { address, socket } = parseEndpoint(endpoint);
    // A store on a Unix socket is local, like one on loopback.
    return socket === undefined ? sourceFor(splitHostPort(address)) : Promise.resolve("127.0.0.1");
  },
  mainAddress,
};

/** Connecting a UDP socket looks up the route without sending a packet. */
async function sourceFor({ host, port }: HostPort): Promise<string> {
  const [address = host] = await lookupHost(host, { signal: new AbortController().signal });
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
  try {
    socket.connect(port, address);
    await once(socket, "connect");
    return socket.address().address;
  } finally {
    socket.close();
  }
}

async function mainAddress(): Promise<string | undefined> {
  const host = defaultGateway();
  const routed = host === undefined ? [] : await sourceFor({ host, port: ANY_PORT }).catch(() => []);
  const others = interfaces()
    .filter(({ name, internal }) => !internal && !HOST_ONLY.test(name))
    .sort((a, b) => Number(a.family === "IPv6") - Number(b.family === "IPv6"));
  return [routed, others.map(({ address }) => address)].flat().find((address) => !isSharedAddress(address));
}

/** The columns of /proc/net/route are interface, destination and gateway, in hex and in host byte order. */
function defaultGateway(): string | undefined {
  const hex = /^\S+\t0{8}\t(?!0{8})([0-9A-F]{8})\t/m.exec(textIn("/proc/net/route"))?.[1];
  if (hex === undefined) return undefined;
  const bytes = Buffer.from(hex, "hex");
  return (endianness() === "LE" ? bytes.reverse() : bytes).join(".");
}

function macHashes(): readonly string[] {
  const cards = (unlessSystemError(() => readdirSync(SYS_CLASS_NET)) ?? [])
    .map((name) => `${SYS_CLASS_NET}/${name}`)
    .filter((card) => existsSync(`${card}/device`));
  // Type 0 (NET_ADDR_PERM) means that `address` is permanent. Bonding overwrites it, and exposes it as perm_hwaddr.
  const permanent = (card: string) =>
    textIn(`${card}/addr_assign_type`) === "0" ? "address" : "bonding_slave/perm_hwaddr";
  return cards.flatMap((card) => hashOfFile(`${card}/${permanent(card)}`) ?? []).sort();
}

/** Hashed, because machine-id(5) says not to expose the id. Lowercased, because kernels differ in the UUID's case. */
function hashOfFile(path: string): string | undefined {
  const text = textIn(path).toLowerCase();
  return /^[0:-]*$|^uninitialized$/.test(text) ? undefined : hash("sha256", `logagent ${text}`).slice(0, 16);
}

function textIn(path: string): string {
  return unlessSystemError(() => readFileSync(path, "latin1").trim()) ?? "";
}
