import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import { suite, test } from "node:test";
import { eventually } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const BIN = path.resolve(import.meta.dirname, "../../../ctl/bin.js");
const ENDS_MS = 10_000;

/** Whether the process has stdin in its epoll set, which means that it is waiting for input. */
async function waitsForInput({ pid }: ChildProcess): Promise<boolean> {
  const folder = `/proc/${pid}/fdinfo`;
  const files = (await readdir(folder)).map((name) => path.join(folder, name));
  const infos = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
  return infos.some((info) => /^tfd:\s+0\s/m.test(info));
}

suite("logctl with an open but idle stdin", () => {
  for (const [verb, ...args] of [["put", "key"], ["txn"], ["watch", "-i"]] as const) {
    test(`${[verb, ...args].join(" ")} exits on SIGTERM`, async () => {
      const child = spawn(process.execPath, [BIN, verb, ...args], { stdio: ["pipe", "ignore", "inherit"] });
      await eventually(async () => assert.ok(await waitsForInput(child)));
      child.kill("SIGTERM");
      try {
        const [code, signal] = await once(child, "exit", { signal: AbortSignal.timeout(ENDS_MS) });
        assert.deepEqual([code, signal], verb === "watch" ? [0, null] : [null, "SIGTERM"]);
      } finally {
        child.kill("SIGKILL");
        child.stdin.destroy();
      }
    });
  }

  test("txn says what is missing if its input ends early", async () => {
    const { code, stderr } = await logctl(["txn"], { stdin: 'value("a") = "b"\n\nput a c\n' });
    assert.equal(code, 2);
    assert.match(stderr, /^Error: EOF\n.* ended in the success requests\. .* end with an empty line/);
  });
});
