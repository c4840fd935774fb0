import { closeSync, openSync, readFileSync } from "node:fs";
import { mkdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { connect, createServer, type Server } from "node:net";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CodedError, errorCode, ignoreDiskFull } from "../errors.ts";
import { tryFlock } from "./flock.ts";

/** Held while a process owns a data folder; the kernel frees it when the process dies, however it dies. */
export interface FolderLock extends AsyncDisposable {
  readonly folder: string;
  /** Why the lock does not hold against another container. Undefined: it does. */
  readonly weakness: string | undefined;
  /** Idempotent. */
  release(): Promise<void>;
}

const OWNER_FILE = "owner.json";
/** {@link isFolderLocked} holds the lock for a moment. So a taken lock is tried once more, after this time. */
const SECOND_TRY_MS = 250;

interface Owner {
  readonly pid: number;
  /** Field 22 of /proc/PID/stat, in clock ticks since boot: tells a process from a later one with the same pid. */
  readonly startTicks: string;
  readonly bootId: string;
}

/**
 * Makes `folder` (0700) and takes it for this process, by flock(2) on the folder itself. That needs no room on the disk. Two more guards
 * hold against older versions, and where there is no `flock`: an abstract unix socket, and a file that names the owner.
 * Throws CodedError "ELOCKED" when another process holds it.
 */
export async function lockFolder(folder: string): Promise<FolderLock> {
  await makeFolders(folder);
  await using guards = new AsyncDisposableStack();
  const ownerPath = join(folder, OWNER_FILE);
  const socket = guards.use(await bindAbstract(socketName(await stat(folder, { bigint: true }))));
  const previous = await readOwner(ownerPath);
  if (socket === undefined || (previous !== undefined && isAlive(previous)))
    throw inUse(folder, { by: previous === undefined ? "another process" : `process ${previous.pid}` });

  const fd = guards.adopt(openSync(folder, "r"), closeSync);
  let lock = await tryFlock(fd, "exclusive");
  if (lock.kind === "taken") lock = await sleep(SECOND_TRY_MS).then(() => tryFlock(fd, "exclusive"));
  if (lock.kind === "taken") throw inUse(folder, { by: "a process in another container" });

  await writeFile(ownerPath, JSON.stringify(ownerOf(process.pid)), { mode: 0o600 }).catch(ignoreDiskFull);
  // Another folder, with another owner, may be at the path by then.
  guards.defer(() => rm(`/proc/self/fd/${fd}/${OWNER_FILE}`, { force: true }));
  const held = guards.move();
  let released: Promise<void> | undefined;
  const release = () => {
    released ??= held.disposeAsync();
    return released;
  };
  return {
    folder,
    weakness: lock.kind === "unavailable" ? lock.reason : undefined,
    release,
    [Symbol.asyncDispose]: release,
  };
}

/** Does a process own the folder? Throws what `stat` throws. */
export async function isFolderLocked(folder: string): Promise<boolean> {
  if (await answers(socketName(await stat(folder, { bigint: true })))) return true;
  const owner = await readOwner(join(folder, OWNER_FILE));
  if (owner !== undefined && isAlive(owner)) return true;
  const fd = openSync(folder, "r");
  try {
    return (await tryFlock(fd, "shared")).kind === "taken";
  } finally {
    closeSync(fd);
  }
}

/** The process that owns the folder, and since when by the wall clock. Undefined: none does that can be seen from here. Throws what reading throws. */
export async function folderOwner(folder: string): Promise<{ pid: number; sinceMs: number } | undefined> {
  const path = join(folder, OWNER_FILE);
  const owner = await readOwner(path);
  if (owner === undefined || !isAlive(owner)) return undefined;
  return { pid: owner.pid, sinceMs: (await stat(path)).mtimeMs };
}

function inUse(folder: string, { by }: { readonly by: string }): CodedError {
  return new CodedError(
    "ELOCKED",
    `Cannot use data folder ${folder}: ${by} is using it, expected no other owner`,
  );
}

function socketName({ dev, ino }: { readonly dev: bigint; readonly ino: bigint }): string {
  return `logagent-folder-${dev}-${ino}`;
}

/**
 * Makes a folder and those above it. Not by Node's `recursive`, which tries for ever, and cannot be ended, where a file
 * system answers ENOENT for a folder that it will not make (/proc, automounts).
 */
async function makeFolders(folder: string): Promise<void> {
  try {
    await makeFolder(folder);
  } catch (error) {
    if (errorCode(error) !== "ENOENT" || dirname(folder) === folder) throw error;
    await makeFolders(dirname(folder));
    await makeFolder(folder);
  }
}

/** One folder, unless it is there. */
async function makeFolder(folder: string): Promise<void> {
  try {
    await mkdir(folder, { mode: 0o700 });
  } catch (error) {
    if (errorCode(error) === "ENOENT" || !(await isFolder(folder))) throw error;
  }
}

async function isFolder(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory();
  } catch {
    return false;
  }
}

/** Listens on an abstract socket; undefined when somebody already does. */
function bindAbstract(name: string): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer((connection) => connection.destroy());
    server.once("error", (error) => (errorCode(error) === "EADDRINUSE" ? resolve(undefined) : reject(error)));
    server.listen({ path: `\0${name}` }, () => {
      server.unref();
      resolve(server);
    });
  });
}

/** Does somebody listen on an abstract socket? */
function answers(name: string): Promise<boolean> {
  return new Promise((resolve) => {
    const connection = connect({ path: `\0${name}` });
    connection.once("connect", () => {
      connection.destroy();
      resolve(true);
    });
    // A listener that is too busy to take it (EAGAIN) is one.
    connection.once("error", (error) => resolve(errorCode(error) !== "ECONNREFUSED"));
  });
}

async function readOwner(path: string): Promise<Owner | undefined> {
  try {
    return JSON.parse(await readFile(path, "utf8")) as Owner;
  } catch (error) {
    // A file that a crash cut short names nobody; the socket still guards the folder.
    if (errorCode(error) === "ENOENT" || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function isAlive(owner: Owner): boolean {
  if (owner.pid === process.pid) return false;
  const now = ownerOf(owner.pid);
  return now !== undefined && now.startTicks === owner.startTicks && now.bootId === owner.bootId;
}

function ownerOf(pid: number): Owner | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const fieldsAfterName = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    // A process that was killed and not yet waited for is there, and owns nothing any more.
    if (/^[ZXx]$/.test(fieldsAfterName[0] ?? "")) return undefined;
    const bootId = readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim();
    return { pid, startTicks: fieldsAfterName[19] ?? "", bootId };
  } catch (error) {
    if (errorCode(error) === "ENOENT" || errorCode(error) === "ESRCH") return undefined;
    throw error;
  }
}
