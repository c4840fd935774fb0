import { join } from "node:path";
import { errorMessage, ignoreMissing } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { isUnreadable } from "../../../base/fs/versioned-file.ts";
import { isOfKind } from "../../../conf/collect/entry.ts";
import { type SyslogEntry, syslogAddress, syslogEntrySchema } from "../../../conf/collect/inputs/syslog.ts";
import { parseEntry } from "../../../conf/collect/parse-entry.ts";
import { type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import { STATE_FILE, stateFile } from "./buffer/buffer-state.ts";
import type { BufferLocation } from "./buffer/segments.ts";

const NAME = /^(tcp|udp|tls)-(.+)-(\d+)$/;

/** A buffer left by a previous run. */
export type LeftoverBuffer =
  | { readonly kind: "known"; readonly entry: SyslogEntry }
  /** `entry` is a placeholder in which only the address is real. */
  | { readonly kind: "unknown" | "unreadable"; readonly entry: SyslogEntry; readonly problem: Problem };

/** `<buffers>/tcp-0.0.0.0-5514` */
export function bufferFolder(buffers: string, { syslog }: SyslogEntry): string {
  const { protocol, host, port } = syslogAddress(syslog.listen);
  return join(buffers, `${protocol}-${host}-${port}`);
}

/** The inverse of {@link bufferFolder}. Undefined for any other name. */
export function listenOfFolder(name: string): string | undefined {
  const [, protocol, host, port] = NAME.exec(name) ?? [];
  return host && `${protocol}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** The entry as written in a config, without derived fields. */
export function storedEntry(entry: SyslogEntry): unknown {
  return Object.fromEntries(Object.entries(entry).filter(([name]) => name in syslogEntrySchema.shape));
}

/** `folder` is the parent of all buffer folders. */
export async function findLeftoverBuffers({ disk, folder }: BufferLocation): Promise<LeftoverBuffer[]> {
  const buffers: LeftoverBuffer[] = [];
  for (const name of await namesIn(disk, folder)) {
    const placeholder = asEntry({ syslog: { listen: listenOfFolder(name) }, topic: "unknown" });
    const location = { disk, folder: join(folder, name) };
    if (placeholder !== undefined && (await mayHaveFiles(location)))
      buffers.push(await readLeftoverBuffer(location, placeholder));
  }
  return buffers;
}

/** Also true if the folder can't be listed. */
export function mayHaveFiles({ disk, folder }: BufferLocation): Promise<boolean> {
  return namesIn(disk, folder).then(
    (names) => names.length > 0,
    () => true,
  );
}

/** Call once the buffer is closed and fully acknowledged. The state file goes last, so a crash resends nothing. */
export async function clearFolder({ disk, folder }: BufferLocation): Promise<void> {
  const names = await namesIn(disk, folder);
  for (const name of names) if (name !== STATE_FILE) await disk.remove(join(folder, name));
  await disk.syncFolder(folder);
  if (names.includes(STATE_FILE)) await disk.remove(join(folder, STATE_FILE));
}

async function readLeftoverBuffer(
  location: BufferLocation,
  placeholder: SyslogEntry,
): Promise<LeftoverBuffer> {
  let reason = `${STATE_FILE} does not contain an entry that this agent can run`;
  try {
    const entry = asEntry((await stateFile(location).read())?.entry);
    if (entry?.path === placeholder.path) return { kind: "known", entry };
  } catch (error) {
    reason = errorMessage(error);
    if (isUnreadable(error))
      return {
        kind: "unreadable",
        entry: placeholder,
        problem: problem("syslog-buffer-read-failed", { folder: location.folder, reason }),
      };
  }
  return {
    kind: "unknown",
    entry: placeholder,
    problem: problem("syslog-buffer-orphaned", {
      folder: location.folder,
      address: placeholder.syslog.listen,
      reason,
    }),
  };
}

function asEntry(written: unknown): SyslogEntry | undefined {
  const parsed = parseEntry(written);
  return parsed.kind === "valid" && isOfKind(parsed.value, "syslog") ? parsed.value : undefined;
}

async function namesIn(disk: Disk, folder: string): Promise<readonly string[]> {
  return (await disk.list(folder).catch(ignoreMissing)) ?? [];
}
