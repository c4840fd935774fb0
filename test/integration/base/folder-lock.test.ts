import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { suite, test } from "node:test";
import { isFolderLocked, lockFolder } from "../../../base/fs/folder-lock.ts";

const LOCK_MODULE = join(import.meta.dirname, "../../../base/fs/folder-lock.ts");
/** Locks the folder and prints the result. Releases the lock on any input, but keeps running. */
const CHILD = `
  const { lockFolder } = await import(process.argv[1]);
  try {
    const lock = await lockFolder(process.argv[2]);
    console.log("locked");
    process.stdin.once("data", async () => {
      await lock.release();
      console.log("released");
    });
  } catch (error) {
    console.log(error.code + " " + error.message);
  }
`;

async function inFolder(use: (folder: string) => Promise<void>): Promise<void> {
  const root = await mkdtemp(join(tmpdir(), "folder-lock-"));
  try {
    await use(join(root, "data"));
  } finally {
    await rm(root, { recursive: true });
  }
}

class Locker implements AsyncDisposable {
  readonly #child: ChildProcess;
  #output = "";

  constructor(folder: string) {
    this.#child = spawn(process.execPath, ["--input-type=module", "-e", CHILD, LOCK_MODULE, folder], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#child.stdout?.on("data", (chunk: Buffer) => {
      this.#output += chunk.toString();
    });
  }

  get pid(): number {
    assert.ok(this.#child.pid !== undefined);
    return this.#child.pid;
  }

  async waitFor(pattern: RegExp): Promise<void> {
    while (!pattern.test(this.#output)) {
      assert.ok(this.#child.stdout !== null && this.#child.exitCode === null, `it said: ${this.#output}`);
      await once(this.#child.stdout, "data");
    }
  }

  release(): void {
    this.#child.stdin?.write("release\n");
  }

  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exited = once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    await exited;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}

suite("lockFolder()", () => {
  test("creates the folder, private to the user", () =>
    inFolder(async (folder) => {
      await using lock = await lockFolder(folder);
      assert.equal(lock.folder, folder);
      assert.equal((await stat(folder)).mode & 0o777, 0o700);
    }));

  test("refuses a second process and names the owner, until the owner is killed", () =>
    inFolder(async (folder) => {
      await using owner = new Locker(folder);
      await owner.waitFor(/^locked\n/);
      await assert.rejects(lockFolder(folder), {
        code: "ELOCKED",
        message: `Cannot use data directory ${folder}: it is locked by process ${owner.pid}`,
      });
      await owner.kill();
      await using lock = await lockFolder(folder);
      await using second = new Locker(folder);
      await second.waitFor(new RegExp(`^ELOCKED .*it is locked by process ${process.pid}`));
      assert.equal(lock.folder, folder);
    }));

  test("refuses the same folder under another path", () =>
    inFolder(async (folder) => {
      await using _lock = await lockFolder(folder);
      await assert.rejects(lockFolder(`${folder}/../data/.`), { code: "ELOCKED" });
    }));

  test("release() frees the folder while the process keeps running, and is idempotent", () =>
    inFolder(async (folder) => {
      await using owner = new Locker(folder);
      await owner.waitFor(/^locked\n/);
      owner.release();
      await owner.waitFor(/released\n/);
      const lock = await lockFolder(folder);
      await lock.release();
      await lock.release();
      await (await lockFolder(folder)).release();
    }));

  test("refuses if the owner file names a live process, even if the socket is free (another network namespace)", () =>
    inFolder(async (folder) => {
      await using other = new Locker(`${folder}-other`);
      await other.waitFor(/^locked\n/);
      const owner = await readFile(join(`${folder}-other`, "owner.json"), "utf8");
      await (await lockFolder(folder)).release();
      await writeFile(join(folder, "owner.json"), owner);
      await assert.rejects(lockFolder(folder), { code: "ELOCKED", message: new RegExp(`${other.pid}`) });
      await other.kill();
      await (await lockFolder(folder)).release();
    }));

  test("ignores an owner file from an earlier boot, with a reused PID, or truncated by a crash", () =>
    inFolder(async (folder) => {
      await using other = new Locker(`${folder}-other`);
      await other.waitFor(/^locked\n/);
      const owner = JSON.parse(await readFile(join(`${folder}-other`, "owner.json"), "utf8"));
      await (await lockFolder(folder)).release();
      for (const text of [
        JSON.stringify({ ...owner, bootId: "of another boot" }),
        JSON.stringify({ ...owner, startTicks: "1" }),
        JSON.stringify(owner).slice(0, 10),
        "",
      ]) {
        await writeFile(join(folder, "owner.json"), text);
        await (await lockFolder(folder)).release();
      }
    }));
});

test("isFolderLocked() reports whether a folder is locked, without taking the lock", () =>
  inFolder(async (folder) => {
    await using owner = new Locker(folder);
    await owner.waitFor(/^locked\n/);
    assert.equal(await isFolderLocked(folder), true);
    const file = join(folder, "owner.json");
    const written = await readFile(file, "utf8");
    await rm(file);
    assert.equal(await isFolderLocked(folder), true);
    owner.release();
    await owner.waitFor(/released\n/);
    assert.equal(await isFolderLocked(folder), false);
    await (await lockFolder(folder)).release();
    // As if the owner's socket were in another network namespace.
    await writeFile(file, written);
    assert.equal(await isFolderLocked(folder), true);
    await owner.kill();
    assert.equal(await isFolderLocked(folder), false);
  }));

test("lockFolder() fails instead of retrying forever if the file system cannot create folders", async () => {
  await assert.rejects(lockFolder("/proc/logagent/data"), { code: "ENOENT" });
});

test("lockFolder() creates parent folders, and fails if a file is in the way", async () => {
  await inFolder(async (folder) => {
    const lock = await lockFolder(join(folder, "a/b"));
    await lock.release();
    await writeFile(join(folder, "file"), "");
    await assert.rejects(lockFolder(join(folder, "file")), { code: "EEXIST" });
    await assert.rejects(lockFolder(join(folder, "file/data")), { code: "ENOTDIR" });
  });
});
