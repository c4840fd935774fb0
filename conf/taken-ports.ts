import type { Entry } from "./collect/entry.ts";
import { variablesIn } from "./collect/variables.ts";
import { syslogAddress } from "./syslog-address.ts";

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
  take({ syslog }: Pick<Entry, "syslog">, name: string): string | undefined {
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
