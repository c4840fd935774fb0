import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { isIPv6 } from "node:net";
import { join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { errorCode, errorMessage, unlessSystemError } from "../../../../base/errors.ts";
import { escapeGlob } from "../../../../base/patterns/glob.ts";
import type { Entry, JournalEntry, SyslogEntry } from "../../../../conf/collect/entry.ts";
import type { Journal } from "../../../../conf/collect/inputs/journal.ts";
import { type SyslogAddress, syslogAddress } from "../../../../conf/collect/inputs/syslog.ts";
import { compileAllowList } from "../../../inputs/file/disk/allow-list.ts";
import { statOf } from "../../../inputs/file/disk/stat-of.ts";
import { journalRoots, MACHINE_ID_FILE, machineIdIn } from "../../../inputs/journal/journal-roots.ts";
import { bufferFolder } from "../../../inputs/syslog/buffer-folders.ts";
import { SOCKET_TABLES, socketsAt } from "../../../inputs/syslog/listeners/socket-table.ts";
import { dataPath } from "../../../runtime/own-files/data-files.ts";
import type { JournalFacts, Listener, SyslogFacts } from "../checks/messages.ts";
import { collectFileFacts, type FileProbe } from "./files.ts";
import { textOf } from "./processes.ts";
import { outputOf } from "./programs.ts";

/** A glob for a machine ID folder. */
const MACHINE_ID = "[0-9a-f]".repeat(32);
/** Column `st` of /proc/net/tcp and udp. */
const LISTENING = { tcp: "0A", udp: "07" } as const;

/** journalctl silently skips unreadable files, so each file is opened here. */
export async function collectJournalFacts(
  { path, journal }: JournalEntry,
  probe: FileProbe,
): Promise<JournalFacts> {
  const roots = journalRoots(journal.directory);
  // `allow` doesn't apply to the local journal, wherever journald stores it.
  const allow = journal.directory === undefined ? compileAllowList(["/**"]) : probe.limits.allow;
  const ofJournal = { ...probe, seen: new Set<string>(), limits: { ...probe.limits, allow } };
  const ownId = machineIdIn(textOf(MACHINE_ID_FILE) ?? "") ?? "none";
  const files = await Promise.all(
    roots.map(({ folder, isOwnMachineOnly }) =>
      collectFileFacts(
        {
          path: `${escapeGlob(folder)}{,/${isOwnMachineOnly ? ownId : MACHINE_ID}}/*.journal*`,
          topic: "",
          fields: {},
          excludePaths: [],
        },
        ofJournal,
      ),
    ),
  );
  const args = ["--no-pager", "--lines=1", ...filtersOf(journal)];
  const result = await outputOf(
    "journalctl",
    [...args, "--quiet", "--output=json", "--output-fields=PRIORITY"],
    probe,
  ).then(
    (text) => ({ hasMessages: text.trim() !== "" }),
    (error: unknown) => ({
      isMissing: errorCode(error) === "ENOENT",
      message: errorMessage(error).trim().split("\n").at(-1) ?? "",
    }),
  );
  probe.signal.throwIfAborted();
  return { path, folders: roots.map(({ folder }) => folder), files, args, result };
}

/** Never binds the port itself, which could swallow a message or keep a starting agent from binding it. */
export async function collectSyslogFacts(
  { path, syslog }: SyslogEntry,
  options: Abortable,
): Promise<SyslogFacts> {
  const address = syslogAddress(syslog.listen);
  return {
    path,
    address,
    isOwnAddress: await isOwnAddress(address.host, options),
    unprivilegedFrom: Number(textOf("/proc/sys/net/ipv4/ip_unprivileged_port_start") ?? 1024),
    listeners: listenersAt(address),
  };
}

/** How many bytes the syslog buffers may still grow. */
export function buffersGrowth(entries: readonly Entry[], dataDir: string): number {
  let bytes = 0;
  for (const entry of entries) {
    if (entry.syslog === undefined) continue;
    const folder = bufferFolder(dataPath(dataDir, "syslogBuffers"), entry);
    const sizes = (unlessSystemError(() => readdirSync(folder)) ?? []).map((name) =>
      Number(statOf(join(folder, name))?.size ?? 0),
    );
    bytes += Math.max(
      0,
      sizes.reduce((left, size) => left - size, entry.syslog.bufferBytes),
    );
  }
  return bytes;
}

function filtersOf({ units = [], identifiers = [], priority, directory }: Journal): readonly string[] {
  return [
    ...(directory === undefined ? [] : [`--directory=${directory}`]),
    ...units.map((unit) => `--unit=${unit}`),
    ...identifiers.map((identifier) => `--identifier=${identifier}`),
    ...(priority === undefined ? [] : [`--priority=${priority}`]),
  ];
}

/** Tests by binding an ephemeral port. */
async function isOwnAddress(address: string, { signal }: Abortable): Promise<boolean> {
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
  try {
    await once(socket.bind({ address, port: 0 }), "listening", { signal });
    return true;
  } catch {
    signal.throwIfAborted();
    return false;
  } finally {
    socket.close();
  }
}

function listenersAt({ protocol, port }: SyslogAddress): readonly Listener[] {
  const table = protocol === "udp" ? "udp" : "tcp";
  return [table, `${table}6`]
    .flatMap((name) => socketsAt(textOf(`${SOCKET_TABLES}/${name}`) ?? "", port))
    .filter(({ state }) => state === LISTENING[table])
    .map(({ host, inode }) => ({ host, inode }));
}
