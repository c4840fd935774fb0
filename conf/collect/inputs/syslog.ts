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

/** A syslog input's listen address. The host is an IP address in canonical form. */
export interface SyslogAddress extends HostPort {
  readonly protocol: (typeof PROTOCOLS)[number];
}

/** Normalizes the address. One with variables is validated after interpolation. */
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

/** The `syslog` field of an entry. TLS certificates are set in the agent's config file, never in the store. */
export const syslogField = z.strictObject({
  listen: listenField.describe("tcp://HOST:PORT, udp://… or tls://…"),
  bufferBytes: z
    .int()
    .min(MIB)
    .max(1024 * 1024 * MIB)
    .default(256 * MIB)
    .describe("Disk for messages that have arrived and are not acknowledged yet."),
});

/** It has no `from`, because a port has no history to read. */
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

/** Parses a `listen` value that is already validated and interpolated. */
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

/** Binds all IPv4 addresses. */
const ANY_IPV4 = "0.0.0.0";
/** Binds all addresses, including IPv4. */
const ANY = "::";

interface Port {
  /** Entry names, keyed by address. */
  readonly owners: Map<string, string>;
  firstOnIpv4?: string;
}

/** Detects port conflicts within one list. TCP and TLS share a port space, and UDP has its own. */
export class TakenPorts {
  readonly #ports = new Map<string, Port>();

  /**
   * Claims the entry's port under `name`, or returns an error message if an earlier entry has it. Ignores other input
   * kinds, and addresses that are not interpolated yet.
   */
  take({ syslog }: { readonly syslog?: Syslog | undefined }, name: string): string | undefined {
    if (syslog === undefined || variablesIn(syslog.listen).length > 0) return undefined;
    const { protocol, host, port } = syslogAddress(syslog.listen);
    const place = `${protocol === "udp" ? "UDP" : "TCP"} port ${port}`;
    const taken: Port = this.#ports.get(place) ?? { owners: new Map() };
    const conflict = conflictWith(host, taken);
    if (conflict !== undefined) return `${place} is taken by ${conflict}, expected one entry on a port`;
    this.#ports.set(place, taken);
    taken.owners.set(host, name);
    if (isIpv4(host)) taken.firstOnIpv4 ??= name;
    return undefined;
  }
}

function conflictWith(host: string, { owners, firstOnIpv4 }: Port): string | undefined {
  if (host === ANY) return owners.values().next().value;
  const onIpv4 = host === ANY_IPV4 ? firstOnIpv4 : owners.get(ANY_IPV4);
  return owners.get(host) ?? owners.get(ANY) ?? (isIpv4(host) ? onIpv4 : undefined);
}

function isIpv4(host: string): boolean {
  return !host.includes(":");
}
