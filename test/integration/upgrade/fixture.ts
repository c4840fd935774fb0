// A fixture is a folder that a release wrote, stored as fixtures/<release>/<name>/ with each file compressed on its own
// (`zstdcat` shows it). generate-fixtures.ts creates the fixtures.
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { constants, crc32, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { temporaryFolder } from "../../support/process.ts";

export const RELEASES = ["70310e8", "733b4158", "4f441aa5", "ed8ead8b", "c2aeb5a5"] as const;
export const VERSIONS: Readonly<Record<Release, string>> = {
  "70310e8": "0.1.0",
  "733b4158": "0.2.0",
  "4f441aa5": "0.3.0",
  ed8ead8b: "0.4.0",
  c2aeb5a5: "0.5.0",
};
export type Release = (typeof RELEASES)[number];
export type FixtureName =
  | "store"
  | "snapshot"
  | "agent"
  | "positions"
  | "beginnings"
  | "history"
  | "disk-buffer"
  | "withheld"
  | "login"
  | "watermarks";

/** `first` and the releases after it. */
export function releasesFrom(first: Release): readonly Release[] {
  return RELEASES.slice(RELEASES.indexOf(first));
}

/** The made-up host on which the releases ran. */
export const HOST = {
  name: "fixture-host",
  address: "192.0.2.10",
  machineId: "0123456789abcdef0123456789abcdef",
  bootId: "01234567-89ab-4def-8123-456789abcdef",
  syslogPort: 5514,
} as const;

export const FIXTURES = path.join(import.meta.dirname, "fixtures");
const SUFFIX = ".zst";
const MANIFEST = "manifest";
const DISK_BUFFER = path.join("data", "disk-buffer");
/** The agent's text files. They are the only files that are relocated. */
const TEXT_FILE = /^data\/(?:checkpoints\/|.*\.json$)|^\w+\.tsv$/;

/** Where the files were when the release ran. */
interface Manifest {
  readonly root: string;
  /** The files in logs/, by name. */
  readonly logs: Readonly<Record<string, LogStat>>;
  /** The mtime of each copy in the disk buffer, by name. Absent before 0.4.0. */
  readonly bufferMtimesMs?: Readonly<Record<string, number>>;
}

interface LogStat {
  readonly dev: string;
  readonly ino: string;
  readonly birthtimeNs: string;
  readonly mtimeMs: number;
}

/** Extracts a fixture byte for byte, and returns its folder. */
export function extractFixture(
  release: Release,
  name: FixtureName,
  root = realpathSync(temporaryFolder("upgrade")),
): string {
  const stored = path.join(FIXTURES, release, name);
  for (const file of filesIn(stored)) {
    const bytes = zstdDecompressSync(readFileSync(path.join(stored, file)));
    writeSparse(path.join(root, file.slice(0, -SUFFIX.length)), bytes);
  }
  return root;
}

/**
 * Makes an extracted agent folder look as if the release had run in `root` on this machine. It replaces these strings in
 * the text files, and changes no other byte:
 *
 * - the original root folder, in every path;
 * - the device, inode and btime of each log file, which a copy cannot keep;
 * - the hash of the machine id, or the agent would take the folder for a clone;
 * - the syslog port, also in the name of the buffer's folder;
 * - the CRC of the checkpoint files, after checking the original one.
 *
 * The log files and the copies in the disk buffer also get their original mtime.
 */
export function relocate(root: string, { syslogPort = HOST.syslogPort }: { syslogPort?: number } = {}): void {
  const manifest: Manifest = JSON.parse(readFileSync(path.join(root, MANIFEST), "utf8"));
  const localMachineId = existsSync("/etc/machine-id") ? readFileSync("/etc/machine-id", "latin1") : "";
  const replacements = new Map([
    [`${manifest.root}/`, `${root}/`],
    [machineIdHash(HOST.machineId), machineIdHash(localMachineId)],
    [`127.0.0.1:${HOST.syslogPort}`, `127.0.0.1:${syslogPort}`],
  ]);
  for (const [name, original] of Object.entries(manifest.logs)) {
    const file = path.join(root, "logs", name);
    utimesSync(file, original.mtimeMs / 1000, original.mtimeMs / 1000);
    const current = logStat(file);
    for (const format of IDENTITY_FORMATS) replacements.set(format(original), format(current));
  }
  for (const [name, mtimeMs] of Object.entries(manifest.bufferMtimesMs ?? {}))
    utimesSync(path.join(root, DISK_BUFFER, name), mtimeMs / 1000, mtimeMs / 1000);
  for (const name of filesIn(root).filter((file) => TEXT_FILE.test(file))) {
    const file = path.join(root, name);
    writeFileSync(file, relocateText(readFileSync(file, "utf8"), replacements));
  }
  const buffer = (port: number) => path.join(root, "data", "syslog-buffers", `tcp-127.0.0.1-${port}`);
  if (existsSync(buffer(HOST.syslogPort))) renameSync(buffer(HOST.syslogPort), buffer(syslogPort));
}

/** Stores the files below `root` as a fixture. Empty folders are not kept. */
export function saveFixture(release: Release, name: FixtureName, root: string): void {
  const logs = path.join(root, "logs");
  if (existsSync(logs)) {
    const stats = readdirSync(logs).map((file) => [file, logStat(path.join(logs, file))]);
    const buffer = path.join(root, DISK_BUFFER);
    const copies = existsSync(buffer) ? readdirSync(buffer) : [];
    const mtimes = copies.map((file) => [file, logStat(path.join(buffer, file)).mtimeMs]);
    const manifest: Manifest = {
      root,
      logs: Object.fromEntries(stats),
      bufferMtimesMs: Object.fromEntries(mtimes),
    };
    writeFileSync(path.join(root, MANIFEST), JSON.stringify(manifest));
  }
  const params = { [constants.ZSTD_c_compressionLevel]: 19, [constants.ZSTD_c_checksumFlag]: 1 };
  for (const file of filesIn(root)) {
    const target = path.join(FIXTURES, release, name, file + SUFFIX);
    mkdirSync(path.dirname(target), { recursive: true });
    writeFileSync(target, zstdCompressSync(readFileSync(path.join(root, file)), { params }));
  }
}

/** `lines("app", 1, 2)` is "app 1\napp 2\n". */
export function lines(prefix: string, first: number, last: number): string {
  return Array.from({ length: last - first + 1 }, (_, n) => `${prefix} ${first + n}\n`).join("");
}

/** The paths of all files below `folder`, relative to it. */
function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.relative(folder, path.join(entry.parentPath, entry.name)));
}

/** How a file's identity is written in a checkpoint, in the `keys` of a beginning, and in the key of a position. */
const IDENTITY_FORMATS: readonly ((stat: LogStat) => string)[] = [
  ({ dev, ino, birthtimeNs }) => `"dev":"${dev}","ino":"${ino}","birthtimeNs":"${birthtimeNs}"`,
  ({ dev, ino, birthtimeNs }) => `"${dev}:${ino}:${birthtimeNs}"`,
  ({ ino, birthtimeNs }) => `/file/${ino}/${birthtimeNs}/`,
];

function relocateText(text: string, replacements: ReadonlyMap<string, string>): string {
  const replace = (part: string) =>
    replacements.entries().reduce((result, [from, to]) => result.replaceAll(from, () => to), part);
  if (!text.startsWith('{"format":"logagent checkpoints"')) return replace(text);
  const bodyStart = text.indexOf("\n") + 1;
  const [header, body] = [text.slice(0, bodyStart), text.slice(bodyStart)];
  assert.equal(crc32(body), JSON.parse(header).crc32, "the fixture's checkpoint file is damaged");
  const relocated = replace(body);
  return header.replace(/"crc32":\d+/, `"crc32":${crc32(relocated)}`) + relocated;
}

/** As release 733b4158 computed it. Today's code is not used, so that a change to it fails the tests. */
function machineIdHash(machineId: string): string {
  return hash("sha256", `logagent ${machineId.trim().toLowerCase()}`).slice(0, 16);
}

function logStat(file: string): LogStat {
  const { dev, ino, birthtimeNs, mtimeMs } = statSync(file, { bigint: true });
  return { dev: `${dev}`, ino: `${ino}`, birthtimeNs: `${birthtimeNs}`, mtimeMs: Number(mtimeMs) };
}

/** WAL segments and journal files are preallocated, so their trailing zeros are written as a hole. */
function writeSparse(file: string, bytes: Buffer): void {
  const zeros = Buffer.alloc(64 * 1024);
  let end = bytes.length;
  while (end >= zeros.length && zeros.equals(bytes.subarray(end - zeros.length, end))) end -= zeros.length;
  mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
  writeFileSync(file, bytes.subarray(0, end), { mode: 0o600 });
  truncateSync(file, bytes.length);
}
