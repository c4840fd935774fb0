import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { readFleetOptions } from "../../../scripts/demo/fleet/fleet-options.ts";
import { hostsOf } from "../../../scripts/demo/fleet/hosts.ts";
import { LogWriter } from "../../../scripts/demo/fleet/log-writer.ts";
import { run, startProcess, temporaryFolder } from "../../support/process.ts";

const MAIN = path.resolve(import.meta.dirname, "../../../scripts/demo/fleet/main.ts");

/** The command lines that contain `folder`. */
function processesIn(folder: string): readonly string[] {
  const commandOf = (pid: string) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8");
    } catch {
      return ""; // It has exited, or this is not a PID.
    }
  };
  return readdirSync("/proc")
    .map(commandOf)
    .filter((command) => command.includes(folder));
}

suite("npm run fleet", () => {
  test("runs its scenario, stays up with --keep, and leaves no process after a signal", async () => {
    const folder = temporaryFolder("fleet");
    const args = [MAIN, "--agents", "4", "--keep", "--folder", folder];
    await using tool = await startProcess(process.execPath, args, { stopTimeoutMs: 60_000 });
    await tool.waitForLine("keeps running until you press Ctrl-C", { timeoutMs: 240_000 });
    assert.match(tool.output(), /cannot deliver.*acess/);
    assert.match(tool.output(), /^ +access +([1-9]\d*) +\1 +0 /m);
    assert.match(tool.output(), /^ +error +([1-9]\d*) +\1 +0 /m);
    assert.equal(processesIn(folder).length, 3);
    const url =
      /^ +Follow the demo in the console: (\S+)$/m.exec(tool.output())?.[1] ?? assert.fail(tool.output());
    assert.match(await (await fetch(url)).text(), /<html/);
    process.kill(tool.pid, "SIGINT");
    assert.equal((await tool.stop()).code, 0);
    assert.deepEqual(processesIn(folder), []);
    await assert.rejects(fetch(url));
  });

  test("refuses a folder that is not empty", async () => {
    const folder = temporaryFolder("fleet");
    writeFileSync(path.join(folder, "mine"), "");
    const { code, stderr } = await run(process.execPath, [MAIN, "--folder", folder]);
    assert.match(stderr, /is not empty, expected a new or empty directory/);
    assert.deepEqual([code, readdirSync(folder)], [1, ["mine"]]);
  });

  test("readFleetOptions() rejects an invalid number of agents", () => {
    for (const agents of ["", "1", "4.5", "many", "2001"])
      assert.deepEqual(readFleetOptions(["--agents", agents]), {
        problem: `--agents is "${agents}", expected 4 to 2000`,
      });
  });

  test("LogWriter.account() counts undelivered lines as lost", async () => {
    using writer = new LogWriter(hostsOf(temporaryFolder("fleet"), 2));
    writer.start();
    writer.stop();
    const { written, delivered, lost } = await writer.account("error");
    assert.deepEqual({ written, delivered, lost }, { written: 2, delivered: 0, lost: 2 });
  });
});
