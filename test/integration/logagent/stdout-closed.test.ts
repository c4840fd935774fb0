import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { binOf, eventually, freePort, temporaryFolder } from "../../support/process.ts";

const KEY = "/logagent/a/collect_config";
const BIN = binOf("logagent");

/** An agent that ships one file to stdout. Its store is offline, so it uses its last good config. */
async function newFixture() {
  const folder = temporaryFolder("stdout-closed");
  const log = path.join(folder, "a.log");
  const config = path.join(folder, "agent.yaml");
  const dataDir = path.join(folder, "data");
  mkdirSync(dataDir);
  const value = JSON.stringify([{ path: log, topic: "t" }]);
  writeFileSync(
    path.join(dataDir, "last-good.json"),
    JSON.stringify({ version: 1, key: KEY, revision: 5, value }),
  );
  const store = { endpoints: [`http://127.0.0.1:${await freePort()}`] };
  const sink = { type: "stdout" };
  writeFileSync(
    config,
    JSON.stringify({ ip: "a", store, sink, dataDir, allow: [`${folder}/**`], http: "off" }),
  );
  return { log, args: [BIN, "run", "--config", config] };
}

function outputOf(stream: ChildProcess["stdout"]): () => string {
  let text = "";
  stream?.setEncoding("utf8").on("data", (part: string) => {
    text += part;
  });
  return () => text;
}

suite("logagent run with the stdout sink", () => {
  test("exits with 1 when its reader is gone, and ships the unwritten lines on the next run", async () => {
    const { log, args } = await newFixture();
    writeFileSync(log, "");
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
    const exited = once(child, "exit");
    const logged = outputOf(child.stderr);
    await eventually(() => assert.match(logged(), /"msg":"config applied"/));
    child.stdout.destroy();
    writeFileSync(log, "one\ntwo\n");
    assert.deepEqual(await exited, [1, null]);
    await eventually(() => assert.match(logged(), /^Cannot write to standard output: .*EPIPE/m));

    const next = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "ignore"] });
    const ended = once(next, "exit");
    const shipped = outputOf(next.stdout);
    await eventually(() => assert.equal(shipped(), "one\ntwo\n"));
    next.kill("SIGTERM");
    assert.deepEqual(await ended, [0, null]);
  });

  test("refuses to start with stdout closed, because every line would count as delivered", async () => {
    const { log, args } = await newFixture();
    writeFileSync(log, "one\n");
    const command = `exec "$0" "$@" >&-`;
    const child = spawn("sh", ["-c", command, process.execPath, ...args], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    const exited = once(child, "exit");
    const logged = outputOf(child.stderr);
    assert.deepEqual(await exited, [1, null]);
    await eventually(() => assert.match(logged(), /^Cannot use sink stdout: standard output is closed/m));
  });
});
