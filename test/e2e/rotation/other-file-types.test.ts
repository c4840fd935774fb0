// Scripts put checksums, markers and artifacts beside a log's rotated files.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { start } from "./stalled-agent.ts";

const PAUSE = "sleep 0.05";
const JOB = { log: "job-2.log", before: "mkdir done; echo 1 > job-1.log", to: "done/job-2.log", reopen: ":" };
const SERVICE = { log: "app.log", before: "mkdir done; echo 1 > app.log", reopen: "touch app.log" };

for (const [name, { entry, log, before, to, reopen }] of Object.entries({
  "a job with `rotated`": { ...JOB, entry: { path: "*.log", rotated: "done/*" } },
  "a job": { ...JOB, entry: { path: "*.log" } },
  "a service with `rotated`": {
    ...SERVICE,
    entry: { path: "app.log", rotated: "done/*" },
    to: "done/app.log.1",
  },
  "a service": { ...SERVICE, entry: { path: "app.log" }, to: "app.log.1" },
}))
  for (const [output, write] of Object.entries({
    checksum: `md5sum ${to} > ${to}.md5`,
    "checksum of the archive": `gzip ${to}; sha256sum ${to}.gz > ${to}.gz.sha256`,
    ...(log === JOB.log && { tarball: `gzip ${to}; tar czf done/job-2.tar.gz --files-from /dev/null` }),
  }))
    for (const step of ["run", "runWhileStopped"] as const)
      test(`the ${output} of ${name} is neither shipped nor a loss (${step})`, async (t) => {
        const agent = await start(t, { entries: [entry], before });
        await agent.run(`${PAUSE}; echo 2 >> ${log}; ${PAUSE}`);
        await agent[step](`mv ${log} ${to}; ${reopen}; ${write}`);
        await agent.run(":", { polls: 14 });
        await agent.runWhileStopped("touch other");
        assert.deepEqual([agent.lines(), agent.warnings()], [["1", "2"], []]);
      });

for (const file of ["job-2.env", "job-2.log.env", "job-2_result.csv"])
  test(`${file} is not shipped if it is moved with an unseen job's log`, async (t) => {
    const agent = await start(t, { entries: [{ path: "*.log", rotated: "done/*" }], before: JOB.before });
    await agent.runWhileStopped(
      `${PAUSE}; echo 2 > job-2.log; echo secret > ${file}; ${PAUSE}; mv job-2.log ${file} done/`,
    );
    await agent.run(":", { polls: 14 });
    assert.deepEqual([agent.lines(), agent.warnings()], [["1", "2"], []]);
  });

test("a file of an excluded type is not shipped, although `rotated` matches it", async (t) => {
  const entries = [{ path: "*.log", rotated: "done/*", excludePaths: ["/**/*.vars"] }];
  const agent = await start(t, { entries, before: JOB.before });
  await agent.run(`${PAUSE}; echo secret > job-1.vars; ${PAUSE}; mv job-1.vars done/; rm job-1.log`, {
    polls: 20,
  });
  assert.deepEqual([agent.lines(), agent.warnings()], [["1"], []]);
});

test("a file with settings is not shipped, although no rotated file shows the log's type", async (t) => {
  const agent = await start(t, {
    entries: [{ path: "app.log", rotated: "app.log.*" }],
    before: SERVICE.before,
  });
  await agent.runWhileStopped(`${PAUSE}; echo 2 >> app.log; echo secret > app.log.env`);
  assert.deepEqual([agent.lines(), agent.losses()], [["1", "2"], []]);
});

suite("an unseen rotated file of another type is shipped", () => {
  for (const [name, { entry, older = ":", to = "done/b.txt" }] of Object.entries<{
    entry: { rotated: string; excludePaths?: string[] };
    older?: string;
    to?: string;
  }>({
    "if no rotated file has the log's name": {
      entry: { rotated: "done/*" },
      older: "touch done/web.log.1",
      to: "done/b.json",
    },
    "if the glob names the type": {
      entry: { rotated: "done/*.{txt,json,gz}" },
      older: "touch done/app.log.1.gz",
      to: "done/b.json",
    },
    "if the glob matches the log too": { entry: { rotated: "app*" }, to: "app-b.json" },
    "if its directory is excluded": { entry: { rotated: "done/*", excludePaths: ["/**/done/*"] } },
    "if only an earlier rotation has kept the log's name": {
      entry: { rotated: "done/*" },
      older: "touch done/app.log.1",
      to: "done/b.out",
    },
    "if the extension is a weekday": {
      entry: { rotated: "done/*" },
      older: "touch done/app.log.1",
      to: "done/app.log.tue",
    },
    "if the extension is an end mark": {
      entry: { rotated: "done/*" },
      older: "touch done/app.log.1",
      to: "done/app.log.failed",
    },
    "if the extension names a generation": {
      entry: { rotated: "done/*" },
      older: "touch done/app.log.1",
      to: "done/app.log.prev",
    },
  }))
    test(name, async (t) => {
      const before = `${SERVICE.before}; ${older}; ${PAUSE}`;
      const agent = await start(t, { entries: [{ path: "app.log", ...entry }], before });
      const rotate = (path: string, line: number) => `${PAUSE}; mv app.log ${path}; echo ${line} > app.log`;
      await agent.runWhileStopped(`${rotate("done/a.txt", 2)}; ${rotate(to, 3)}`);
      assert.deepEqual([agent.lines(), agent.losses()], [["1", "2", "3"], []]);
    });
});

test("an unseen log that is renamed to another type after a move is a possible loss", async (t) => {
  const agent = await start(t, { entries: [{ path: "app.log", rotated: "done/*" }], before: SERVICE.before });
  await agent.runWhileStopped(
    `${PAUSE}; mv app.log done/; ${PAUSE}; echo 2 > app.log; ${PAUSE}; mv app.log done/app.json; ${PAUSE}; echo 3 > app.log`,
  );
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["1", "3"], ["app.log"]]);
});

test("a truncated log resumes in a copy of another type", async (t) => {
  const before = `mkdir done; touch done/app.log; seq 2000 > app.log; ${PAUSE}`;
  const agent = await start(t, { entries: [{ path: "app.log", rotated: "done/*" }], before });
  await agent.runWhileStopped(`echo a >> app.log; ${PAUSE}; cp app.log done/b.json; echo b > app.log`);
  assert.deepEqual([agent.lines().slice(1999), agent.losses()], [["2000", "a", "b"], []]);
});

const TAR = `${PAUSE}; tar czf backup/app.log.20270109.tar.gz app.log`;

for (const step of ["run", "runWhileStopped"] as const) {
  for (const [name, { first, again, tar = TAR, rotated }] of Object.entries<{
    first: string;
    again: string;
    tar?: string;
    rotated?: string;
  }>({
    "other lines": { first: "seq 500", again: "echo b" },
    "the same header": { first: "echo header", again: "printf 'header\\nb\\n'" },
    "its first lines": {
      first: ":",
      again: "echo b",
      tar: `${PAUSE}; tar czf backup/a.tgz app.log`,
      rotated: "backup/*",
    },
  }))
    test(`a tarball of a log that is then truncated and gets ${name} is a loss (${step})`, async (t) => {
      const entries = [{ path: "app.log", ...(rotated && { rotated }) }];
      const agent = await start(t, {
        entries,
        before: `mkdir backup; touch backup/app.log.1; ${first} > app.log`,
      });
      await agent[step](`${PAUSE}; echo a >> app.log; ${tar}; ${again} > app.log`);
      await agent.run(":", { polls: 20 });
      assert.deepEqual(new Set(agent.lostPaths()), new Set(["app.log"]));
    });
}
