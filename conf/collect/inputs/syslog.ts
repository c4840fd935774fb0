import { z } from "zod";
import { invariant } from "../../../base/invariant.ts";
import { type HostPort, hostPortText, withoutBrackets } from "../../../base/net/address.ts";
import { shownValue } from "../../schema/field-issues.ts";
import { checkMessageFields, commonFields, recordFields, withFormat } from "../common-fields.ts";
import { interpolate, type Variables, variablesIn } from "../variables.ts";
import type { EntryFields } from "./file.ts";
import type { ConflictCheck, MessageSchema } from "./input-schema.ts";

const PROTOCOLS = ["tcp", "udp", "tls"] as const;
const MIB = 1024 * 1024;
const PORT_MAX = 65_535;
const LISTEN_CHARACTERS_MAX = 256;
const LISTEN = /^([a-z]+):\/\/(\[[^\]]*\]|[^:]*):(\d+)$/i;
/** A protocol, host and port, each optional. */
const LOOSE_ADDRESS = /^(?:([a-z]+):\/*)?(.*?)(?:(?:^|:)(\d+))?\/?$/i;
/** TLS options, which other shippers put next to the address. */
const CERTIFICATE_FIELD = /^(?:tls|ssl|cert|key|ca)/i;

/** A syslog input's listen address. The host is an IP address in canonical form. */
export interface SyslogAddress extends HostPort {
  readonly protocol: (typeof PROTOCOLS)[number];
}

/** Normalizes the address. One with variables is validated after interpolation. */
const listenField = z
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
const syslogField = z.strictObject({
  listen: listenField.describe(
    "Address to listen on: `tcp://`, `udp://` or `tls://`, followed by an IP address and a port, such as `udp://0.0.0.0:5514`. It may contain variables. `tls://` requires `syslog.tls` in the agent config. `[::]` listens on both IPv6 and IPv4. Only one entry on a host can use each port. Over TCP, messages are framed by an octet count, or end in LF, CRLF or NUL (RFC 6587).",
  ),
  bufferBytes: z
    .int()
    .min(MIB)
    .max(1024 * 1024 * MIB)
    .default(256 * MIB)
    .describe(
      "Size of the disk buffer for messages that have been received but not yet acknowledged, in bytes. When it is full, TCP senders block and UDP datagrams are dropped.",
    ),
});

/** A syslog entry has no `from`, because a port has no history to read. */
export const syslogEntrySchema = z
  .strictObject({ ...commonFields, ...recordFields })
  .omit({ from: true })
  .extend({
    syslog: syslogField.describe(
      "Receives syslog messages (RFC 5424 and RFC 3164) on a network port instead of reading files.",
    ),
  })
  .refine(({ sinks = [] }) => sinks.length <= 1, {
    path: ["sinks"],
    error: "one sink, because a port has one buffer: use a second port for a second sink",
  })
  .superRefine(checkMessageFields)
  .overwrite(withFormat);

export type SyslogEntry = EntryFields & Source;

interface Source {
  readonly syslog: z.output<typeof syslogField>;
}

export const SYSLOG_SCHEMA: MessageSchema<Source> = {
  entry: syslogEntrySchema,
  source: z.object({ syslog: syslogField }),
  noun: "syslog",
  path: ({ syslog }) => syslogPath(syslog.listen),
  interpolate: interpolateAddress,
  conflicts: () => new TakenPorts(),
  hints: {
    example: '"syslog": {"listen": "udp://0.0.0.0:5514"}',
    shorthand: { name: "listen", valueFor: (written) => listensFor(written)[0] },
    schemes: PROTOCOLS,
    unknownSetting: (name) =>
      CERTIFICATE_FIELD.test(name)
        ? 'set certificates under syslog.tls in the agent config, and use tls:// in "listen"'
        : undefined,
    meantValue(name, written) {
      const listens = name === "listen" ? listensFor(written) : [];
      return listens.map((listen) => JSON.stringify(listen)).join(" or ") || undefined;
    },
  },
};

/** `syslog:tcp://0.0.0.0:5514` */
export function syslogPath(listen: string): string {
  return `syslog:${listen}`;
}

/** Parses a `listen` value that is already validated and interpolated. */
export function syslogAddress(listen: string): SyslogAddress {
  const address = readAddress(listen);
  invariant(address !== undefined, `${listen} is not a listen address`);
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

function interpolateAddress({ syslog }: Source, variables: Variables): Source | { readonly refusal: string } {
  const listen = withBrackets(interpolate(syslog.listen, variables));
  if (variablesIn(listen).length === 0) return { syslog: { ...syslog, listen } };
  // The schema would accept this, taking it for a value that is not interpolated yet.
  return {
    refusal: `after variable expansion, field "syslog.listen" is ${shownValue(listen)}, expected an address`,
  };
}

/** Adds or removes brackets as needed: `${ip}` is IPv4 on some hosts and IPv6 on others. */
function withBrackets(listen: string): string {
  return listen.replace(/\/\/([\da-f.]*:[\da-f.:]*)(:\d+)$/i, "//[$1]$2").replace(/\[([\d.]+)\]/, "$1");
}

/** The valid addresses that `514`, `:514`, `udp://*:514`, `tcp://::1:514` or `tls://0.0.0.0` could mean. */
function listensFor(value: unknown): readonly string[] {
  if (typeof value !== "string" && typeof value !== "number") return [];
  const text = String(value)
    .trim()
    .replace(/^localhost:/i, "127.0.0.1:");
  const [, scheme, written = "", port = scheme === "tls" ? "6514" : "514"] = LOOSE_ADDRESS.exec(text) ?? [];
  const isBareIpv6 = written.includes(":") && !written.startsWith("[");
  const host = written === "" || written === "*" ? "0.0.0.0" : isBareIpv6 ? `[${written}]` : written;
  const protocols = scheme === undefined ? ["udp", "tcp"] : [scheme];
  return protocols.flatMap((protocol) => listenField.safeParse(`${protocol}://${host}:${port}`).data ?? []);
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
class TakenPorts implements ConflictCheck<Source> {
  readonly #ports = new Map<string, Port>();

  /** Ignores addresses that are not interpolated yet. */
  claim({ syslog }: Source, name: string): string | undefined {
    if (variablesIn(syslog.listen).length > 0) return undefined;
    const { protocol, host, port } = syslogAddress(syslog.listen);
    const place = `${protocol === "udp" ? "UDP" : "TCP"} port ${port}`;
    const taken: Port = this.#ports.get(place) ?? { owners: new Map() };
    const conflict = conflictWith(host, taken);
    if (conflict !== undefined) return `${place} is already used by ${conflict}, expected one entry per port`;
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
