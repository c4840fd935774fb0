import { z } from "zod";
import { invariant } from "../../../base/invariant.ts";
import { type HostPort, hostPortText, withoutBrackets } from "../../../base/net/address.ts";
import { checkRecordFields, commonFields, recordFields, withFormat } from "../common-fields.ts";
import { variablesIn } from "../variables.ts";

const PROTOCOLS = ["tcp", "udp", "tls"] as const;
const MIB = 1024 * 1024;
const PORT_MAX = 65_535;
const LISTEN_CHARACTERS_MAX = 256;
const LISTEN = /^([a-z]+):\/\/(\[[^\]]*\]|[^:]*):(\d+)$/i;

/** Where a syslog source listens. The host is an IP address, in its shortest spelling. */
export interface SyslogAddress extends HostPort {
  readonly protocol: (typeof PROTOCOLS)[number];
}

/** One address has one spelling afterwards. One with variables is judged when they have their values. */
export const listenField = z
  .string()
  .max(LISTEN_CHARACTERS_MAX)
  .overwrite((text) => {
    const address = readAddress(text);
    return address === undefined ? text : `${address.protocol}://${hostPortText(address)}`;
  })
  .refine(
    (text) => variablesIn(text).length > 0 || readAddress(text) !== undefined,
    'tcp://, udp:// or tls:// with an IP address and a port, such as "udp://0.0.0.0:5514"',
  );

/** Where an entry takes syslog messages. Certificates stand in the agent's own file, never in the store. */
export const syslogField = z.strictObject({
  listen: listenField.describe("tcp://HOST:PORT, udp://… or tls://…"),
  bufferBytes: z
    .int()
    .min(MIB)
    .max(1024 * 1024 * MIB)
    .default(256 * MIB)
    .describe("Disk for messages that have arrived and are not acknowledged yet."),
});

/** A port has no past to begin in. */
export const syslogEntrySchema = z
  .strictObject({ ...commonFields, ...recordFields })
  .omit({ from: true })
  .extend({ syslog: syslogField.describe("In place of path: syslog messages that arrive at a port.") })
  .superRefine(checkRecordFields)
  .overwrite(withFormat);

export type Syslog = z.output<typeof syslogField>;

/** `syslog:tcp://0.0.0.0:5514` */
export function syslogPath({ listen }: Pick<Syslog, "listen">): string {
  return `syslog:${listen}`;
}

/** The parts of the `listen` of an entry that runs: it is checked, and its variables have their values. */
export function syslogAddress(listen: string): SyslogAddress {
  const address = readAddress(listen);
  invariant(address !== undefined, `${listen} is no address to listen on`);
  return address;
}

function readAddress(text: string): SyslogAddress | undefined {
  const [, scheme = "", written = "", digits] = LISTEN.exec(text) ?? [];
  const protocol = PROTOCOLS.find((one) => one === scheme.toLowerCase());
  const host = ipAddress(written);
  const port = Number(digits);
  if (protocol === undefined || host === undefined || port < 1 || port > PORT_MAX) return undefined;
  return { protocol, host, port };
}

function ipAddress(host: string): string | undefined {
  if (host.toLowerCase() === "localhost") return "127.0.0.1";
  if (!host.startsWith("[")) return z.regexes.ipv4.test(host) ? host : undefined;
  const url = URL.parse(`http://${host}`);
  return url === null ? undefined : withoutBrackets(url.hostname);
}

/** It takes the port on all IPv4 addresses. */
const ANY_IPV4 = "0.0.0.0";
/** It takes the port on all addresses, those of IPv4 too. */
const ANY = "::";

interface Port {
  /** Names of entries, by their addresses. */
  readonly owners: Map<string, string>;
  firstOnIpv4?: string;
}

/** The ports that the entries of one list listen on. TCP and TLS share their ports, and UDP has its own. */
export class TakenPorts {
  readonly #ports = new Map<string, Port>();

  /**
   * Returns a clause if an earlier entry has the port. `name` is what later ones call this one. An entry with another source takes
   * nothing, and neither does one whose variables have no values yet.
   */
  take({ syslog }: { readonly syslog?: Syslog | undefined }, name: string): string | undefined {
    if (syslog === undefined || variablesIn(syslog.listen).length > 0) return undefined;
    const { protocol, host, port } = syslogAddress(syslog.listen);
    const place = `${protocol === "udp" ? "UDP" : "TCP"} port ${port}`;
    const taken: Port = this.#ports.get(place) ?? { owners: new Map() };
    const rival = rivalOf(host, taken);
    if (rival !== undefined) return `${place} is taken by ${rival}, expected one entry on a port`;
    this.#ports.set(place, taken);
    taken.owners.set(host, name);
    if (isIpv4(host)) taken.firstOnIpv4 ??= name;
    return undefined;
  }
}

function rivalOf(host: string, { owners, firstOnIpv4 }: Port): string | undefined {
  if (host === ANY) return owners.values().next().value;
  const onIpv4 = host === ANY_IPV4 ? firstOnIpv4 : owners.get(ANY_IPV4);
  return owners.get(host) ?? owners.get(ANY) ?? (isIpv4(host) ? onIpv4 : undefined);
}

function isIpv4(host: string): boolean {
  return !host.includes(":");
}
