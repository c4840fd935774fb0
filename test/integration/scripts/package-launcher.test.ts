import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { builtPackage } from "../../support/built-package.ts";
import { freePort, PROGRAMS, run, startProcess, temporaryFolder } from "../../support/process.ts";

const built = readdirSync(PROGRAMS).includes("usr") ? PROGRAMS : await builtPackage();
const logctl = path.join(built, "usr/bin/logctl");

/** Runs a store from a copy of the package's files, in a folder with a space in its name. */
async function startStore(env: Readonly<Record<string, string>> = {}) {
  const usr = path.join(temporaryFolder("launcher"), "my programs");
  cpSync(path.join(built, "usr"), usr, { recursive: true });
  const endpoint = `http://127.0.0.1:${await freePort()}`;
  const args = ["--data-dir", path.join(usr, "data"), "--listen-peer-urls", "http://127.0.0.1:0"];
  args.push("--listen-client-urls", endpoint, "--advertise-client-urls", endpoint);
  const readyLine = "ready to serve client requests";
  const running = await startProcess(path.join(usr, "bin/logstore"), args, { env, readyLine });
  return {
    running,
    args,
    lib: path.join(usr, "lib/logstore"),
    ctl: (...words: string[]) => run(logctl, ["--endpoints", endpoint, "--command-timeout=60s", ...words]),
    // The JSON gateway is loaded on first use.
    rangeAsJson: () => fetch(`${endpoint}/v3/kv/range`, { method: "POST", body: '{"key": "YQ=="}' }),
    [Symbol.asyncDispose]: async () => void (await running.stop()),
  };
}

test("a command execs the program under its own name, ignoring settings meant for another Node", async () => {
  const otherNode = temporaryFolder("other-node");
  symlinkSync("/bin/false", path.join(otherNode, "node"));
  await using store = await startStore({ PATH: otherNode, NODE_OPTIONS: "--require /no/such/agent.js" });
  const { pid } = store.running;
  assert.equal(readFileSync(`/proc/${pid}/comm`, "utf8"), "logstore\n");
  assert.equal(
    readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")[0],
    `logstore ${store.args.join(" ")}`,
  );

  const child = ["lock", "name", "--", "/bin/sh", "-c", 'echo "$NODE_OPTIONS ${HIDDEN_NODE_OPTIONS-none}"'];
  const { stdout } = await run(logctl, ["--endpoints", store.args.at(-1) ?? "", ...child], {
    env: { NODE_OPTIONS: "--for-the-child" },
  });
  assert.equal(stdout, "--for-the-child none\n");

  process.kill(pid, "SIGUSR1");
  assert.equal((await store.ctl("put", "a", "1")).stdout, "OK\n");
  assert.deepEqual(await store.running.stop(), { code: 0, signal: null });
  assert.doesNotMatch(store.running.output(), /Debugger|inspector/);
});

test("a running program loads lazy modules and native addons from the old files after an update", async () => {
  await using store = await startStore();
  for (const name of readdirSync(store.lib)) {
    writeFileSync(path.join(store.lib, "new"), "of another version");
    renameSync(path.join(store.lib, "new"), path.join(store.lib, name));
  }
  assert.equal((await store.ctl("user", "add", "ada:secret")).stdout, "User ada created\n");
  assert.equal((await store.rangeAsJson()).status, 200);
});

test("a program whose bundle was overwritten in place reports that, and runs none of the new code", async () => {
  await using store = await startStore();
  writeFileSync(path.join(store.lib, "logstore.bundle"), "of another version");
  assert.equal((await store.ctl("user", "add", "ada:secret")).code, 1);
  await store.running.waitForLine(
    "logstore.bundle: it was overwritten while logstore was running. Restart logstore.",
  );
});
