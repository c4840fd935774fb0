import assert from "node:assert/strict";
import { appendFileSync, readFileSync, renameSync } from "node:fs";
import { test } from "node:test";
import { CONFIG_KEY, startAgent, startLogstore } from "../support/harness.ts";
import { eventually, runBin, temporaryFolder } from "../support/process.ts";

const PATIENT = { timeoutMs: 60_000 } as const;

test("logctl put starts and stops tail tasks, whose lines reach the output once through a rotation and a restart", async () => {
  const out = temporaryFolder("out");
  await using store = await startLogstore();
  await using agent = await startAgent({ endpoint: store.endpoint, sink: { type: "file", path: out } });
  const log = (topic: string) => `${agent.logs}/${topic}.log`;
  const collect = async (...topics: string[]) => {
    const config = JSON.stringify(topics.map((topic) => ({ path: log(topic), topic })));
    const { code, stderr } = await runBin("logctl", [
      "--endpoints",
      store.endpoint,
      "put",
      CONFIG_KEY,
      config,
    ]);
    assert.equal(code, 0, stderr);
  };
  const shipped = (topic: string, text: string) =>
    eventually(() => assert.equal(readFileSync(`${out}/${topic}.log`, "utf8"), text), PATIENT);

  appendFileSync(log("web"), "web 1\n");
  appendFileSync(log("jobs"), "jobs 1\n");
  await collect("web");
  await shipped("web", "web 1\n");

  appendFileSync(log("web"), "web 2\n");
  renameSync(log("web"), `${log("web")}.1`);
  appendFileSync(log("web"), "web 3\n");
  await shipped("web", "web 1\nweb 2\nweb 3\n");

  await collect("jobs");
  await shipped("jobs", "jobs 1\n");
  await eventually(async () => assert.ok(!(await agent.tasks()).includes(log("web"))), PATIENT);

  // A stop ships what is on disk, so it would ship this line if the task were still running.
  appendFileSync(log("web"), "web 4\n");
  assert.equal((await agent.running().stop()).code, 0);
  appendFileSync(log("jobs"), "jobs 2\n");
  await agent.restart();
  await shipped("jobs", "jobs 1\njobs 2\n");
  await shipped("web", "web 1\nweb 2\nweb 3\n");
});
