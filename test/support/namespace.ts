import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { basename } from "node:path";
import { test } from "node:test";
import { run } from "./process.ts";

const INSIDE = "LOGAGENT_TEST_IN_NAMESPACE";
const ONE_USER = ["--map-root-user"];
/** Root can already use every UID. Other users get their /etc/subuid range through `newuidmap`. */
const ALL_USERS = process.getuid?.() === 0 ? [] : [...ONE_USER, "--map-auto"];
/** For all tests of the file together, on a busy machine. */
const TIMEOUT_MS = 900_000;
/** The run times out first, so that its output is reported. */
const TEST_TIMEOUT_MS = TIMEOUT_MS + 20_000;

/**
 * Reruns the test file in new mount and network namespaces, and calls `define` there. Fails with an explanation if
 * namespaces are unavailable. With `hasUsers`, the test can also run programs as other users. With `obeysModes`, its
 * root user is denied what a file's mode denies to its owner.
 */
export function inNamespace(
  file: string,
  define: () => void,
  { hasUsers = false, obeysModes = false } = {},
): void {
  if (process.env[INSIDE] !== undefined) {
    mustRun("ip", "link", "set", "lo", "up");
    define();
    return;
  }
  test(`${basename(file)}, in its own namespaces`, { timeout: TEST_TIMEOUT_MS }, async () => {
    const unshare = [...(hasUsers ? ALL_USERS : ONE_USER), "--mount", "--net"];
    const probe = spawnSync("unshare", [...unshare, "true"], { encoding: "utf8" });
    assert.equal(
      probe.status,
      0,
      `This test needs unshare (util-linux), and root or user namespaces: ${probe.error ?? probe.stderr}`,
    );
    const env = { [INSIDE]: "1", NODE_TEST_CONTEXT: undefined, PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
    const limits = obeysModes ? ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] : [];
    const { code, stdout, stderr } = await run("unshare", [...unshare, ...limits, process.execPath, file], {
      env,
      timeoutMs: TIMEOUT_MS,
    });
    assert.equal(code, 0, stdout + stderr);
  });
}

/** Runs a short command, and throws if it fails. */
export function mustRun(command: string, ...args: readonly string[]): void {
  const { status, error, stderr } = spawnSync(command, args, { encoding: "utf8" });
  assert.equal(status, 0, `${command} ${args.join(" ")}: ${error ?? stderr}`);
}
