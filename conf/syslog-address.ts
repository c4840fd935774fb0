import { z } from "zod";
import { invariant } from "../base/invariant.ts";
import { type HostPort, hostPortText, withoutBrackets } from "../base/net/address.ts";
import { variablesIn } from "./collect/variables.ts";

const PROTOCOLS = ["tcp", "udp", "tls"] as const;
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
