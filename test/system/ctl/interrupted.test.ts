import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { suite, test } from "node:test";
import { Interrupted } from "../../../ctl/errors.ts";
import { logctlOnTerminal } from "../../support/ctl/on-terminal.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const CTRL_C = "\x03";
const bin = path.resolve(import.meta.dirname, "../../../ctl/bin.js");

/** Input that never yields and never ends, like an idle terminal. */
async function* silence(): AsyncGenerator<Uint8Array> {
  await new Promise(() => undefined);
  yield Buffer.alloc(0);
}

suite("a command that waits for input exits when it is interrupted", { timeout: 60_000 }, () => {
  const CASES = [
    { args: ["put", "key"], signalName: "SIGINT", code: 130 },
    { args: ["put", "key"], signalName: "SIGTERM", code: 143 },
    { args: ["txn"], signalName: "SIGINT", code: 130 },
    { args: ["txn", "-i"], signalName: "SIGTERM", code: 143 },
    // A watch never ends on its own, so an interrupt counts as success.
    { args: ["watch", "-i"], signalName: "SIGINT", code: 0 },
  ] as const;
  for (const { args, signalName, code } of CASES) {
    test(`${args.join(" ")}: ${signalName} gives ${code}`, async () => {
      const ending = new AbortController();
      const running = logctl(args, { input: silence(), signal: ending.signal });
      setImmediate(() => ending.abort(new Interrupted(signalName)));
      const result = await running;
      assert.deepEqual([result.code, result.stderr], [code, ""]);
    });
  }

  test("txn -i on a terminal exits on Ctrl-C", async () => {
    const { code, output } = await logctlOnTerminal(["txn", "-i"], { ready: "compares:", keys: CTRL_C });
    assert.deepEqual([code, output], [130, "compares:\r\n^C"]);
  });

  test("txn -i on an open pipe dies of SIGTERM, so that a shell sees the signal", async () => {
    const child = spawn(process.execPath, [bin, "txn", "-i"], { stdio: ["pipe", "pipe", "inherit"] });
    await once(child.stdout, "data");
    child.kill("SIGTERM");
    assert.deepEqual(await once(child, "exit"), [null, "SIGTERM"]);
    child.stdin.destroy();
  });
});

test("unwritable output fails the command with a one-line error", { timeout: 60_000 }, async () => {
  const shell = spawn("sh", ["-c", '"$0" "$1" version > /dev/full', process.execPath, bin]);
  const errors: Buffer[] = [];
  shell.stderr.on("data", (chunk: Buffer) => errors.push(chunk));
  const [code] = await once(shell, "close");
  assert.match(Buffer.concat(errors).toString(), /^Error: cannot write the output: ENOSPC.*\n$/);
  assert.equal(code, 1);
});
