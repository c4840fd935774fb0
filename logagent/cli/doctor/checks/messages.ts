import { counted } from "../../../../base/text/format.ts";
import type { SyslogAddress } from "../../../../conf/collect/inputs/syslog.ts";
import { checkFiles, type FileFacts } from "./files.ts";
import { type Finding, failed, ok, orOk, warning } from "./finding.ts";
import { changeUnit, editConfig, install } from "./mends.ts";
import type { Target } from "./subject.ts";
import { command } from "./words.ts";

export interface JournalFacts {
  readonly path: string;
  readonly folders: readonly string[];
  /** One for each folder. */
  readonly files: readonly FileFacts[];
  /** The journalctl arguments that show the last matching message. */
  readonly args: readonly string[];
  readonly result:
    | { readonly hasMessages: boolean }
    | { readonly isMissing: boolean; readonly message: string };
}

/** A socket that listens on the port. */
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

export function checkJournal(
  { path, folders, files, args, result }: JournalFacts,
  target: Target,
): readonly Finding[] {
  if ("isMissing" in result && result.isMissing) {
    const commands = install(target, { program: "journalctl", from: "systemd" });
    return [
      failed(`${path}: journalctl is not installed`, {
        advice: "Install it, or take the entry out.",
        commands,
      }),
    ];
  }
  const refused = files
    .flatMap((one) => checkFiles({ ...one, pattern: path }, target))
    .filter(({ status }) => status === "failed");
  if (refused.length > 0) return refused;
  const count = files.reduce((sum, { readable }) => sum + readable, 0);
  if (count === 0) {
    const advice = "See whether the folder is right, and whether journald keeps what it gets (Storage=).";
    return [
      warning(`${path}: no journal file is in ${folders.join(" or ")}`, {
        advice,
        commands: [command("ls", "-la", ...folders)],
      }),
    ];
  }
  const commands = [command("journalctl", ...args)];
  if ("message" in result) return [failed(`${path}: journalctl fails: ${result.message}`, { commands })];
  if (result.hasMessages) return [ok(`${path}: ${counted(count, "journal file")}, readable`)];
  const advice = "See whether its names are right. If nothing has logged yet, wait.";
  return [warning(`${path}: no message in the journal passes its filters`, { advice, commands })];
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
