import type { SyslogAddress } from "../../../../conf/collect/inputs/syslog.ts";
import { type Finding, failed, ok, orOk, warning } from "../../../diagnostics/checks/finding.ts";
import { changeUnit, editConfig } from "../../../diagnostics/checks/fixes.ts";
import { command } from "../../../diagnostics/checks/format.ts";
import type { Target } from "../../../diagnostics/checks/target.ts";

export interface Listener {
  readonly host: string;
  readonly inode: number;
}

export interface SyslogFacts {
  readonly path: string;
  readonly address: SyslogAddress;
  readonly isOwnAddress: boolean;
  /** Lower ports need CAP_NET_BIND_SERVICE. */
  readonly unprivilegedFrom: number;
  readonly listeners: readonly Listener[];
}

/** `hasCertificate` means that the config sets `syslog.tls.cert` and `syslog.tls.key`. */
export function checkSyslog(
  facts: SyslogFacts,
  { target, hasCertificate }: { target: Target; hasCertificate: boolean },
): readonly Finding[] {
  const { path, address, isOwnAddress, unprivilegedFrom } = facts;
  const { protocol, host, port } = address;
  const conflicting = facts.listeners.filter((listener) => overlaps(listener.host, host));
  if (conflicting.some(({ inode }) => target.running?.sockets.includes(inode)))
    return [ok(`${path}: the agent listens`)];
  const problems: Finding[] = [];
  if (!isOwnAddress)
    problems.push(
      failed(`${path}: this machine has no address ${host}`, {
        advice: "Name one of these in the entry, or 0.0.0.0.",
        commands: ["ip -brief address"],
      }),
    );
  if (conflicting.length > 0) {
    const commands = [command("ss", protocol === "udp" ? "-lunp" : "-ltnp", `sport = :${port}`)];
    problems.push(
      failed(`${path}: another program has the port`, {
        advice: "Stop it, or name another port. This shows which it is.",
        commands,
      }),
    );
  }
  if (port < unprivilegedFrom && !target.account.capabilities.includes("net_bind_service")) {
    const settings = ["CapabilityBoundingSet", "AmbientCapabilities"].map(
      (name) => `${name}=CAP_NET_BIND_SERVICE`,
    );
    const advice = `Name a port from ${unprivilegedFrom} on, or give the agent CAP_NET_BIND_SERVICE.`;
    const commands = target.unit === undefined ? [] : changeUnit(target, settings);
    problems.push(
      failed(`${path}: user ${target.user} may not listen below port ${unprivilegedFrom}`, {
        advice,
        commands,
      }),
    );
  }
  if (protocol === "tls" && !hasCertificate)
    problems.push(
      failed(
        `${path}: the agent has no certificate for it`,
        editConfig(target, "Set syslog.tls.cert and syslog.tls.key."),
      ),
    );
  if (problems.length > 0 || target.running === undefined)
    return orOk(problems, `${path}: the port is free, and user ${target.user} may take it`);
  return [
    warning(`${path}: the agent runs, and does not listen`, {
      advice: "It tries again by itself. Its log says what stands in the way.",
    }),
  ];
}

/** A socket bound to `::` also accepts IPv4. */
function overlaps(one: string, other: string): boolean {
  const hosts = [one, other];
  return (
    one === other ||
    hosts.includes("::") ||
    (hosts.includes("0.0.0.0") && !hosts.some((host) => host.includes(":")))
  );
}
