// Each job has a log of its own, which is moved to `done/` when the job ends.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type Setup, start } from "./stalled-agent.ts";

const entries = [{ path: "*.log", rotated: "done/*" }];

test("a search examines each finished log a few times, and not once for each job [slow]", async (t) => {
  const jobs = 200;
  const before = `mkdir done; for job in $(seq ${jobs}); do echo $job > job-$job.log; done`;
  const agent = await start(t, { entries, before });
  const examined = t.mock.method(agent.owners, "rotatingTo");
  await agent.run("mv job-*.log done/", { polls: 2 });
  assert.ok(examined.mock.callCount() <= 10 * jobs, `${examined.mock.callCount()} times`);
  await agent.run(":");
  assert.equal(agent.lines().length, jobs);
  assert.deepEqual(agent.warnings(), []);
});

for (const [name, move] of Object.entries({
  moved: "mv job-2.log done/",
  "moved and compressed": "mv job-2.log done/; gzip done/job-2.log",
}))
  test(`a job's log that is created and ${name} during a stop is shipped once`, async (t) => {
    const agent = await start(t, { entries, before: "mkdir done; echo old > done/job-0.log; sleep 0.05" });
    await agent.run("echo a > job-1.log");
    await agent.runWhileStopped(`sleep 0.05; echo b > job-2.log; sleep 0.05; ${move}`);
    await agent.runWhileStopped("touch other");
    assert.deepEqual(agent.lines(), ["a", "b"]);
    assert.deepEqual(agent.warnings(), []);
  });

for (const [name, command] of Object.entries({
  "a copy under another number": "cp job-1.log done/job-2.log",
  "a copy that keeps its mtime": "echo 2 > x; sleep 0.05; cp -p x done/job-2.log",
  "a job's log that is copied and deleted": "echo 2 > job-2.log; cp job-2.log done/; rm job-2.log",
  "an archive that is written from a pipe": "gzip -c job-1.log > done/job-2.log.gz",
  "a copy beside a job's log that is moved too": "mv job-1.log done/; echo 2 > done/job-2.log",
}))
  test(`${name} is one possible loss, and is not shipped`, async (t) => {
    const agent = await start(t, { entries, before: "mkdir done; echo 1 > job-1.log" });
    await agent.runWhileStopped(`sleep 0.05; touch other; ${command}`);
    await agent.runWhileStopped("touch another");
    assert.deepEqual(agent.lines(), ["1"]);
    assert.deepEqual(agent.losses(), ["job-2.log unknown: gone before it was opened"]);
    assert.ok(agent.warnings().some(({ code }) => code === "possibly-rotated-file"));
  });

for (const [name, before] of Object.entries({
  "beside another one": "echo 1 > a7f3.log",
  "as the first one of its entry": ":",
}))
  for (const compress of [":", "gzip done/c9be.log"])
    test(`a log with a random name that is moved during a stop ${name} is a possible loss (${compress})`, async (t) => {
      const agent = await start(t, { entries, before: `mkdir done; ${before}` });
      await agent.runWhileStopped(
        `sleep 0.05; echo 2 > c9be.log; sleep 0.05; mv c9be.log done/; ${compress}`,
      );
      await agent.runWhileStopped("touch other");
      assert.ok(!agent.lines().includes("2"));
      assert.deepEqual(agent.losses(), ["c9be.log unknown: gone before it was opened"]);
    });

for (const [name, end] of Object.entries({
  "copied and deleted": "cp job-2.log done/; rm job-2.log",
  "copied with its mtime, deleted and compressed": "cp -p job-2.log done/; rm job-2.log; gzip done/job-2.log",
}))
  test(`a shipped log that is ${name} before a restart is neither reported nor repeated`, async (t) => {
    const agent = await start(t, { entries, before: "mkdir done; echo 1 > job-1.log" });
    await agent.run("echo 2 > job-2.log; sleep 0.05");
    await agent.run(end, { polls: 100 });
    await agent.runWhileStopped("touch other");
    assert.deepEqual(agent.lines(), ["1", "2"]);
    assert.deepEqual(agent.warnings(), []);
  });

for (const [name, command] of Object.entries({
  "an empty log": "touch job-2.log; mv job-2.log done/",
  "a backup": "cp job-1.log done/job-1-backup.log",
  "a rotated file of an excluded log": "mv debug.log done/debug.1.log; touch debug.log",
  "a file that the entry would not match": "echo x > done/report.csv",
}))
  test(`${name} in the directory of \`rotated\` is no loss`, async (t) => {
    const agent = await start(t, {
      entries: [{ ...entries[0]!, excludePaths: ["/**/debug.log"] }],
      before: "mkdir done; echo 1 > job-1.log; echo x > debug.log",
    });
    await agent.runWhileStopped(`sleep 0.05; touch other; ${command}`);
    assert.deepEqual(agent.losses(), []);
  });

test("an unseen job's log is no possible loss of each finished job", async (t) => {
  const agent = await start(t, { entries, before: "mkdir done; echo 1 > alpha.log; echo 2 > beta.log" });
  await agent.run("mv *.log done/");
  await agent.runWhileStopped("sleep 0.05; echo 3 > gamma.log; sleep 0.05; mv gamma.log done/");
  assert.deepEqual(agent.lostPaths(), ["gamma.log"]);
});

for (const [rotated, to] of [
  ["done/*", "done/NAME-20270109"],
  ["done/*", "done/NAME.1"],
  ["done/*", "done/NAME.ok"],
  ["*.ok", "NAME.ok"],
] as const)
  test(`a job's log that is renamed to ${to} during a stop is shipped, or reported if its name is new`, async (t) => {
    const agent = await start(t, {
      entries: [{ path: "*.log", rotated }],
      before: "mkdir done; echo 1 > job-1.log",
    });
    const job = (name: string) =>
      `echo ${name} > ${name}; sleep 0.05; mv ${name} ${to.replace("NAME", name)}`;
    await agent.runWhileStopped(`sleep 0.05; ${job("job-2.log")}; ${job("c9be.log")}`);
    assert.deepEqual([agent.lines(), agent.lostPaths()], [["1", "job-2.log"], ["c9be.log"]]);
  });

test("a job's log that is moved out of its directory during a stop is a possible loss", async (t) => {
  const agent = await start(t, {
    entries: [{ path: "a/*.log", rotated: "../done/*" }],
    before: "mkdir a done; echo 1 > a/job-1.log",
  });
  await agent.runWhileStopped("sleep 0.05; echo 2 > a/job-2.log; sleep 0.05; mv a/job-2.log done/");
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["1"], ["a/job-2.log"]]);
});

test("a program that writes only to dated names causes no loss, although `rotated` matches them", async (t) => {
  const agent = await start(t, {
    entries: [{ path: "*.log", rotated: "*.log.*" }],
    before: "echo 1 > app.log",
  });
  await agent.runWhileStopped("sleep 0.05; echo x > web.log.20270109");
  assert.deepEqual([agent.lines(), agent.warnings()], [["1"], []]);
});

const MOVED = "sleep 0.05; echo 2 > job-2.log; sleep 0.05; mv job-2.log done/";

for (const [name, { command = MOVED, ...setup }] of Object.entries<Setup & { readonly command?: string }>({
  "another entry of its directory has the same `rotated`": {
    entries: [
      { path: "job-*.log", rotated: "done/*" },
      { path: "web-*.log", rotated: "done/*", topic: "other" },
    ],
  },
  "`path` matches both directories": {
    entries: [{ path: "**/*.log", rotated: "done/*" }],
    command: "sleep 0.05; echo 2 > c9be.log; mv c9be.log done/",
  },
  "it is being compressed at the start": { command: `${MOVED}; gzip -c done/job-2.log > done/job-2.log.gz` },
}))
  test(`a job's log is shipped once if ${name}`, async (t) => {
    const agent = await start(t, { entries, before: "mkdir done; echo 1 > job-1.log", ...setup });
    await agent.runWhileStopped(command);
    assert.deepEqual(agent.lines(), ["1", "2"]);
    assert.deepEqual(agent.warnings(), []);
  });

for (const [rotated, end] of [
  ["*/*.log", "chmod 600"],
  ["*/*.gz", "gzip"],
] as const)
  test(`another entry's log stays with that entry after ${end}, although ${rotated} matches it`, async (t) => {
    const agent = await start(t, {
      entries: [
        { path: "*.log", rotated },
        { path: "pay/*.log", topic: "other" },
      ],
      before: "mkdir pay; echo 1 > job-1.log",
    });
    await agent.runWhileStopped(
      `sleep 0.05; touch x; echo 2 > pay/job-2.log; sleep 0.05; ${end} pay/job-2.log`,
    );
    assert.deepEqual([agent.lines(), agent.lines("other")], [["1", "2"], ["2"]]);
    assert.deepEqual(agent.warnings(), []);
  });

test("a job's log is a possible loss if it may also be a rotated file of another log", async (t) => {
  const agent = await start(t, {
    entries,
    before: "mkdir done; echo 1 > job-20270108.log; echo 0 > job.log; sleep 0.1",
  });
  await agent.runWhileStopped(MOVED.replaceAll("job-2", "job-20270109"));
  assert.deepEqual(agent.losses(), ["job-20270109.log unknown: gone before it was opened"]);
});

test("a job's log is shipped although an earlier file at its path in done/ was reported", async (t) => {
  const agent = await start(t, { entries, before: "mkdir done; echo 1 > job-1.log" });
  await agent.runWhileStopped("sleep 0.05; touch other; cp job-1.log done/job-2.log");
  await agent.runWhileStopped(MOVED);
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["1", "2"], ["job-2.log"]]);
});

test("a catch-all entry gets a job's log only if the job's entry doesn't ship it", async (t) => {
  const agent = await start(t, {
    entries: [...entries, { path: "**/*.log", topic: "other" }],
    before: "mkdir done; echo 1 > job-1.log",
  });
  await agent.runWhileStopped(`${MOVED}; echo 3 > c9be.log; sleep 0.05; mv c9be.log done/`);
  assert.deepEqual(
    [agent.lines().toSorted(), agent.lines("other"), agent.losses()],
    [["1", "2", "3"], ["3"], []],
  );
});

test("the archives of an uncollected subdirectory are no job's logs", async (t) => {
  const agent = await start(t, {
    entries: [{ path: "*.log", rotated: "**/*.gz" }],
    before: "mkdir nginx; echo 1 > job-1.log",
  });
  await agent.runWhileStopped(
    "sleep 0.05; touch x; cd nginx; echo x | tee db.log > db.log.1; sleep 0.05; gzip db.log.1",
  );
  assert.deepEqual([agent.lines(), agent.warnings()], [["1"], []]);
});

test("a job's log belongs to the deepest log directory above it", async (t) => {
  const agent = await start(t, {
    entries: [{ path: "{*,a/*}.log", rotated: "**/done/*" }],
    before: "mkdir -p a/done; echo 1 > job-1.log; touch a/app.log",
  });
  await agent.runWhileStopped(`sleep 0.05; touch x; cd a; ${MOVED}`);
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["1"], ["a/job-2.log"]]);
});

test("a log's copy is no job's log, although the glob matches its name", async (t) => {
  const agent = await start(t, { entries, before: "mkdir done; echo 1 > app.log; touch app.7.log" });
  await agent.runWhileStopped("sleep 0.05; touch other; cp app.log done/app.1.log");
  await agent.run(": > app.log; echo 2 >> app.log");
  assert.deepEqual(agent.lines(), ["1", "2"]);
});

suite("a new file that `rotated` matches is not shipped", () => {
  const cases: Record<string, Setup & { readonly command: string }> = {
    "if it is a copy under an unrelated name": { command: "cp job-1.log done/20270109.log" },
    "if it is an excluded log": {
      entries: [{ path: "*.log", rotated: "done/*", excludePaths: ["/**/secret.log", "/**/job-3.log"] }],
      command:
        "echo x | tee secret.log > job-3.log; sleep 0.05; mv secret.log done/secret.1.log; mv job-3.log done/",
    },
    "if it is in an excluded directory": {
      entries: [{ path: "**/*.log", rotated: "*/*.gz", excludePaths: ["/**/pay/**"] }],
      command: "mkdir pay; echo x > pay/job-2.log; sleep 0.05; gzip pay/job-2.log",
    },
    "if it only accompanies a log": {
      command: "echo x > job-2.log.json; sleep 0.05; mv job-2.log.json done/",
    },
    "if it is in a subdirectory that only a wildcard matches": {
      entries: [{ path: "*.log", rotated: "**/*.gz" }],
      command: "mkdir pay; echo x > pay/job-2.log.1; sleep 0.05; gzip pay/job-2.log.1",
    },
    "if it is outside the log's directory": {
      entries: [{ path: "a/*.log", rotated: "../done/*" }],
      before: "mkdir a b done; echo 1 > a/job-1.log",
      command: "echo x > b/job-2.log; sleep 0.05; mv b/job-2.log done/; touch a/other",
    },
    "if another entry rotates to it too": {
      entries: [...entries, { path: "b/*.log", rotated: "../done/*", topic: "other" }],
      before: "mkdir b done; echo 1 > job-1.log",
      command: "echo x > b/job-2.log; sleep 0.05; mv b/job-2.log done/",
    },
  };
  for (const [name, { command, ...setup }] of Object.entries(cases))
    test(name, async (t) => {
      const agent = await start(t, { entries, before: "mkdir done; echo 1 > job-1.log", ...setup });
      await agent.runWhileStopped(`sleep 0.05; touch other; ${command}`);
      assert.deepEqual(agent.lines(), ["1"]);
    });
});

for (const first of ["app.0.log", "app.1.log"])
  test(`without rotated, the move of ${first} shows where the next numbers go`, async (t) => {
    const agent = await start(t, { before: `mkdir old; echo 1 > ${first}` });
    await agent.runWhileStopped(
      `sleep 0.05; echo 2 > app.2.log; mv ${first} old/; echo 3 > app.3.log; sleep 0.05; mv app.2.log old/`,
    );
    assert.deepEqual(agent.lines().toSorted(), ["1", "2", "3"]);
  });

for (const end of [":", "gzip job-2.log.failed"])
  test(`without rotated, a log that gets an end mark during a stop is a possible loss (${end})`, async (t) => {
    const agent = await start(t, { before: "echo 1 > job-1.log" });
    await agent.runWhileStopped(
      `sleep 0.05; echo 2 > job-2.log; sleep 0.05; mv job-2.log job-2.log.failed; ${end}`,
    );
    await agent.runWhileStopped("touch other");
    assert.deepEqual([agent.lines(), agent.lostPaths()], [["1"], ["job-2.log"]]);
    assert.ok(agent.warnings().some(({ code }) => code === "possibly-rotated-file"));
  });

const mark = (path: string) => `echo rc=0 > status; sleep 0.05; mv status ${path}`;

for (const [name, command] of Object.entries({
  "that is written in place": "date > job-2.log.failed; touch job-3.log.ok",
  "beside its log": mark("job-1.log.done"),
  "beside its log's archive": `echo 1 > job-2.log; sleep 0.05; gzip job-2.log; ${mark("job-2.log.done")}`,
  "that is excluded": mark("job-2.log.complete"),
}))
  test(`a marker ${name} is no job's log`, async (t) => {
    const entries = [{ path: "*.log", excludePaths: ["/**/*.complete"] }];
    const agent = await start(t, { entries, before: "echo 1 > job-1.log" });
    await agent.runWhileStopped(`sleep 0.05; ${command}`);
    assert.deepEqual([new Set(agent.lines()), agent.losses()], [new Set(["1"]), []]);
  });

test("a marker is no job's log if inotify has shown no such log", async (t) => {
  const agent = await start(t, { before: "echo 1 > job-1.log" });
  await agent.run("sleep 0.05", { polls: 20 });
  await agent.run(mark("job-2.log.done"), { polls: 20 });
  assert.deepEqual([agent.lines(), agent.warnings()], [["1"], []]);
});

for (const step of ["run", "runWhileStopped"] as const)
  test(`a compressed run is shipped although the deleted one before it had the same lines (${step})`, async (t) => {
    const agent = await start(t, { before: "echo ok > job-20270107.log" });
    await agent[step](
      "sleep 0.05; echo ok > job-20270108.log; sleep 0.05; gzip job-20270108.log; rm job-20270107.log",
    );
    assert.deepEqual(agent.lines(), ["ok", "ok"]);
  });

for (const end of ["gzip $log", "mv $log $log.1"])
  test(`a wider glob ships what the old one covered during the stop, and nothing older (${end})`, async (t) => {
    const entries = [{ path: "job-*.log" }];
    const agent = await start(t, { entries, before: "echo 1 > job-1.log" });
    await agent.runWhileStopped(() => {
      agent.exec(
        `for log in job-2.log web.log; do sleep 0.05; echo $log > $log; sleep 0.05; ${end}; done; sleep 0.05`,
      );
      entries[0] = { path: "*.log" };
    });
    await agent.runWhileStopped("touch other");
    assert.deepEqual([agent.lines(), agent.losses()], [["1", "job-2.log"], []]);
  });

for (const [before, file, after] of [
  ["{,done/}*.log", "done/job-1.log", { path: "*.log", rotated: "done/*" }],
  ["*.log*", "web.log.1", { path: "*.log" }],
  ["*.log*", "job-1.log.ok", { path: "*.log" }],
] as const)
  test(`a shipped ${file} that is compressed while the glob is narrowed is neither repeated nor reported`, async (t) => {
    const entries: { path: string; rotated?: string }[] = [{ path: before }];
    const agent = await start(t, { entries, before: "mkdir done; echo 2 > job-2.log" });
    await agent.run(`sleep 0.05; echo 1 > ${file}`);
    await agent.runWhileStopped(() => {
      agent.exec(`sleep 0.05; gzip ${file}; touch other; sleep 0.05`);
      entries[0] = after;
    });
    await agent.runWhileStopped("touch another");
    assert.deepEqual([agent.lines(), agent.losses()], [["2", "1"], []]);
  });
