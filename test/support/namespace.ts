import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { basename } from "node:path";
import { test } from "node:test";
import { run } from "./process.ts";

const INSIDE = "LOGAGENT_TEST_IN_NAMESPACE";
const ONE_USER = ["--map-root-user"];
/** Root has all users already. Who is not root gets those of /etc/subuid, by `newuidmap`. */
const ALL_USERS = process.getuid?.() === 0 ? [] : [...ONE_USER, "--map-auto"];
const TIMEOUT_MS = 280_000;

/**
 * Runs the test file again in namespaces where it may mount and make networks, and calls `define` there. A machine without them
 * fails the test, and the message says what is missing. `hasUsers`: the test may also run programs as other users.
 */
export function inNamespace(file: string, define: () => void, { hasUsers = false } = {}): void {
  if (process.env[INSIDE] !== undefined) {
    must("ip", "link", "set", "lo", "up");
    define();
    return;
  }
  test(`${basename(file)}, in namespaces of its own`, async () => {
    const unshare = [...(hasUsers ? ALL_USERS : ONE_USER), "--mount", "--net"];
    const probe = spawnSync("unshare", [...unshare, "true"], { encoding: "utf8" });
    assert.equal(
      probe.status,
      0,
      `This test needs unshare (util-linux), and root or user namespaces: ${probe.error ?? probe.stderr}`,
    );
    const env = { [INSIDE]: "1", NODE_TEST_CONTEXT: undefined, PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
    const { code, stdout, stderr } = await run("unshare", [...unshare, process.execPath, file], {
      env,
      timeoutMs: TIMEOUT_MS,
    });
    assert.equal(code, 0, stdout + stderr);
  });
}

/** Runs a short command, and throws if it fails. */
export function must(command: string, ...args: readonly string[]): void {
  const { status, error, stderr } = spawnSync(command, args, { encoding: "utf8" });
  assert.equal(status, 0, `${command} ${args.join(" ")}: ${error ?? stderr}`);
}
