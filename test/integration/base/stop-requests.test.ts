import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { suite, test } from "node:test";
import { isCommandOfNpm } from "../../../base/stop-requests.ts";
import { eventually, freePort, isRunning, startProcess, temporaryFolder } from "../../support/process.ts";

const LOGCTL = path.resolve(import.meta.dirname, "../../../ctl/bin.js");
const STORE = path.resolve(import.meta.dirname, "../../../store/bin.js");

suite("isCommandOfNpm()", () => {
  for (const [script, expected] of [
    ["logstore", true],
    ["'logstore'", true],
    ["exec node_modules/.bin/logstore --data-dir data", true],
    ["logagent run --config agent.yaml", true],
    ["logstore --data-dir data &", false],
    ["logstore && echo done", false],
    ["node server.js", false],
    ["nohup logstore", false],
    [undefined, false],
  ] as const) {
    test(`${expected ? "matches" : "does not match"} ${script}`, () => {
      assert.equal(isCommandOfNpm({ npm_lifecycle_script: script }), expected);
    });
  }
});

suite("onStopRequest()", () => {
  test("stops a store cleanly when its npm parent exits", async () => {
    const url = `http://127.0.0.1:${await freePort()}`;
    const folder = path.join(temporaryFolder("store"), "data");
    // Like npm: a shell starts the command and waits for it.
    const command = `"$0" "$1" --data-dir "$2" --listen-client-urls ${url} --advertise-client-urls ${url} --listen-peer-urls http://127.0.0.1:0; true`;
    const shell = await startProcess("sh", ["-c", command, process.execPath, STORE, folder], {
      readyLine: "ready to serve client requests",
      env: { npm_lifecycle_script: "logstore" },
    });
    await shell.kill();
    await eventually(() => assert.match(shell.output(), /"signal":"npm has ended".*"stopping".*"stopped"/s));
  });

  test("ends a logctl that is waiting for input when its npm parent exits", async () => {
    const command = '(echo begun; sleep 60) | "$0" "$1" watch -i; true';
    const shell = await startProcess("sh", ["-c", command, process.execPath, LOGCTL], {
      readyLine: "Invalid command begun",
      env: { npm_lifecycle_script: "logctl watch -i" },
    });
    const children = await readFile(`/proc/${shell.pid}/task/${shell.pid}/children`, "utf8");
    const lines = await Promise.all(
      children
        .trim()
        .split(" ")
        .map(async (pid) => ({ pid: Number(pid), line: await readFile(`/proc/${pid}/cmdline`, "utf8") })),
    );
    const logctl = lines.find(({ line }) => line.startsWith(process.execPath));
    assert.ok(logctl);
    await shell.kill();
    await eventually(() => assert.equal(isRunning(logctl.pid), false));
  });
});
