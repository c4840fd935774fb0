import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { eventually, freePort, startProcess, temporaryFolder } from "../../support/process.ts";
import type { UserShell } from "./user-shell.ts";

const ROOT = path.resolve(import.meta.dirname, "../../..");
const STOP_TIMEOUT_MS = 60_000;
const ALL_TIMEOUT_MS = 180_000;

/** Runs the README's quick start verbatim. Checks that each step ships a line and that both daemons stop. */
export async function typeReadmeCommands(shell: UserShell): Promise<void> {
  await using bash = await typeBlocks(shell, readSection("README.md", "Quick start"));
  const output = bash.output();
  assert.match(output, /^first line$/m);
  assert.match(output, /^first order$/m);
  assert.match(output, /web1 +│ \S+ +│ online/);
  await eventually(
    () => {
      assert.match(bash.output(), /"daemon":"logstore","msg":"stopped"/);
      assert.match(bash.output(), /"msg":"agent stopped"/);
    },
    { timeoutMs: STOP_TIMEOUT_MS },
  );
}

/** Runs the rollout tutorial verbatim. Checks that each line went to the topic of its step. */
export async function typeFirstRollout(shell: UserShell): Promise<void> {
  await using bash = await typeBlocks(shell, readSection("docs/guides/rollouts.md", "Try it on one machine"));
  assert.match(bash.output(), /applied.*rename the topic/);
  const shipped = (topic: string) => readFileSync(path.join(shell.folder, `web1/out/${topic}.log`), "utf8");
  assert.deepEqual([shipped("shop"), shipped("sales")], ["order 1\norder 3\n", "order 2\n"]);
}

function readSection(file: string, heading: string): string {
  const text = readFileSync(path.join(ROOT, file), "utf8");
  return text.split(`\n## ${heading}\n`)[1]?.split("\n## ")[0] ?? "";
}

/** Types the `sh` blocks of `text` into one shell, which stops at the first failure. */
async function typeBlocks(shell: UserShell, text: string) {
  const blocks = [...text.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block]) => block);
  assert.ok(blocks.length > 1, "the text has commands to type");
  const script = ["set -e; trap 'kill $(jobs -p) 2>&-' EXIT\n", ...blocks, 'wait; echo "all typed"'].join("");
  const logFile = path.join(temporaryFolder("typed"), "output.log");
  const env = { ...shell.env, ...(await onFreePorts()) };
  const bash = await startProcess("bash", ["-c", script], { cwd: shell.folder, env, logFile });
  try {
    await bash.waitForLine(/^all typed$/, { timeoutMs: ALL_TIMEOUT_MS });
    return bash;
  } catch (error) {
    await bash.stop();
    throw error;
  }
}

/** The commands use the default ports, which other tests or a local store may occupy. */
async function onFreePorts(): Promise<Readonly<Record<string, string>>> {
  const client = `http://127.0.0.1:${await freePort()}`;
  return {
    ETCD_LISTEN_CLIENT_URLS: client,
    ETCD_ADVERTISE_CLIENT_URLS: client,
    ETCD_LISTEN_PEER_URLS: "http://127.0.0.1:0",
    ETCDCTL_ENDPOINTS: client,
    LOGAGENT_STORE_ENDPOINTS: client,
    LOGAGENT_HTTP: "127.0.0.1:0",
  };
}
