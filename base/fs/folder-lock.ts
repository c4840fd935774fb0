import { closeSync, openSync, readFileSync } from "node:fs";
import { mkdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { connect, createServer, type Server } from "node:net";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CodedError, errorCode, ignoreDiskFull } from "../errors.ts";
import { type FlockResult, tryFlock } from "./flock.ts";

/** An exclusive lock on a data folder. The kernel releases it when the process dies. */
export interface FolderLock extends AsyncDisposable {
  readonly folder: string;
  /** Why the lock would not keep another container out. Undefined if it would. */
  readonly weakness: string | undefined;
  /** Idempotent. */
  release(): Promise<void>;
}

const OWNER_FILE = "owner.json";
/** {@link isFolderLocked} takes the lock briefly, so a failed attempt is retried once after this delay. */
const RETRY_DELAY_MS = 250;

interface Owner {
  readonly pid: number;
  /** The start time (field 22 of /proc/PID/stat, in ticks since boot), which detects a reused pid. */
  readonly startTicks: string;
  readonly bootId: string;
}

/**
 * Creates `folder` (0700) and locks it with flock(2), which needs no disk space. An abstract Unix socket and an owner
 * file also keep out older versions, and cover systems without flock(1). Throws CodedError "ELOCKED" if another process
 * holds the lock. With `isStrict`, it throws "EDATADIR" rather than take a lock that would not keep another container out.
 */
export async function lockFolder(folder: string, { isStrict = false } = {}): Promise<FolderLock> {
  await makeFolders(folder);
  await using guards = new AsyncDisposableStack();
  const ownerPath = join(folder, OWNER_FILE);
  const socket = guards.use(await bindAbstract(socketName(await stat(folder, { bigint: true }))));
  const previous = await readOwner(ownerPath);
  if (socket === undefined || (previous !== undefined && isAlive(previous)))
    throw inUse(folder, { by: previous === undefined ? "another process" : `process ${previous.pid}` });

  const fd = guards.adopt(openSync(folder, "r"), closeSync);
  let lock = await tryFlock(fd, "exclusive");
  if (lock.kind === "taken") lock = await sleep(RETRY_DELAY_MS).then(() => tryFlock(fd, "exclusive"));
  if (lock.kind === "taken") throw inUse(folder, { by: "a process in another container" });
  if (lock.kind === "unavailable" && isStrict) throw weakLock(folder, lock.reason);

  await writeFile(ownerPath, JSON.stringify(ownerOf(process.pid)), { mode: 0o600 }).catch(ignoreDiskFull);
  // Go through the descriptor: by then the path may lead to a different folder with a different owner.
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

/** Throws if the folder cannot be stat'ed. */
export async function isFolderLocked(folder: string): Promise<boolean> {
  if (await isListening(socketName(await stat(folder, { bigint: true })))) return true;
  const owner = await readOwner(join(folder, OWNER_FILE));
  if (owner !== undefined && isAlive(owner)) return true;
  return (await probeLock(folder)).kind === "taken";
}

/** Throws CodedError "EDATADIR" if a lock on the folder would not keep another container out. */
export async function refuseWeakLock(folder: string): Promise<void> {
  const lock = await probeLock(folder);
  if (lock.kind === "unavailable") throw weakLock(folder, lock.reason);
}

async function probeLock(folder: string): Promise<FlockResult> {
  const fd = openSync(folder, "r");
  try {
    return await tryFlock(fd, "shared");
  } finally {
    closeSync(fd);
  }
}

function weakLock(folder: string, reason: string): CodedError {
  return new CodedError(
    "EDATADIR",
    `Cannot stand by on data directory ${folder}: its lock does not hold across containers (${reason})`,
  );
}

/** The process that owns the folder, and since when (wall clock). Undefined if no owner is visible from here. */
export async function folderOwner(folder: string): Promise<{ pid: number; sinceMs: number } | undefined> {
  const path = join(folder, OWNER_FILE);
  const owner = await readOwner(path);
  if (owner === undefined || !isAlive(owner)) return undefined;
  return { pid: owner.pid, sinceMs: (await stat(path)).mtimeMs };
}

function inUse(folder: string, { by }: { readonly by: string }): CodedError {
  return new CodedError("ELOCKED", `Cannot use data directory ${folder}: it is locked by ${by}`);
}

function socketName({ dev, ino }: { readonly dev: bigint; readonly ino: bigint }): string {
  return `logagent-folder-${dev}-${ino}`;
}

/**
 * `mkdir -p`. Node's `recursive` option loops forever, and can't be cancelled, on file systems that return ENOENT for a
 * folder that they refuse to create (/proc, automounts).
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

/** Succeeds if the folder already exists. */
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

/** Listens on an abstract socket. Undefined if the name is already bound. */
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

function isListening(name: string): Promise<boolean> {
  return new Promise((resolve) => {
    const connection = connect({ path: `\0${name}` });
    connection.once("connect", () => {
      connection.destroy();
      resolve(true);
    });
    // EAGAIN means that there is a listener, with a full backlog.
    connection.once("error", (error) => resolve(errorCode(error) !== "ECONNREFUSED"));
  });
}

async function readOwner(path: string): Promise<Owner | undefined> {
  try {
    return JSON.parse(await readFile(path, "utf8")) as Owner;
  } catch (error) {
    // A crash can leave the file truncated. The socket still guards the folder.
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
    // A zombie still has an entry in /proc, but owns nothing.
    if (/^[ZXx]$/.test(fieldsAfterName[0] ?? "")) return undefined;
    const bootId = readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim();
    return { pid, startTicks: fieldsAfterName[19] ?? "", bootId };
  } catch (error) {
    if (errorCode(error) === "ENOENT" || errorCode(error) === "ESRCH") return undefined;
    throw error;
  }
}
