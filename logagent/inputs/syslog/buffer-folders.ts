import { join } from "node:path";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { type SyslogEntry, syslogEntrySchema } from "../../../conf/collect/entry.ts";
import { syslogAddress } from "../../../conf/collect/inputs/syslog.ts";
import { parseEntry } from "../../../conf/collect/parse-entry.ts";
import { type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import { STATE_FILE, stateFile } from "./buffer/buffer-state.ts";
import type { BufferPlace } from "./buffer/segments.ts";

const NAME = /^(tcp|udp|tls)-(.+)-(\d+)$/;

/** A buffer left by a previous run. */
export type LeftBuffer =
  | { readonly kind: "known"; readonly entry: SyslogEntry }
  /** `entry` is a placeholder in which only the address is real. */
  | { readonly kind: "unknown"; readonly entry: SyslogEntry; readonly problem: Problem };

/** `<buffers>/tcp-0.0.0.0-5514` */
export function bufferFolder(buffers: string, { syslog }: SyslogEntry): string {
  const { protocol, host, port } = syslogAddress(syslog.listen);
  return join(buffers, `${protocol}-${host}-${port}`);
}

/** The entry as written in a config, without derived fields. */
export function storedEntry(entry: SyslogEntry): unknown {
  return Object.fromEntries(Object.entries(entry).filter(([name]) => name in syslogEntrySchema.shape));
}

/** `folder` is the parent of all buffer folders. */
export async function leftBuffers({ disk, folder }: BufferPlace): Promise<LeftBuffer[]> {
  const buffers: LeftBuffer[] = [];
  for (const name of await namesIn(disk, folder)) {
    const [, protocol, host = "", port] = NAME.exec(name) ?? [];
    const listen = `${protocol}://${host.includes(":") ? `[${host}]` : host}:${port}`;
    const bare = asEntry({ syslog: { listen }, topic: "unknown" });
    const place = { disk, folder: join(folder, name) };
    if (bare !== undefined && (await mayHaveFiles(place))) buffers.push(await leftBuffer(place, bare));
  }
  return buffers;
}

/** Also true if the folder can't be listed. */
export function mayHaveFiles({ disk, folder }: BufferPlace): Promise<boolean> {
  return namesIn(disk, folder).then(
    (names) => names.length > 0,
    () => true,
  );
}

/** Call once the buffer is closed and fully acknowledged. The state file goes last, so a crash resends nothing. */
export async function clearFolder({ disk, folder }: BufferPlace): Promise<void> {
  const names = await namesIn(disk, folder);
  for (const name of names) if (name !== STATE_FILE) await disk.remove(join(folder, name));
  await disk.syncFolder(folder);
  if (names.includes(STATE_FILE)) await disk.remove(join(folder, STATE_FILE));
}

async function leftBuffer(place: BufferPlace, bare: SyslogEntry): Promise<LeftBuffer> {
  let reason = `${STATE_FILE} names no entry that this agent can run`;
  try {
    const entry = asEntry((await stateFile(place).read())?.entry);
    if (entry?.path === bare.path) return { kind: "known", entry };
  } catch (error) {
    reason = errorMessage(error);
  }
  return {
    kind: "unknown",
    entry: bare,
    problem: problem("syslog-buffer-orphaned", { folder: place.folder, address: bare.syslog.listen, reason }),
  };
}

function asEntry(written: unknown): SyslogEntry | undefined {
  const parsed = parseEntry(written);
  return parsed.kind === "valid" && parsed.value.syslog !== undefined ? parsed.value : undefined;
}

async function namesIn(disk: Disk, folder: string): Promise<readonly string[]> {
  try {
    return await disk.list(folder);
  } catch (error) {
    if (errorCode(error) === "ENOENT" || errorCode(error) === "ENOTDIR") return [];
    throw error;
  }
}
