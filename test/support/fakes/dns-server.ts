// A DNS server for tests, on a free loopback UDP port. It serves only SRV records (RFC 1035, RFC 2782).
// SRV targets are resolved by the system resolver, so use IP addresses or `localhost` as hosts.

import { createSocket } from "node:dgram";
import { once } from "node:events";

export interface SrvRecord {
  readonly host: string;
  readonly port: number;
  readonly priority?: number;
  readonly weight?: number;
}

export interface DnsServer extends AsyncDisposable {
  /** `127.0.0.1:PORT`, for `dns.setServers`. */
  readonly address: string;
  /** Makes a Node process send its SRV queries only to this server. */
  readonly env: { readonly NODE_OPTIONS: string };
  /** Keyed by lower-case name. A test may change them at any time. */
  readonly records: Map<string, readonly SrvRecord[]>;
  /** The queried names, in order. */
  readonly queried: readonly string[];
  close(): Promise<void>;
}

const HEADER_BYTES = 12;
const TYPE_SRV = 33;
const CLASS_INTERNET = 1;
/** QR, AA, RD and RA. */
const FLAGS_RESPONSE = 0x8580;
const RCODE_NXDOMAIN = 3;
const POINTER_TO_QUESTION = 0xc000 | HEADER_BYTES;

export async function startDnsServer(known: Record<string, readonly SrvRecord[]> = {}): Promise<DnsServer> {
  const records = new Map(Object.entries(known));
  const queried: string[] = [];
  const socket = createSocket("udp4");
  socket.on("message", (query, from) => {
    const { name, type, end } = readQuestion(query);
    queried.push(name);
    const found = records.get(name);
    const answers = type === TYPE_SRV ? (found ?? []).map(encodeRecord) : [];
    const flags = FLAGS_RESPONSE | (found === undefined ? RCODE_NXDOMAIN : 0);
    const header = words(query.readUInt16BE(0), flags, 1, answers.length, 0, 0);
    socket.send(
      Buffer.concat([header, query.subarray(HEADER_BYTES, end), ...answers]),
      from.port,
      from.address,
    );
  });
  await once(socket.bind(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${socket.address().port}`;
  const setUp = `process.getBuiltinModule("node:dns").setServers(["${address}"])`;
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(setUp)}` };
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => (closed ??= socket[Symbol.asyncDispose]());
  return { address, env, records, queried, close, [Symbol.asyncDispose]: close };
}

function readQuestion(query: Buffer): { name: string; type: number; end: number } {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (let length = query.readUInt8(at); length > 0; length = query.readUInt8(at)) {
    labels.push(query.toString("latin1", at + 1, at + 1 + length));
    at += 1 + length;
  }
  return { name: labels.join(".").toLowerCase(), type: query.readUInt16BE(at + 1), end: at + 5 };
}

function encodeRecord({ host, port, priority = 0, weight = 0 }: SrvRecord): Buffer {
  const labels = [...host.split(".").filter((label) => label !== ""), ""];
  const target = labels.map((label) => Buffer.from([label.length, ...Buffer.from(label)]));
  const data = Buffer.concat([words(priority, weight, port), ...target]);
  const noTimeToLive = [0, 0];
  return Buffer.concat([
    words(POINTER_TO_QUESTION, TYPE_SRV, CLASS_INTERNET, ...noTimeToLive, data.length),
    data,
  ]);
}

/** Encodes big-endian 16-bit integers. */
function words(...values: number[]): Buffer {
  return Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]));
}
