// `logagent check`, `doctor` and `audit` for an entry whose rotated files go to another directory.

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { change, Server } from "../../compat/releases/groups-fixture.ts";
import { openClient, startLogstore } from "../../support/harness.ts";
import { temporaryFolder } from "../../support/process.ts";

/** An agent that has shipped line 1 of logs/app.log, has seen the start of line 2, and is stopped. */
async function stoppedAgent(stack: AsyncDisposableStack, allowed: readonly string[]) {
  const root = temporaryFolder("rotated");
  const [logs, archive] = [path.join(root, "logs"), path.join(root, "archive")];
  for (const folder of [logs, archive]) mkdirSync(folder);
  const { endpoint } = stack.use(await startLogstore());
  const allow = allowed.map((name) => `${root}/${name}/**`);
  const server = stack.use(new Server({ ip: "one", store: { endpoints: [endpoint] }, allow }, logs));
  const log = server.pathOf("app");
  const list = JSON.stringify([{ path: log, topic: "app", rotated: "../archive/*" }]);
  await change(stack.use(openClient(endpoint)), { "/logagent/one/collect_config": list });
  writeFileSync(log, "1\n2");
  await server.start();
  await server.ships("app", ["1"]);
  await server.stop();
  appendFileSync(log, "\n");
  const rotate = (name: string, next: string) => {
    renameSync(log, path.join(archive, name));
    server.write("app", next);
  };
  return { server, archive, allow, list, rotate };
}

test("the audit finds a file, and then its archive, in the directory of the rotated glob", async () => {
  await using stack = new AsyncDisposableStack();
  const { server, archive, rotate } = await stoppedAgent(stack, ["logs", "archive"]);
  const states = async () => {
    const { code, stdout, stderr } = await server.command(["audit", "--output", "json"]);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout).files.map(({ state }: { state: string }) => state);
  };
  rotate("x", "3");
  assert.deepEqual(await states(), ["moved"]);

  writeFileSync(`${archive}/x.gz`, gzipSync(readFileSync(`${archive}/x`)));
  rmSync(`${archive}/x`);
  await server.start();
  await server.ships("app", ["1", "2", "3"]);
  await server.stop();
  assert.deepEqual(await states(), ["compressed", "at its path"]);
});

test("check, doctor and audit report rotated files outside allow, until allow covers them", async () => {
  await using stack = new AsyncDisposableStack();
  const { server, archive, allow, list, rotate } = await stoppedAgent(stack, ["logs"]);
  const check = await server.command(["check", "--collect", "-"], list);
  assert.equal(check.code, 0);
  assert.match(check.stderr, /warning: .*"rotated" is not covered by the allow option/);
  assert.match((await server.command(["doctor"])).stdout, /^WARN +collect .*"rotated" is not covered/m);
  assert.equal((await server.command(["audit"])).code, 0);

  rotate("seen", "3");
  rotate("unseen", "4");
  const areReported = async () => {
    const [doctor, audit] = [await server.command(["doctor"]), await server.command(["audit"])];
    assert.deepEqual([doctor.code, audit.code], [1, 1]);
    for (const name of ["seen", "unseen"]) {
      assert.match(doctor.stdout, new RegExp(`^FAIL +sources +Cannot read \\S+/${name}: it is outside`, "m"));
      assert.match(audit.stderr, new RegExp(`Not shipped: \\S+/${name} .* outside allow`));
    }
  };
  await areReported();
  await server.start();
  await server.ships("app", ["1", "4"]);
  await server.stop();
  await areReported();

  allow.push(`${archive}/**`);
  await server.start();
  await server.ships("app", ["1", "4", "2", "3"]);
  await server.stop();
  const { code, stderr } = await server.command(["audit"]);
  assert.equal(code, 0, stderr);
});
