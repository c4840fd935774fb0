// Real programs and the real inotify. The agent is stalled while a command runs.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { closeSync, openSync, writeSync } from "node:fs";
import { basename } from "node:path";
import { suite, type TestContext, test } from "node:test";
import { inspect } from "../../../logagent/inputs/file/commands/inspect.ts";
import { NameLog, TRACKED_FILES_MAX } from "../../../logagent/inputs/file/discovery/name-log.ts";
import { watchedFoldersMax } from "../../../logagent/inputs/file/discovery/watch-limits.ts";
import { Watcher } from "../../../logagent/inputs/file/discovery/watcher.ts";
import { HeldFiles } from "../../../logagent/inputs/file/registry/held-files.ts";
import { NameEvidence } from "../../../logagent/inputs/file/scan/name-evidence.ts";
import { ScanPlanner } from "../../../logagent/inputs/file/scan/planner.ts";
import type { StopGoal } from "../../../logagent/inputs/stop-goal.ts";
import { type Setup, start } from "./stalled-agent.ts";

suite("a file that the agent never saw at its path is shipped without a warning", () => {
  const cases: Record<string, Setup & { readonly command: string }> = {
    "after two renames": { command: "echo 1 > a.log; mv a.log x; mv x done-4711" },
    "if it is renamed onto a log": { command: "echo 1 > part.log; mv part.log a.log" },
    "if it is compressed": { command: "echo 1 > a.log; gzip a.log" },
    "if its new name is excluded": {
      entries: [{ path: "*", excludePaths: ["/**/*.done"] }],
      command: "echo 1 > a; mv a a.done",
    },
    "if it is moved to a directory that another entry watches": {
      entries: [{ path: "a/*.log" }, { path: "b/*.txt" }],
      before: "mkdir a b",
      command: "echo 1 > a/a.log; mv a/a.log b/x; mv b/x b/y",
    },
    "if its directory is renamed": {
      entries: [{ path: "*/*.log" }],
      before: "mkdir a",
      command: "echo 1 > a/a.log; mv a b",
    },
    "if it is created just after a directory above it was renamed": {
      entries: [{ path: "*/log/*.log" }],
      before: "mkdir -p app.new/log",
      command: "mv app.new app; echo 1 > app/log/a.log",
    },
    "and another program's file that takes its name is not": {
      command: "echo 1 > a.log; mv a.log x; mv x y; echo 2 > x",
    },
  };
  for (const [name, setup] of Object.entries(cases))
    test(name, async (t) => {
      const agent = await start(t, setup);
      await agent.run(setup.command);
      assert.deepEqual([agent.lines(), agent.warnings()], [["1"], []]);
    });
});

suite("rotations by hard link", () => {
  const thrice = (log: string, rotate: string) =>
    `for i in 1 2 3; do sleep 0.03; echo $i >> ${log}; sleep 0.03; ${rotate}; done; echo 4 >> ${log}`;
  const multilog = "mv current previous; : > current; ln previous @400000006b3f1e2a0000000$i.s; rm previous";
  for (const path of ["current", "*"])
    test(`raise no alarm with multilog and ${path}`, async (t) => {
      const agent = await start(t, { entries: [{ path }], before: "echo 0 > current" });
      await agent.run(thrice("current", multilog));
      assert.deepEqual([agent.lines(), agent.warnings()], [["0", "1", "2", "3", "4"], []]);
    });

  const rotatelogs = ": > a-2027010$i.log; rm -f a.log; ln a-2027010$i.log a.log";
  for (const path of ["a.log", "*.log"])
    test(`raise no alarm with rotatelogs -L and ${path}`, async (t) => {
      const agent = await start(t, { entries: [{ path }] });
      await agent.run(`for i in 1 2 3; do ${rotatelogs}; echo $i >> a.log; sleep 0.03; done`);
      assert.deepEqual([agent.lines(), agent.warnings()], [["1", "2", "3"], []]);
    });

  test("raise no alarm with rotatelogs -L, Unix times and two logs", async (t) => {
    const agent = await start(t);
    const rotate = ": > $log.179945280$i; rm -f $log; ln $log.179945280$i $log; echo $log $i >> $log";
    await agent.run(`for i in 1 2; do for log in a.log b.log; do ${rotate}; sleep 0.03; done; done`);
    const lines = ["a.log 1", "a.log 2", "b.log 1", "b.log 2"];
    assert.deepEqual([agent.lines().toSorted(), agent.warnings()], [lines, []]);
  });

  const lostLog = "rm a.log; echo 1 > a.log; rm a.log; echo 2 > a.log";
  const linkTo = (target: string) => `: > ${target}; rm -f a.log; ln ${target} a.log; echo x >> a.log`;
  for (const [name, command] of Object.entries({
    "follows a copied one": `cp a.log a-20270101.log; sleep 0.05; chmod 640 a-20270101.log; ${lostLog}`,
    "follows a linked one": `ln a.log a-20270101.log; ${lostLog}`,
    "is between two linked ones": `ln a.log a-20270101.log; ${lostLog}; ln a.log a-20270102.log`,
    "is a link to a reused name": ["a.log.1", "a.log.2", "a.log.1"].map(linkTo).join("; "),
    "is a link to a truncated file": ["a-20270101.log", "a-20270101.log"].map(linkTo).join("; "),
    "is a link to a replaced file": `${linkTo("a-20270101.log")}; rm a-2*; ${linkTo("a-20270101.log")}`,
  }))
    test(`don't excuse a deleted log that ${name}`, async (t) => {
      const agent = await start(t, { entries: [{ path: "a.log" }], before: "echo 0 > a.log" });
      await agent.run(command);
      assert.ok(agent.losses().includes("a.log unknown: gone before it was opened"));
    });

  test("lose no line with ln and rm", async (t) => {
    const agent = await start(t, { before: "echo 0 > a.log" });
    await agent.run(thrice("a.log", "ln a.log a.log.$i; rm a.log; : > a.log"));
    assert.deepEqual(agent.lines(), ["0", "1", "2", "3", "4"]);
  });

  for (const copy of [
    "cp a.log a.log.1",
    "cp -p a.log a.log.1",
    "cp a.log a.log.1; mv a.log.1 a.log.2",
    "cp a.log a.log.1; sleep 0.05; chmod 640 a.log.1",
  ])
    test(`are not assumed for a log that is written and deleted after \`${copy}\``, async (t) => {
      const agent = await start(t);
      await agent.run(`echo 1 > a.log; sleep 0.05; ${copy}; echo 2 >> a.log; rm a.log; : > a.log`);
      assert.ok(agent.losses().includes("a.log unknown: gone before it was opened"));
    });
});

suite("an unseen rotated file arrives once from its archive, without an alarm, if logrotate's shred", () => {
  const rotate = "for i in 1 2; do sleep 0.03; mv a.log a.log.$((3 - i)); sleep 0.03; echo $i > a.log; done";
  for (const [state, shred] of Object.entries({
    "has overwritten it": "gzip -k a.log.1; shred a.log.1",
    "has emptied it": "gzip -k a.log.1; : > a.log.1",
  }))
    for (const when of ["before", "during"])
      test(`${state} ${when} the scan`, async (t) => {
        const agent = await start(t, { before: "echo 0 > a.log" });
        const { plan } = ScanPlanner.prototype;
        const { mock } = t.mock.method(ScanPlanner.prototype, "plan");
        mock.mockImplementationOnce(function (this: ScanPlanner, options) {
          if (when === "during") agent.exec(shred);
          return plan.call(this, options);
        });
        await agent.run(when === "before" ? `${rotate}; ${shred}` : rotate, { polls: 1 });
        await agent.run("rm a.log.1", { polls: 15 });
        assert.deepEqual([agent.lines(), agent.warnings()], [["0", "1", "2"], []]);
      });
});

suite("a file with a generated name that came and went while no task ran is a possible loss", () => {
  const slowly = (...commands: readonly string[]) => commands.map((one) => `sleep 0.05; ${one}`).join("; ");
  const missed = "unknown: another file may have been at the path";

  test("if it was the target of an idle symlink", async (t) => {
    const agent = await start(t, { before: "echo 0 > run-kqzx.out; ln -s run-kqzx.out a.log" });
    await agent.run("sleep 1.3", { polls: 20 });
    await agent.runWhileStopped(
      slowly(
        "echo 1 > run-bmwe.out; ln -sfn run-bmwe.out a.log",
        "echo 2 > run-hpvt.out; ln -sfn run-hpvt.out a.log",
      ),
    );
    assert.deepEqual([agent.lines(), agent.losses()], [["0", "2"], [`a.log ${missed}`]]);
  });

  test("if its log is named like a rotated file of another", async (t) => {
    const agent = await start(t, { before: "echo 0 > web-2.log; echo x > web.log" });
    await agent.run(slowly("echo y >> web.log"));
    await agent.runWhileStopped(
      slowly("mv web-2.log done-kqzx", "echo 1 > web-2.log", "mv web-2.log done-bmwe", "echo 2 > web-2.log"),
    );
    assert.deepEqual(agent.losses(), [`web-2.log ${missed}`]);
  });
});

suite("a possible loss names a new file that", () => {
  for (const [name, command] of Object.entries({
    "is deleted": "echo 1 > a.log; rm a.log",
    "is renamed and deleted": "echo 1 > a.log; mv a.log x; rm x",
    "is renamed and overwritten": "echo 1 > a.log; mv a.log x; echo 2 > y; mv y x",
    "is moved out of the watched directories": "echo 1 > a.log; mv a.log ..",
    "is moved in and deleted": "echo 1 > ../x; mv ../x a.log; rm a.log",
  }))
    test(name, async (t) => {
      const agent = await start(t);
      await agent.run(command);
      assert.deepEqual([agent.lines(), agent.losses()], [[], ["a.log unknown: gone before it was opened"]]);
    });
});

suite("a scan lists a log in a new directory, and before the scan has ended", () => {
  const cases = {
    "the directory is deleted": ["rm -r p", [], ["p/j/a.log"]],
    "the log is deleted": ["rm p/j/a.log", [], ["p/j/a.log"]],
    "the log is compressed": ["gzip p/j/a.log", ["1"], []],
    "the log is renamed": ["mv p/j/a.log p/j/done", ["1"], []],
    "the directory is renamed": ["mv p/j p/k", ["1"], []],
    "its parent is renamed": ["mv p q", ["1"], []],
  } as const;
  for (const path of ["**/*.log", "*/*/a.log"])
    for (const [name, [command, lines, lost]] of Object.entries(cases))
      test(`${name}, with ${path}`, async (t) => {
        const agent = await start(t, { entries: [{ path }] });
        const { enter } = Watcher.prototype;
        const { mock } = t.mock.method(
          Watcher.prototype,
          "enter",
          function (this: Watcher, ...args: Parameters<typeof enter>) {
            enter.apply(this, args);
            if (basename(args[1]) !== "z") return;
            mock.restore();
            agent.exec(command);
          },
        );
        await agent.run("sleep 0.03; mkdir -p p/j z; echo 1 > p/j/a.log", { polls: 20 });
        assert.deepEqual([agent.lines(), agent.lostPaths()], [lines, lost]);
      });
});

suite("Log4j rotates a log into a new month's directory, and after a scan has listed it there", () => {
  const rotated = "2027-01/app-2027-01-01-1.log";
  const rotate = `sleep 0.03; echo 2 >> app.log; mkdir 2027-01 z; mv app.log ${rotated}; echo 3 > app.log`;
  const compress = `gzip -c ${rotated} > ${rotated}.gz`;
  for (const path of ["**/*.log", "**/*.log*"])
    for (const [name, [before, after]] of Object.entries({
      "compresses it": [":", `${compress}; rm ${rotated}`],
      "finishes compressing it": [compress, `rm ${rotated}`],
    }))
      test(`${name}, with ${path}`, async (t) => {
        const agent = await start(t, { entries: [{ path }], before: "echo 1 > app.log" });
        const { listed } = NameEvidence.prototype;
        const { mock } = t.mock.method(NameEvidence.prototype, "listed");
        mock.mockImplementationOnce(function (this: NameEvidence, paths) {
          assert.ok(paths.some((one) => one.endsWith(rotated)));
          agent.exec(after!);
          listed.call(this, paths);
        });
        await agent.run(`${rotate}; ${before}`, { polls: 20 });
        assert.deepEqual([agent.lines(), agent.losses()], [["1", "2", "3"], []]);
      });
});

test("an earlier archive doesn't stand for a log that is deleted after a scan has listed it", async (t) => {
  const agent = await start(t, { entries: [{ path: "**/*.log" }] });
  const { listed } = NameEvidence.prototype;
  const { mock } = t.mock.method(NameEvidence.prototype, "listed");
  mock.mockImplementationOnce(function (this: NameEvidence, paths) {
    listed.call(this, paths);
    agent.exec("rm d/job.log");
  });
  await agent.run("sleep 0.03; mkdir d; echo 1 > d/job.log; gzip d/job.log; sleep 0.03; echo 2 > d/job.log", {
    polls: 20,
  });
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["1"], ["d/job.log"]]);
});

test("a shipped log that is moved into a new directory and deleted there is no loss", async (t) => {
  const agent = await start(t, { entries: [{ path: "**/*.log" }], before: "echo 1 > a.log" });
  await agent.run("sleep 0.03; mkdir old; mv a.log old/", { polls: 3 });
  await agent.run("rm -r old", { polls: 30 });
  assert.deepEqual([agent.lines(), agent.losses()], [["1"], []]);
});

suite("a directory that comes and goes unseen", () => {
  const job = (folder: string) => `mkdir -p ${folder}; echo 1 > ${folder}/a.log`;
  for (const [path, command, pattern] of [
    ["*/*.log", `${job("j")}; rm -r j`, "j/*.log"],
    ["*/*/a.log", `${job("j/k")}; rm -r j`, "j/*/a.log"],
    ["*/a.log", `rm -r d; ${job("d")}; rm -r d; mkdir d`, "d/a.log"],
    ["j?/a.log", `${job("j1")}; mv j1 j2; rm -r j2`, "j2/a.log"],
    ["j*/a.log", `${job("j1")}; mv j1 done`, "j1/a.log"],
  ] as const)
    test(`is a possible loss of ${path}`, async (t) => {
      const agent = await start(t, { entries: [{ path }], before: "mkdir d" });
      await agent.run(command);
      assert.deepEqual(agent.lostPaths(), [pattern]);
    });

  test("is reported only by the entry that would ship its logs", async (t) => {
    const agent = await start(t, { entries: [{ path: "j*/a.log" }, { path: "*/a.log", topic: "u" }] });
    await agent.run(`${job("j")}; rm -r j`);
    assert.deepEqual(agent.lostPaths(), ["j/a.log"]);
  });

  test("is reported only for a selected pod", async (t) => {
    const kubernetes = { namespaces: ["shop"], annotations: [], hints: false, timeoutMs: 1_000 };
    const entries = [{ path: "var/log/pods/*/*/*.log", kubernetes }];
    const agent = await start(t, { entries, before: "mkdir -p var/log/pods" });
    const [other, shop] = ["other", "shop"].map((one) => `var/log/pods/${one}_p_${randomUUID()}`);
    await agent.run(`mkdir ${other} ${shop}; rmdir ${other} ${shop}`);
    assert.deepEqual(agent.lostPaths(), [`${shop}/*/*.log`]);
  });

  for (const [path, excluded, lost] of [
    ["*/*.log", "[0-9]*.log", "j/*.log"],
    ["*/*.log", "[!0-9]*.log", "j/*.log"],
    ["*/*.log", "?.log", "j/*.log"],
    ["*/*.log", "[0-9a-f]*.log", "j/*.log"],
    ["*/{a,b}.log", "a.log", "j/b.log"],
    ["*/[a-z]*.log", "[!a-y]*.log", "j/[a-z]*.log"],
  ] as const)
    test(`is a possible loss of ${path} if only ${excluded} is excluded`, async (t) => {
      const agent = await start(t, { entries: [{ path, excludePaths: [`/**/${excluded}`] }] });
      await agent.run("mkdir j; rmdir j");
      assert.deepEqual(agent.lostPaths(), [lost]);
    });

  for (const [name, path, commands] of [
    ["only ** matches it", "**/*.log", ["mkdir j; rmdir j"]],
    ["the glob doesn't match it", "job-*/*.log", ["mkdir j; rmdir j"]],
    ["it or its logs are excluded", "*/*.log", ["mkdir cache spool; rmdir cache spool"]],
    ["its numbered logs are excluded", "*/w[0-9].log", ["mkdir spool; rmdir spool"]],
    ["it has a temporary name", "*/*.log", ["mkdir j.lock; rmdir j.lock; rmdir $(mktemp -d -p .)"]],
    ["it is renamed", "*/*.log", [`${job("j")}; mv j k`]],
    ["a scan has entered it", "*/*.log", [job("j"), "rm -r j"]],
    ["a scan has entered it under another name", "*/*.log", [job("j"), "mv j k; rm -r k"]],
  ] as const)
    test(`is no loss if ${name}`, async (t) => {
      const agent = await start(t, {
        entries: [{ path, excludePaths: ["/**/cache/**", "/**/spool/*.log"] }],
      });
      for (const command of commands) await agent.run(command);
      assert.deepEqual(agent.losses(), []);
    });
});

suite("the rest of a secret is masked after a missed file", () => {
  const entries = [
    { path: "*.log", container: "cri" as const, redact: [{ pattern: "token=\\w+", replacement: "***" }] },
  ];
  const row = (text: string) => `echo 2027-01-01T00:00:00Z stdout ${text} >> 0.log`;
  const rotate = (to: number) => `mv 0.log 0.log.20270101-00000${to}`;
  const missed = [row("P token=abc"), "rm 0.log"];
  const rest = [row("F SECRET"), row("F last")];
  const cases = {
    "that follows an empty one": [[rotate(1), ": > 0.log"], [rotate(2), ...missed], rest],
    "between a compressed and an empty one": [
      [rotate(1), row("F second"), rotate(2), ...missed, ": > 0.log", "gzip *2"],
      [rotate(3), ...rest],
    ],
  };
  for (const [name, rounds] of Object.entries(cases))
    test(name, async (t) => {
      const agent = await start(t, { entries, before: row("F first") });
      for (const round of rounds) await agent.run(round.join("; sleep 0.03; "), { polls: 20 });
      assert.deepEqual(agent.lines().slice(-2), ["***", "last"]);
    });
});

test("a container's log that Podman replaces unread at max-size is a possible loss", async (t) => {
  const row = (text: string) => `echo 2027-01-01T00:00:00Z stdout F ${text} >> ctr.log`;
  const rotate = ": > ctr.log.tmp; mv ctr.log.tmp ctr.log";
  const agent = await start(t, { entries: [{ path: "ctr.log", container: "cri" }], before: row("0") });
  await agent.run([rotate, row("1")].join("; "), { polls: 20 });
  assert.deepEqual(agent.losses(), []);
  await agent.run([rotate, row("2"), rotate, row("3")].join("; "), { polls: 20 });
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["0", "1", "3"], ["ctr.log"]]);
});

test("an atomic write in an entry for containers is no loss", async (t) => {
  const agent = await start(t, { entries: [{ path: "*.json", container: "auto" }] });
  await agent.run("for i in 1 2 3; do echo $i > .tmp-config$i; mv .tmp-config$i config.json; done");
  assert.deepEqual(agent.losses(), []);
});

for (const renames of ["mv a b; mv b c", "mv a t; mv z a; mv t c"])
  test(`a new log is no loss right after ${renames}`, async (t) => {
    const agent = await start(t, { entries: [{ path: "*/log/*.log" }], before: "mkdir -p a/log z/log" });
    await agent.run(`${renames}; echo 1 > c/log/job.log`, { polls: 25 });
    assert.deepEqual([agent.lines(), agent.losses()], [["1"], []]);
  });

test("an earlier rename of a directory does not excuse a log that leaves with the next one", async (t) => {
  const before = "mkdir -p cur/log; echo 1 > cur/log/job.log";
  const agent = await start(t, { entries: [{ path: "*/log/*.log" }], before });
  await agent.run("mv cur run1; mkdir -p cur/log", { polls: 25 });
  await agent.run("mv cur .run2; echo 2 > .run2/log/job.log", { polls: 25 });
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["1"], ["cur/log/job.log"]]);
});

test("a short-lived log below a directory that was just renamed is a possible loss", async (t) => {
  const agent = await start(t, { entries: [{ path: "*/log/*.log" }], before: "mkdir -p a/log" });
  await agent.run("mv a b; echo 1 > b/log/job.log; rm b/log/job.log");
  assert.equal(agent.losses().length, 1);
});

test("a known archive does not stand for a file whose name it is given", async (t) => {
  const agent = await start(t, { before: "echo 0 > a.log" });
  await agent.run("mv a.log a.log.1; gzip a.log.1; : > a.log", { polls: 20 });
  await agent.run("echo 1 > b.log; mv a.log.1.gz b.log.gz; rm b.log", { polls: 20 });
  assert.deepEqual(agent.lostPaths(), ["b.log"]);
});

test("an archive does not stand for an earlier file whose archive it has replaced", async (t) => {
  const agent = await start(t);
  await agent.run("echo 1 > a.log; gzip a.log; sleep 0.03; echo 2 > a.log; gzip -f a.log", { polls: 20 });
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["2"], ["a.log"]]);
});

suite("there is no loss record after", () => {
  const logrotate = (options: string, times = 3) =>
    `printf '%s\\n' "$PWD/a.log {" 'rotate 9' ${options} '}' > ../conf; chmod 644 ../conf; for i in $(seq ${times}); do echo line $i >> a.log; sleep 0.03; logrotate -f -s ../state ../conf; done`;
  const cases: readonly (readonly [name: string, command: string])[] = [
    ["sed -i", "sed -i s/0/1/ a.log; sed -i s/1/2/ a.log"],
    [
      "the calls of Vim",
      ": > .a.log.swp; for i in 1 2; do : > 4913; rm 4913; mv a.log a.log~; echo $i > a.log; rm a.log~; done; rm .a.log.swp",
    ],
    ["the calls of rsync", "for i in 1 2; do echo $i > .a.log.Xy12a$i; mv .a.log.Xy12a$i a.log; done"],
    ["atomic writes", "for i in 1 2 3; do echo $i > next.log; mv next.log a.log; done"],
    ["lock files and directories", "touch a.lock a.pid; mkdir d.log; rm -r a.lock a.pid d.log"],
    ["an excluded file", "echo 1 > debug.log; rm debug.log"],
    ["an open log is moved back and deleted", "mv a.log x; mv x a.log; rm a.log"],
    [
      "the kubelet's rotation",
      "r=a.log.20270101-101010; mv a.log $r; : > a.log; gzip -c $r > $r.tmp; mv $r.tmp $r.gz; rm $r",
    ],
    ["logrotate with compress", logrotate("create compress")],
    ["logrotate with olddir", logrotate("create compress delaycompress 'olddir old'")],
    ["logrotate with dateext", `rm a.log; ${logrotate("nocreate dateext", 1)}`],
    ["logrotate with copytruncate", logrotate("copytruncate compress", 1)],
  ];
  for (const [name, command] of cases) {
    for (const path of ["*.log", "{*,.*}"])
      test(`${name}, with ${path}`, async (t) => {
        const entries = [{ path, excludePaths: ["/**/debug.log"] }];
        const agent = await start(t, { entries, before: "mkdir old; echo 0 > a.log" });
        await agent.run(command);
        assert.deepEqual(agent.losses(), []);
      });
  }

  for (const [path, option] of [
    ["*.log", "'extension .log'"],
    ["**", "'olddir old'"],
    ["**", "'olddir old' dateext"],
  ] as const)
    for (const before of ["echo 0 > a.log", ":"])
      test(`the compression of a copy that ${path} matches, with ${option}, after \`${before}\``, async (t) => {
        const agent = await start(t, { entries: [{ path }], before: `mkdir old; ${before}` });
        await agent.run(logrotate(`copytruncate compress ${option}`, 1), { polls: 20 });
        assert.deepEqual([agent.lines().at(-1), agent.losses()], ["line 1", []]);
      });

  test("the end of a FIFO, a dangling symlink or an ignored file that a scan has seen", async (t) => {
    const agent = await start(t, { entries: [{ path: "*.log", ignoreOlderThanSeconds: 60 }] });
    await agent.run(
      "mkfifo a.log; ln -s none b.log; echo 1 | tee c.log > d.log; touch -d 2001-01-01 c.log d.log",
    );
    await agent.run("rm a.log b.log c.log; mv d.log x");
    assert.deepEqual([agent.lines(), agent.losses()], [[], []]);
  });
});

test("another entry that matches the new name continues from the checkpoint", async (t) => {
  const agent = await start(t, {
    entries: [{ path: "*.log" }, { path: "*.txt", topic: "u" }],
    before: "echo 1 > a.log",
  });
  await agent.run("mv a.log b.txt; echo 2 >> b.txt; echo 3 > c.log; mv c.log d.txt");
  assert.deepEqual([agent.lines().toSorted(), agent.warnings()], [["1", "2", "3"], []]);
  assert.deepEqual(
    agent.tasks.map(({ status }) => status.linesAcked),
    [1, 2],
  );
});

test("a backlog outside allow gets one loss record with its range", async (t) => {
  const agent = await start(t, { allow: "*.log" });
  await agent.run("echo 1 > a.log; mv a.log done", { polls: 25 });
  const expected = ["unknown", 2].map((to) => `a.log ${to}: renamed to a path outside allow`);
  assert.deepEqual([agent.lines(), agent.losses()], [[], expected]);
  assert.ok(agent.tasks[0]?.status.problems.every(({ code }) => code !== "path-not-allowed"));
});

test("an isolated new, deleted or missed log causes no full scan", async (t) => {
  const agent = await start(t, { before: "echo 1 | tee a.log > b.log" });
  const { mock } = t.mock.method(ScanPlanner.prototype, "plan");
  for (const command of ["echo 2 > c.log", "rm c.log", "echo 3 > d.log; rm d.log"])
    await agent.run(command, { polls: 1, everyMs: 150 });
  assert.deepEqual([mock.callCount(), agent.losses()], [0, ["d.log unknown: gone before it was opened"]]);
});

test("the log of names is bounded", () => {
  const log = new NameLog({ isLog: () => true, isContainerLog: () => false, mayBeRotated: () => false }, 0);
  for (let file = 0; file <= TRACKED_FILES_MAX; file += 1)
    log.add({ kind: "name", change: "created", path: `/${file}` });
  assert.equal(log.files.size, TRACKED_FILES_MAX);
});

test("a new log that waits because it looks like a copy is not deleted silently", async (t) => {
  const agent = await start(t, { before: "echo header > a.log; echo 1 >> a.log" });
  await agent.run("sleep 0.02; echo header > a2.log");
  await agent.run("sleep 2.1");
  await agent.run("echo 2 >> a2.log; rm a2.log");
  assert.deepEqual(
    [agent.lines(), agent.losses()],
    [["header", "1"], ["a2.log unknown: gone before it was opened"]],
  );
});

test("a dated log beside an undated one is not deleted silently", async (t) => {
  const agent = await start(t, { before: "echo 1 > a.log" });
  await agent.run("echo 2 > a-2027-01-01.log; rm a-2027-01-01.log");
  assert.deepEqual(agent.losses(), ["a-2027-01-01.log unknown: gone before it was opened"]);
});

test("a log is found at once after a directory above it was replaced", async (t) => {
  const agent = await start(t, {
    entries: [{ path: "x/y/*.log" }],
    before: "mkdir -p x/y; echo 1 > x/y/a.log",
  });
  await agent.run("mv x old; mkdir -p x/y; echo 2 > x/y/b.log", { polls: 1 });
  await agent.run("rm x/y/b.log");
  assert.deepEqual([agent.lines(), agent.losses()], [["1", "2"], []]);
});

for (const bytes of [0, 30])
  test(`the rest of a line is masked after an unseen archive that is cut to ${bytes} bytes`, async (t) => {
    const row = (text: string) => `echo 2027-01-01T00:00:00Z stdout ${text} >> 0.log`;
    const rotate = (number: number) => `mv 0.log 0.log.20270101-00000${number}; sleep 0.02`;
    const entry = {
      path: "*.log",
      container: "cri" as const,
      redact: [{ pattern: "token=\\w+", replacement: "***" }],
    };
    const agent = await start(t, { entries: [entry], before: row("F first") });
    const damage = `gzip *2; truncate -s ${bytes} *.gz`;
    await agent.run(
      [rotate(1), row("P token=abc"), rotate(2), damage, row("F def"), row("F last")].join("; "),
      { polls: 20 },
    );
    // Until then, the archive may still be growing.
    await agent.run("sleep 10.1", { polls: 20 });
    assert.deepEqual(agent.lines(), ["first", "***", "last"]);
  });

suite("the rest of a line whose start is lost is masked", () => {
  const redact = [{ pattern: "token=\\w+", replacement: "***" }];
  const entries = [{ path: "*.log", container: "cri" as const, redact }];
  const row = (text: string) => `echo 2027-01-01T00:00:00Z stdout ${text} >> 0.log`;
  const rotate = (number: number) => `mv 0.log 0.log.20270101-00000${number}`;
  const archive = (number: number) => [rotate(number), `gzip *${number}`];
  const missed = [row("P token=abc"), "rm 0.log"];
  const tornRow = "printf 2027 >> 0.log";
  const rest = [row("F SECRET"), row("F kept")];
  const cases = {
    "in the first of two archives after a missed file": [
      ...missed,
      ...rest,
      ...archive(2),
      row("F b"),
      ...archive(3),
    ],
    "between archives on both sides of a missed file": [
      row("F a"),
      ...archive(2),
      ...missed,
      ...rest,
      ...archive(3),
    ],
    "between archives that were made newest first": [
      row("F a"),
      rotate(2),
      ...missed,
      ...rest,
      rotate(3),
      ...[3, 2].map((n) => `for f in *${n}; do gzip < $f > $f.gz; rm $f; done`),
    ],
    "after a missed file and a torn row": [...missed, tornRow, rotate(2), ...rest],
  };
  for (const [name, steps] of Object.entries(cases))
    test(name, async (t) => {
      const agent = await start(t, { entries, before: row("F first") });
      await agent.run([rotate(1), ...steps, row("F c")].join("; sleep 0.03; "), { polls: 30 });
      const lines = agent.lines();
      assert.equal(lines[lines.indexOf("kept") - 1], "***", lines.join());
    });
});

test("a new log that waits because it looks like a copy is no loss", async (t) => {
  const agent = await start(t, { before: "echo header > a.log; echo 1 >> a.log" });
  await agent.run("sleep 0.02; echo header > a2.log");
  await agent.run("sleep 2.1", { polls: 24 });
  await agent.run("echo 2 >> a2.log");
  assert.deepEqual([agent.lines(), agent.losses()], [["header", "1", "header", "2"], []]);
});

suite("a log that waits as a possible copy", () => {
  const before = "echo header > a.log; echo 1 >> a.log; sleep 0.02";
  const arrivals = {
    "is created": "echo header > a2.log",
    "is renamed to its path": "echo header > t; mv t a2.log",
  };
  for (const [how, command] of Object.entries(arrivals))
    test(`holds the watermark until it is shipped, if it ${how}`, async (t) => {
      const agent = await start(t, { before });
      const { barrier } = await agent.watermark();
      await agent.run(`${command}; sleep 0.02`);
      assert.deepEqual((await agent.watermark()).behind, [["a2.log", barrier]]);
      assert.deepEqual((await agent.watermark()).behind, [["a2.log", barrier]]);
      await agent.run("echo 2 >> a2.log");
      assert.deepEqual((await agent.watermark()).behind, []);
      assert.deepEqual([agent.lines(), agent.losses()], [["header", "1", "header", "2"], []]);
    });

  test("lets the watermark advance although a later one waits too", async (t) => {
    const agent = await start(t, { before });
    await agent.run("echo header > a2.log; sleep 0.02");
    const { barrier } = await agent.watermark();
    await agent.run("echo header > a3.log; sleep 0.02");
    await agent.run("echo 2 >> a2.log");
    assert.deepEqual((await agent.watermark()).behind, [["a3.log", barrier]]);
  });

  test("is reported if it is deleted", async (t) => {
    const agent = await start(t, { before });
    await agent.run("echo header > a2.log; sleep 0.02", { polls: 24 });
    await agent.run("rm a2.log");
    assert.deepEqual(agent.losses(), ["a2.log unknown: gone before it was opened"]);
    assert.deepEqual((await agent.watermark()).behind, []);
  });

  test("doesn't hold the watermark if it is named like a backup", async (t) => {
    const agent = await start(t, { before, entries: [{ path: "a.log*" }] });
    await agent.run("cp a.log a.log.1; sleep 0.02");
    assert.deepEqual([(await agent.watermark()).behind, agent.lines()], [[], ["header", "1"]]);
  });

  const shippedByGoal = { restart: [], final: ["header"], once: ["header"] } as const;
  for (const kind of ["restart", "final", "once"] as const)
    test(`is left only to a later run: stop goal "${kind}"`, async (t) => {
      let goal: StopGoal | undefined;
      const agent = await start(t, { before, stopGoal: () => goal });
      const { source } = agent.tasks[0]!;
      await agent.run("echo header > t; mv t a2.log; sleep 2.1");
      goal = { kind, untilMs: Number.POSITIVE_INFINITY };
      source.catchUp();
      await agent.run(":");
      assert.deepEqual(source.catchUp(), { bytes: 0, isPending: false, errors: [] });
      assert.deepEqual(agent.lines().slice(2), shippedByGoal[kind]);
    });
});

test("a state file that another program saves by a rename during a rotation is no loss", async (t) => {
  const agent = await start(t, { before: "echo 1 > a.log" });
  await agent.run("sleep 0.05", { polls: 24 });
  await agent.run("mv a.log a.log.1; echo s > .t; sleep 0.05; mv .t state.json; sleep 0.05; echo 2 > a.log");
  assert.deepEqual([agent.lines(), agent.losses()], [["1", "2"], []]);
});

test("a stop ships an unopened log from its archive, which may be gone before the next run", async (t) => {
  const agent = await start(t);
  agent.exec("sleep 0.03; echo 1 > a.log; sleep 0.03; gzip -c a.log > a.log.1.gz; sleep 0.03; : > a.log");
  await agent.runWhileStopped("rm a.log.1.gz");
  assert.deepEqual([agent.lines(), agent.losses()], [["1"], []]);
});

test("a refused symlink at the path does not postpone the report of a missed file", async (t) => {
  const entries = [{ path: "a.log", followSymlinks: false }];
  const agent = await start(t, { entries, before: "mkdir x; echo z > x/t; echo 0 > a.log" });
  const steps = [":", "mv a.log done-kqzx", "echo 1 > a.log", "mv a.log done-bmwe", "ln -s x/t a.log"];
  await agent.runWhileStopped(steps.join("; sleep 0.03; "));
  assert.deepEqual(agent.losses(), ["a.log unknown: another file may have been at the path"]);
});

suite("a deployment that switches a directory symlink while no agent runs", () => {
  const before = "mkdir -p r0/log r1/log; ln -s r0 current; echo 0 > current/log/app.log";
  const deploy = ["ln -sfn r1 current", "echo 2 > current/log/app.log", "echo 3 > current/log/error.log"];
  const rotate = "mv current/log/app.log current/log/app.log.1";
  for (const [name, isLoss, ...steps] of [
    ["a new log", true, "echo 1 > current/log/error.log"],
    ["a rotation and a line", true, rotate, "echo 1 > current/log/app.log"],
    ["a rotation alone", false, rotate, ": > current/log/app.log"],
    ["a file that the entry doesn't match", false, "echo 1 > current/log/state.json"],
    ["another line", false, "echo 1 >> current/log/app.log"],
  ] as const)
    test(`is ${isLoss ? "a possible" : "no"} loss after ${name}`, async (t) => {
      const agent = await start(t, { entries: [{ path: "current/log/*.log" }], before });
      await agent.runWhileStopped([":", ...steps, ...deploy].join("; sleep 0.03; "));
      assert.deepEqual(agent.lostPaths(), isLoss ? ["current/log/app.log"] : []);
    });

  test("gives one loss record for one missed log", async (t) => {
    const entries = [{ path: "current/log/*.log" }];
    const agent = await start(t, { entries, before: `${before}; echo 0 > r0/log/b.log` });
    await agent.runWhileStopped([":", "echo 1 > current/log/e.log", ...deploy].join("; sleep 0.03; "));
    assert.equal(agent.losses().length, 1);
  });

  test("is no loss of a file that the old release gets afterwards", async (t) => {
    const agent = await start(t, { entries: [{ path: "current/log/*.log" }], before });
    await agent.runWhileStopped([":", ...deploy, "echo 4 > r0/log/late.log"].join("; sleep 0.03; "));
    assert.deepEqual(agent.losses(), []);
  });
});

test("a new log behind a directory symlink is a possible loss if the link is switched before the scan", async (t) => {
  const before = "mkdir -p r0/log r1/log; ln -s r0 current; echo 0 > current/log/a.log";
  const agent = await start(t, { entries: [{ path: "current/log/*.log" }], before });
  const steps = ["echo 1 > current/log/b.log", "ln -sfn r1 current", "echo 2 > current/log/b.log"];
  await agent.run([":", ...steps].join("; sleep 0.03; "));
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["0", "2"], ["current/log/a.log"]]);
});

suite("the days that a symlink has pointed to while no agent ran are shipped from their archives", () => {
  for (const [path, link] of Object.entries({
    "access.log": "ln -sfn 2027/01/$day/access.log access.log",
    "today/access.log": "ln -sfn 2027/01/$day today",
  }))
    test(path, async (t) => {
      const begin = (day: string) => `day=${day}; mkdir -p 2027/01/$day; ${link}; echo $day > ${path}`;
      const agent = await start(t, { entries: [{ path }], before: begin("01") });
      const steps = [begin("02"), "gzip 2027/01/01/*", begin("03"), "gzip 2027/01/02/*"];
      await agent.runWhileStopped([":", ...steps].join("; sleep 0.03; "));
      assert.deepEqual([agent.lines(), agent.losses()], [["01", "02", "03"], []]);
    });
});

suite("a log whose first path no longer leads to it is shipped once, in order and without an alarm", () => {
  const release = (number: number) => `mkdir -p r${number}; ln -s ../real r${number}/log`;
  const layouts = {
    "after its release is removed": {
      from: "r*/log/*.log",
      to: "r*/log/*.log",
      change: `${release(1)}; rm -r r0`,
    },
    "after the entry changes from a link to its target": {
      from: "r0/log/*.log",
      to: "real/*.log",
      change: ":",
    },
    "after the entry changes from a directory to its link": {
      from: "real/*.log",
      to: "r0/log/*.log",
      change: ":",
    },
  };
  for (const [name, { from, to, change }] of Object.entries(layouts))
    for (const options of [
      "create compress",
      "copytruncate compress delaycompress",
      "copytruncate olddir=old",
    ])
      test(`${name}, with ${options}`, async (t) => {
        const entries = [{ path: from }];
        const config = `printf '%s\\n' "$PWD/real/a.log {" 'rotate 9' ${options} '}' | tr = ' ' > config`;
        const before = `mkdir -p real/old; ${release(0)}; ${config}; echo 0 > real/a.log`;
        const agent = await start(t, { entries, before });
        let line = 0;
        const write = () => `sleep 0.03; echo ${++line} >> real/a.log; sleep 0.03`;
        const rotate = () => `${write()}; logrotate -fs state config; ${write()}`;
        await agent.run(rotate());
        entries[0] = { path: to };
        await (from === to ? agent.run(change) : agent.runWhileStopped(change));
        await agent.run(rotate());
        await agent.run(rotate());
        await agent.runWhileStopped(`${rotate()}; ${rotate()}`);
        const written = Array.from({ length: line + 1 }, (_, index) => `${index}`);
        assert.deepEqual([agent.lines(), agent.losses(), agent.warnings()], [written, [], []]);
      });
});

suite("an entry that replaces one with a symlink takes over no other log that the link has pointed to", () => {
  const redact = [{ pattern: "password=\\S+", replacement: "***" }];
  async function startSwitched(t: TestContext, [older, newer]: readonly string[]) {
    const entries: NonNullable<Setup["entries"]>[number][] = [{ path: "current/*.log" }];
    const before = `mkdir -p ${older} ${newer}; ln -s ${older} current; echo 0 > current/a.log`;
    const agent = await start(t, { entries, before });
    await agent.run(`sleep 0.03; ln -sfn ${newer} current; sleep 0.03; echo 1 > current/a.log`);
    return { agent, entries };
  }

  for (const folders of [
    ["open", "secret"],
    ["secret", "open"],
    ["open", "open/secret"],
  ]) {
    const secret = folders.find((folder) => folder !== "open");
    const write = `echo 2 >> open/a.log; echo password=3 >> ${secret}/a.log`;

    test(`if another entry redacts it, after ${folders.join(" and ")}`, async (t) => {
      const { agent, entries } = await startSwitched(t, folders);
      entries.splice(0, 1, { path: "open/*.log" }, { path: `${secret}/*.log`, redact });
      await agent.runWhileStopped(write);
      assert.deepEqual(agent.lines().toSorted(), ["***", "0", "1", "2"]);
    });

    test(`if no entry selects it, after ${folders.join(" and ")}`, async (t) => {
      const { agent, entries } = await startSwitched(t, folders);
      entries[0] = { path: "open/*.log" };
      await agent.runWhileStopped(write);
      assert.deepEqual(agent.lines(), ["0", "1", "2"]);
    });
  }

  test("if it is in the same directory", async (t) => {
    const entries = [{ path: "links/a.log" }];
    const pointTo = (name: string) =>
      `sleep 0.03; ln -sfn ../real/${name} links/a.log; echo ${name} > links/a.log`;
    const agent = await start(t, { entries, before: `mkdir links real; ${pointTo("secret.log")}` });
    await agent.run(pointTo("a.log"));
    entries[0] = { path: "real/a.log" };
    await agent.runWhileStopped("echo password=1 >> real/secret.log; echo 2 >> real/a.log");
    assert.deepEqual(agent.lines(), ["secret.log", "a.log", "2"]);
  });
});

for (const compress of [":", "gzip pods/0.log.20270105-100000"])
  test(`an entry for a link's target finishes the rotated files of the link's entry: ${compress}`, async (t) => {
    const entries = [{ path: "containers/*.log" }];
    const before = "mkdir pods containers; echo 1 > pods/0.log; ln -s ../pods/0.log containers/web.log";
    const agent = await start(t, { entries, before });
    entries[0] = { path: "pods/*.log" };
    const rotate = "mv pods/0.log pods/0.log.20270105-100000";
    await agent.runWhileStopped(
      `echo 2 >> pods/0.log; ${rotate}; sleep 0.03; echo 3 > pods/0.log; ${compress}`,
    );
    assert.deepEqual([agent.lines(), agent.losses()], [["1", "2", "3"], []]);
  });

suite("files that are rotated during a stop keep their order", () => {
  const rotate = (to: string, line: number) => `mv a.log ${to}; sleep 0.03; echo ${line} > a.log`;
  const cases = {
    "after a late write to an unseen one": [
      ...[rotate("a.log.3", 1), rotate("a.log.2", 3)],
      ...["echo 2 >> a.log.2", rotate("a.log.1", 4)],
    ],
    "after a touch of an unseen one": [
      ...[rotate("a.log.3", 1), "echo 2 >> a.log", rotate("a.log.2", 3)],
      ...["touch a.log.2", rotate("a.log.1", 4)],
    ],
    "if daylight saving time ends between the names of a known and an unseen one": [
      ...["seq 2 >> a.log", rotate("a.log.20271031-025000", 3), "gzip a.log.20271031-025000"],
      ...[rotate("a.log.20271031-021000", 4), "gzip a.log.20271031-021000"],
    ],
    "if daylight saving time ends between two copies": [
      "seq 2 >> a.log",
      "cp a.log a.log.20271031-025000; : > a.log",
      "echo 3 >> a.log",
      "cp a.log a.log.20271031-021000; : > a.log",
      "echo 4 >> a.log",
      "gzip a.log.20271031-021000",
    ],
    "if a known and an unseen one have different date formats": [
      ...["seq 2 >> a.log", rotate("a.log-20270101", 3)],
      ...[rotate("a.log.2027-01-02", 4), "gzip a.log.2027-01-02"],
    ],
  };
  for (const [name, steps] of Object.entries(cases))
    test(name, async (t) => {
      const agent = await start(t, { entries: [{ path: "a.log" }], before: "echo 0 > a.log" });
      await agent.runWhileStopped([":", ...steps].join("; sleep 0.03; "));
      assert.deepEqual([agent.lines(), agent.losses()], [["0", "1", "2", "3", "4"], []]);
    });
});

suite("a change that takes a log from its sink is rolled back", () => {
  for (const [name, change] of [
    ["another sink", { sinks: ["dr"] as string[] }],
    ["excludePaths", { excludePaths: ["/**/a.log"] as string[] }],
  ] as const)
    for (const how of [
      "create",
      "create compress",
      "create compress delaycompress",
      "copytruncate",
      "copytruncate compress",
    ])
      for (const days of [["1"], ["1", "2", "3"]])
        test(`${name}, after ${days.length} rotations with ${how}`, async (t) => {
          const entries: NonNullable<Setup["entries"]>[number][] = [{ path: "*.log" }];
          const config = `printf '%s\\n' "$PWD/a.log {" 'rotate 9' ${how} } > ../logrotate.conf`;
          const agent = await start(t, { entries, before: `${config}; echo 0 > a.log` });
          entries[0] = { path: "*.log", ...change };
          await agent.runWhileStopped(":");
          for (const day of days)
            await agent.run(
              `sleep 0.03; echo ${day} >> a.log; sleep 0.03; logrotate -f -s ../state ../logrotate.conf`,
            );
          await agent.run("sleep 0.03; echo last >> a.log; sleep 0.03");
          entries[0] = { path: "*.log" };
          await agent.runWhileStopped(":");
          const owed = name === "excludePaths" ? ["1"] : days;
          assert.deepEqual([agent.lines(), agent.losses()], [["0", ...owed, "last"], []]);
          const { entry, deps } = agent.tasks[0]!.source.streams.context;
          await agent.tasks.pop()!.stop({ drain: false, signal: t.signal });
          assert.deepEqual(
            (await inspect(entry, deps)).missed.map(({ path }) => path),
            [],
          );
        });
});

for (const name of ["r.tmp", "r.log.tmp", "r.part"])
  test(`a catch-all's ${name} that is renamed to an earlier entry's log continues with that entry's rules`, async (t) => {
    const redact = [{ pattern: "password=\\S+", replacement: "***" }];
    const agent = await start(t, { entries: [{ path: "*.log", topic: "own", redact }, { path: "*" }] });
    await agent.run(`echo 0 > ${name}`);
    await agent.run(`mv ${name} r.log`, { polls: 2 });
    await agent.run("echo password=1 >> r.log");
    assert.deepEqual([agent.lines("t"), agent.lines("own"), agent.losses()], [["0"], ["***"], []]);
  });

for (const name of ["r.tmp", "r.part"])
  suite(`a catch-all's ${name} becomes an earlier entry's r.log`, () => {
    async function startRenamed(t: TestContext, polls: number) {
      const entries = [{ path: "*.log", topic: "own" }, { path: "*" }];
      const agent = await start(t, { entries, held: new HeldFiles() });
      await agent.run(`echo 0 > ${name}`);
      await agent.run(`echo 1 >> ${name}; mv ${name} r.log`, { polls });
      return agent;
    }

    for (const polls of [1, 2, 3])
      for (const end of ["rm r.log", "gzip r.log"])
        test(`and ${end} follows after ${polls} polls`, async (t) => {
          const agent = await startRenamed(t, polls);
          await agent.run(end, { polls: 80 });
          assert.deepEqual([agent.lines(), agent.losses()], [["0", "1"], []]);
        });

    for (const [how, rotate] of [
      ["renamed", "mv r.log r.log.1"],
      ["copied", "cp r.log r.log.1; sleep 0.03; : > r.log"],
    ])
      test(`and is later ${how} and compressed while no agent runs`, async (t) => {
        const agent = await startRenamed(t, 8);
        await agent.runWhileStopped(
          `echo 2 >> r.log; sleep 0.03; ${rotate}; sleep 0.03; echo 3 >> r.log; gzip r.log.1`,
        );
        assert.deepEqual([agent.lines(), agent.losses()], [["0", "1", "2", "3"], []]);
      });
  });

for (const end of ["rm r.log", "gzip r.log", "mv r.log r.log.1"])
  test(`a catch-all's r.tmp becomes an earlier entry's r.log in an outage, and ${end} follows`, async (t) => {
    const redact = [{ pattern: "password=\\S+", replacement: "***" }];
    const entries = [{ path: "*.log", topic: "own", redact }, { path: "*" }];
    const agent = await start(t, { entries, held: new HeldFiles() });
    agent.sink.autoAck = false;
    for (const command of [
      "echo 0 > r.tmp",
      "mv r.tmp r.log",
      "echo password=1 >> r.log",
      end,
      "echo 2 > r.log",
    ])
      await agent.run(`sleep 0.03; ${command}`);
    agent.sink.autoAck = true;
    agent.sink.ackAll();
    await agent.run(":", { polls: 80 });
    assert.deepEqual([agent.lines("t"), agent.lines("own"), agent.losses()], [["0"], ["***", "2"], []]);
  });

test("a catch-all doesn't catch up on the files that a removed entry has shipped to another sink", async (t) => {
  const redact = [{ pattern: "password=\\S+", replacement: "***" }];
  const entries: NonNullable<Setup["entries"]>[number][] = [{ path: "a.log", redact }, { path: "*.log" }];
  const agent = await start(t, { entries, before: "echo 0 > a.log" });
  entries[0] = { path: "a.log", redact, sinks: ["dr"] };
  await agent.runWhileStopped(":");
  const rotate = (to: string) => `sleep 0.03; mv a.log a.log.${to}; sleep 0.03`;
  await agent.run(`${rotate("2")}; echo password=1 > a.log; ${rotate("1")}; echo 2 > a.log; sleep 0.03`);
  entries.shift();
  await agent.runWhileStopped(":");
  assert.deepEqual([agent.lines(), agent.losses()], [["0", "2"], []]);
});

test("a shipped log that is deleted while it is excluded is no loss", async (t) => {
  const entries: NonNullable<Setup["entries"]>[number][] = [{ path: "*.log" }];
  const agent = await start(t, { entries, before: "echo 0 > a.log" });
  entries[0] = { path: "*.log", excludePaths: ["/**/a.log"] };
  await agent.runWhileStopped(":");
  await agent.run("echo 1 >> a.log; rm a.log; sleep 0.03");
  entries[0] = { path: "*.log" };
  await agent.runWhileStopped(":");
  assert.deepEqual([agent.lines(), agent.losses()], [["0"], []]);
});

test("a shipped file of a removed entry with a symlink is no loss once it has been rotated away", async (t) => {
  const entries = [{ path: "link/*.log" }];
  const agent = await start(t, { entries, before: "mkdir real; ln -s real link; echo 0 > real/a.log" });
  entries[0] = { path: "real/*.log" };
  await agent.runWhileStopped("sleep 0.03; mv real/a.log real/a.log.1");
  await agent.run("sleep 0.03; echo 1 > real/a.log");
  await agent.run("rm real/a.log.1");
  await agent.runWhileStopped(":");
  assert.deepEqual([agent.lines(), agent.losses()], [["0", "1"], []]);
});

suite("of two entries that reach a log through different directory symlinks, the first ships it", () => {
  const redact = [{ pattern: "password=", replacement: "" }];
  const link = "mkdir -p r0; ln -s ../real r0/log; ln -s r0 current";
  function logOf(options: string) {
    const config = `printf '%s\\n' "$PWD/real/pay.log {" 'rotate 9' ${options} '}' | tr = ' ' > config`;
    const written = ["0"];
    const write = () =>
      `sleep 0.03; echo password=${written.push(`${written.length}`) - 1} >> real/pay.log; sleep 0.03`;
    const logrotate = "logrotate -fs state config";
    const rotate = () => `${write()}; ${logrotate}; ${write()}`;
    return { create: `mkdir -p real/old; ${config}; echo 0 > real/pay.log`, written, write, rotate };
  }
  async function assertRotatesWell(agent: Awaited<ReturnType<typeof start>>, log: ReturnType<typeof logOf>) {
    await agent.run(log.rotate());
    await agent.run(log.rotate());
    await agent.runWhileStopped(`${log.rotate()}; ${log.rotate()}`);
    assert.deepEqual([agent.lines(), agent.losses()], [log.written, []]);
    const others = agent.warnings().filter(({ code }) => code !== "entries-overlap");
    assert.deepEqual(others, []);
  }

  for (const [first, second] of [
    ["current/log/pay.log", "real/*.log"],
    ["real/pay.log", "current/log/*.log"],
    ["r[0-9]/log/pay.log", "current/log/*.log"],
  ] as const)
    for (const options of ["create compress", "copytruncate olddir=old"]) {
      const name = `${first} and ${second}, with ${options}`;

      test(`from the start: ${name}`, async (t) => {
        const log = logOf(options);
        const entries = [{ path: first, redact }, { path: second }];
        const agent = await start(t, { entries, before: `${log.create}; ${link}` });
        // The later entry scans first, as when the other one waits for an exactly-once session.
        agent.tasks.reverse();
        await assertRotatesWell(agent, log);
      });

      test(`once it is added: ${name}`, async (t) => {
        const log = logOf(options);
        const entries: NonNullable<Setup["entries"]>[number][] = [{ path: second }];
        const agent = await start(t, { entries, before: `${log.create}; ${link}` });
        entries.unshift({ path: first, redact });
        await agent.addFirstEntry();
        await assertRotatesWell(agent, log);
      });
    }

  test("once its link exists", async (t) => {
    const log = logOf("copytruncate");
    const entries = [{ path: "current/log/pay.log", redact }, { path: "real/*.log" }];
    const agent = await start(t, { entries, before: log.create });
    await agent.run(link);
    await assertRotatesWell(agent, log);
  });

  test("also while a deployment creates its link anew", async (t) => {
    const log = logOf("copytruncate");
    const entries = [{ path: "current/log/pay.log", redact }, { path: "real/*.log" }];
    const agent = await start(t, { entries, before: `${log.create}; ${link}` });
    await agent.run(`rm current; ${log.write()}`, { polls: 3 });
    await agent.run(`ln -s r0 current; ${log.write()}`);
    await assertRotatesWell(agent, log);
  });

  test("and the second one ships it once that link is gone", async (t) => {
    const entries = [{ path: "current/log/pay.log" }, { path: "real/*.log" }];
    const agent = await start(t, { entries, before: `mkdir real; echo 0 > real/pay.log; ${link}` });
    await agent.run("rm current");
    await agent.run("sleep 0.03; mv real/pay.log real/pay.log.1; echo 1 > real/pay.log", {
      polls: 60,
    });
    assert.deepEqual([agent.lines(), agent.losses()], [["0", "1"], []]);
  });
});

suite("an earlier entry with a directory symlink", () => {
  const before = "mkdir r0 r1; ln -s r0 current; echo 0 > r0/a.log";

  test("leaves a log to the next entry once it excludes it", async (t) => {
    const entries: NonNullable<Setup["entries"]>[number][] = [
      { path: "current/*.log" },
      { path: "r0/*.log" },
    ];
    const agent = await start(t, { entries, before });
    entries[0] = { path: "current/*.log", excludePaths: ["/**/a.log"] };
    await agent.runWhileStopped("echo 1 >> r0/a.log");
    assert.deepEqual([agent.lines(), agent.losses()], [["0", "1"], []]);
  });

  for (const [change, expected] of [
    ["ln -sfn r1 current", ["0", "1", "2"]],
    ["rm current", ["0", "1", "2", "3"]],
  ] as const)
    test(`for another sink has only the logs that it reaches after \`${change}\``, async (t) => {
      const entries = [{ path: "current/*.log", sinks: ["other"] }, { path: "r[0-9]/*.log" }];
      const agent = await start(t, { entries, before: "mkdir r0 r1; ln -s r0 current" });
      await agent.runWhileStopped("echo 0 > r0/a.log");
      assert.deepEqual(agent.lines(), []);
      await agent.run(change, { polls: 30 });
      await agent.run("echo 1 >> r0/a.log; echo 2 > r0/b.log; echo 3 > r1/a.log");
      assert.deepEqual([agent.lines().toSorted(), agent.losses()], [expected, []]);
    });

  test("makes no other entry search for a new directory that only it matches", async (t) => {
    const entries = [{ path: "current/*/*.log" }, { path: "current/*.log" }, { path: "r0/*.txt" }];
    const agent = await start(t, { entries, before });
    const versions = () => agent.tasks.map(({ entry }) => agent.owners.versionFor(entry.path));
    const first = versions();
    await agent.run("mkdir r0/job; echo 1 > r0/job/a.log", { polls: 30 });
    assert.deepEqual([agent.lines(), versions()], [["0", "1"], first]);
  });
});

suite("a catch-all entry", () => {
  const redact = [{ pattern: "password=", replacement: "" }];
  const logrotate = "logrotate -fs state config";
  const write = (line: number | string, log = "log/pay.log") =>
    `sleep 0.03; echo password=${line} >> ${log}; sleep 0.03`;
  const entries = [{ path: "log/pay.log", redact }, { path: "log/*" }];

  for (const options of [
    "copytruncate",
    "copytruncate compress",
    "create compress",
    "create compress delaycompress",
  ])
    for (const first of ["the log's entry", "the catch-all"])
      test(`repeats no line of an earlier entry's log with ${options}, if ${first} polls first`, async (t) => {
        const config = `printf '%s\\n' "$PWD/log/pay.log {" 'rotate 9' ${options} '}' > config`;
        const agent = await start(t, { entries, before: `mkdir log; ${config}; ${write(0)}` });
        if (first === "the catch-all") agent.tasks.reverse();
        // The log's entry closes a rotated file after a minute.
        await agent.run(`${write(1)}; ${logrotate}; ${write(2)}`, { polls: 80 });
        await agent.run(`${write(3)}; ${logrotate}; ${write(4)}`);
        await agent.runWhileStopped(":");
        await agent.runWhileStopped(`${write(5)}; ${logrotate}; ${write(6)}`);
        assert.deepEqual([agent.lines().toSorted(), agent.losses()], [[..."0123456"], []]);
      });

  test("reports no loss if an earlier entry's dated log is moved to it and compressed", async (t) => {
    const agent = await start(t, {
      entries: [{ path: "log/pay-*.log" }, { path: "log/**/*.log" }],
      before: "mkdir -p log/archive; echo 1 > log/pay-2027-01-01.log",
    });
    await agent.run("echo 2 > log/pay-2027-01-02.log", { polls: 15 });
    await agent.run("cd log; mv pay-2027-01-01.log archive; gzip archive/*.log", { polls: 80 });
    assert.deepEqual([agent.lines(), agent.losses()], [["1", "2"], []]);
  });

  test("reports a closed, idle log of an earlier entry that is moved to it, written and deleted", async (t) => {
    const agent = await start(t, {
      entries: [{ path: "pay*.log" }, { path: "*.log" }],
      before: "echo 1 > pay.log; touch -d '3 days ago' pay.log",
      openFilesMax: 4,
    });
    await agent.run(":", { polls: 5, everyMs: 9_000 });
    await agent.run("for i in a b c d e f g h; do echo $i > pay$i.log; done", { polls: 20, everyMs: 5_000 });
    await agent.run("mv pay.log x.log; echo 2 >> x.log; rm x.log", { polls: 40, everyMs: 4_000 });
    assert.deepEqual(agent.lostPaths(), ["x.log"]);
  });

  test("does not ship the archives of an earlier entry's log after `current` is switched", async (t) => {
    const agent = await start(t, {
      entries: [{ path: "current/pay.log", exclude: ["debug"] }, { path: "releases/*/*.log" }],
      before: "mkdir -p releases/1 releases/2; ln -s releases/1 current; echo 1 > current/pay.log",
    });
    await agent.run("sleep 0.05; echo debug >> current/pay.log");
    await agent.run("sleep 0.05; cd current; mv pay.log pay.log.1; echo 2 > pay.log", { polls: 20 });
    await agent.run("sleep 0.05; gzip current/pay.log.1", { polls: 20 });
    const deploy = "sleep 0.05; ln -s releases/2 next; mv -T next current; echo 3 > current/pay.log";
    await agent.run(deploy, { polls: 40, everyMs: 3_000 });
    assert.deepEqual([agent.lines(), agent.losses()], [["1", "2", "3"], []]);
  });

  test("leaves a new release's first lines to the entry for `current`, even if it scans first", async (t) => {
    const agent = await start(t, {
      entries: [
        { path: "current/pay.log", topic: "pay" },
        { path: "releases/*/*.log", topic: "rest" },
      ],
      before: "mkdir -p releases/1 releases/2; ln -s releases/1 current; echo 1 > current/pay.log",
    });
    agent.tasks.reverse();
    await agent.run(
      "ln -s releases/2 next; mv -T next current; echo 2 > current/pay.log; echo 3 > current/web.log",
    );
    assert.deepEqual([agent.lines("pay"), agent.lines("rest")], [["1", "2"], ["3"]]);
  });

  for (const options of ["copytruncate", "create", "create compress", "'olddir old'", "nocreate"])
    test(`leaves the files that ${options} has rotated unseen to the log's entry and its filter`, async (t) => {
      const config = `printf '%s\\n' "$PWD/log/pay.log {" 'rotate 9' ${options} '}' > config`;
      const agent = await start(t, {
        entries: [{ path: "log/pay.log", exclude: ["debug"] }, { path: "log/**/*" }],
        before: `mkdir -p log/old; ${config}; echo 0 > log/pay.log`,
      });
      const day = (line: number) => `${logrotate}; sleep 0.03; printf 'debug\\n${line}\\n' >> log/pay.log`;
      await agent.runWhileStopped([":", day(1), day(2), day(3)].join("; sleep 0.03; "));
      assert.deepEqual([agent.lines(), agent.losses()], [[..."0123"], []]);
    });

  for (const [name, first, catchAll] of [
    ["pay-20270101.log", {}, {}],
    ["pay.log.7", { excludePaths: ["/**/pay.log.7"] as string[] }, {}],
    ["pay.log.7.gz", {}, { archives: true }],
  ] as const)
    test(`keeps ${name} and applies its own rules, with ${JSON.stringify({ ...first, ...catchAll })}`, async (t) => {
      const agent = await start(t, {
        entries: [
          { path: "log/pay.log", ...first },
          { path: "log/*", redact, ...catchAll },
        ],
        before: "mkdir log; echo 0 > log/pay.log",
      });
      const own = `echo password=own | ${name.endsWith(".gz") ? "gzip" : "cat"} > log/${name}`;
      const steps = [":", own, "rm log/pay.log", "echo 1 > log/pay.log"];
      await agent.run(steps.join("; sleep 0.03; "));
      assert.deepEqual([agent.lines().toSorted(), agent.losses()], [["0", "1", "own"], []]);
    });

  test("does not wait for a log that its entry has seen through a directory symlink", async (t) => {
    const agent = await start(t, {
      entries: [{ path: "current/pay.log" }, { path: "log/*" }],
      before: "mkdir log; ln -s log current; echo 0 > log/pay.log",
    });
    await agent.run("sleep 0.03; echo own > log/pay.log.4711", { polls: 30 });
    assert.deepEqual(agent.lines(), ["0", "own"]);
  });

  test("does not hold back the log's entry with an old rotated file that has only the log's header", async (t) => {
    const config = `printf '%s\\n' "$PWD/log/pay.log {" 'rotate 9' create compress delaycompress '}' > config`;
    const agent = await start(t, {
      entries: [{ path: "log/pay.log", exclude: ["header"] }, { path: "log/*" }],
      before: `mkdir log; ${config}; echo header > log/pay.log.1; sleep 0.1; echo 0 > log/pay.log`,
    });
    const day = (line: number) => `${logrotate}; sleep 0.03; printf 'header\\n${line}\\n' >> log/pay.log`;
    await agent.runWhileStopped([":", day(1), day(2), day(3), day(4)].join("; sleep 0.03; "));
    assert.deepEqual(
      agent.lines().filter((line) => line !== "header"),
      [..."01234"],
    );
  });

  for (const name of ["pay.log.1", "pay.1.log", "pay-20270101.log"])
    for (const sinks of [undefined, ["other"]])
      test(`ships an old ${name} with the redaction of its log, which goes to ${sinks ?? "this"} sink`, async (t) => {
        const agent = await start(t, {
          entries: [{ path: "log/pay.log", redact, ...(sinks && { sinks }) }, { path: "log/*" }],
          before: `mkdir log; ${write("old", `log/${name}`)}; ${write("web", "log/web.log")}; : > log/pay.log`,
        });
        await agent.run(":");
        assert.deepEqual(agent.lines().toSorted(), ["old", "password=web"]);
      });

  for (const name of [
    "pay.log~",
    "pay.log.~2~",
    "pay_backup.log",
    "pay-copy-2.log",
    "old/pay.log",
    "backup/pay.log.bak",
  ])
    test(`ships the backup ${name} with the redaction of its log`, async (t) => {
      const agent = await start(t, {
        entries: [{ path: "log/pay.log", redact }, { path: "log/**/*" }],
        before: `mkdir -p log/old log/backup; ${write("old", `log/${name}`)}; ${write("web", "log/old/web.log")}`,
      });
      assert.deepEqual(agent.lines().toSorted(), ["old", "password=web"]);
    });

  test("is not an entry for a directory of backup logs, which gets no masks from one for its parent", async (t) => {
    const entries = [{ path: "log/*.log", redact }, { path: "log/db-backup/*.log" }];
    const before = `mkdir -p log/db-backup; ${write(0, "log/db-backup/job.log")}`;
    assert.deepEqual((await start(t, { entries, before })).lines(), ["password=0"]);
  });

  test("with archives leaves the compressed copy of a copytruncate to the log's entry", async (t) => {
    const config = `printf '%s\\n' "$PWD/log/pay.log {" 'rotate 9' copytruncate compress '}' > config`;
    const agent = await start(t, {
      entries: [
        { path: "log/pay.log", exclude: ["debug"] },
        { path: "log/*", archives: true },
      ],
      before: `mkdir log; ${config}; echo 0 > log/pay.log`,
    });
    const steps = [":", "printf 'debug\\n1\\n' >> log/pay.log", logrotate, "echo 2 >> log/pay.log"];
    await agent.runWhileStopped(steps.join("; sleep 0.1; "));
    assert.deepEqual([agent.lines().toSorted(), agent.losses()], [["0", "1", "2"], []]);
  });

  test("applies the redaction of an entry whose rotated glob matches the file", async (t) => {
    const agent = await start(t, {
      entries: [{ path: "log/pay.log", rotated: "saved-*", redact }, { path: "log/*" }],
      before: `mkdir log; ${write("old", "log/saved-a")}`,
    });
    assert.deepEqual(agent.lines(), ["old"]);
  });

  test("ships a log that only starts like another entry's, and holds the watermark until then", async (t) => {
    const agent = await start(t, { entries, before: "mkdir log; echo header > log/pay.log" });
    agent.tasks.reverse();
    await agent.run("sleep 0.03; echo header > log/pay-2.log");
    assert.deepEqual((await agent.watermark()).behind, [["pay-2.log", undefined]]);
    t.mock.method(agent.clock, "wallMs", () => Date.now() + 61_000);
    await agent.run(":");
    assert.deepEqual([agent.lines(), agent.losses()], [["header", "header"], []]);
  });

  for (const path of ["log/job-*.log", "log/*"])
    for (const first of ["printf 'banner\\nown\\n'", ":"])
      test(`${path} does not wait with a short-lived log that is no copy, created by ${first}`, async (t) => {
        const entries = [{ path: "log/job.log" }, { path }];
        const agent = await start(t, { entries, before: "mkdir log; echo banner > log/job.log" });
        await agent.run(`sleep 0.03; ${first} > log/job-7.log`, { polls: 1 });
        await agent.run("echo last >> log/job-7.log; rm log/job-7.log");
        assert.deepEqual([agent.lines().at(-1), agent.losses()], ["last", []]);
      });

  test("does not fail --once for an archive whose lines the log's entry has shipped", async (t) => {
    const agent = await start(t, {
      entries,
      before: `mkdir log; ${write(0)}`,
      stopGoal: () => ({ kind: "once" }) as StopGoal,
    });
    await agent.runWhileStopped(`mv log/pay.log log/pay.log.1; gzip log/pay.log.1; ${write(1)}`);
    assert.deepEqual(
      [agent.lines(), agent.warnings().filter(({ code }) => code === "archive-not-shipped")],
      [["0", "1"], []],
    );
  });

  test("fails --once for an unshipped archive that is only named like the other entry's log", async (t) => {
    const agent = await start(t, {
      entries,
      before: `mkdir log; ${write(0)}`,
      stopGoal: () => ({ kind: "once" }) as StopGoal,
    });
    await agent.runWhileStopped(
      "echo other | gzip > log/pay-2.log.gz; touch -d '1 hour ago' log/pay-2.log.gz",
    );
    assert.ok(agent.warnings().some(({ code }) => code === "archive-not-shipped"));
  });

  test("ships the late lines of a finished file that is moved where its entry does not search", async (t) => {
    const entries = [{ path: "log/pay.log" }, { path: "log/**/*" }];
    const before = "mkdir log; (cd log; mkdir $(seq -f d%g 120) z99); echo 0 > log/pay.log";
    const agent = await start(t, { entries, before });
    await agent.run("mv log/pay.log log/pay.log.1; echo 1 > log/pay.log", { polls: 90 });
    await agent.runWhileStopped("mv log/pay.log.1 log/z99; echo 2 >> log/z99/pay.log.1");
    assert.deepEqual(agent.lines(), ["0", "1", "2"]);
  });

  test("leaves the late lines of a rotated file to the log's entry", async (t) => {
    const entries = [{ path: "log/pay.log", exclude: ["debug"] }, { path: "log/*" }];
    const agent = await start(t, { entries, before: "mkdir log; echo 0 > log/pay.log" });
    await agent.run("mv log/pay.log log/pay.log.1; echo 1 > log/pay.log", { polls: 90 });
    await agent.run("printf 'debug\\n2\\n' >> log/pay.log.1", { polls: 20 });
    assert.deepEqual([agent.lines(), agent.losses()], [["0", "1", "2"], []]);
  });

  for (const paths of [
    ["audit-8080.log", "*.log"],
    ["audit-20270101.log", "*.log"],
    ["api2.log", "api.log"],
  ] as const)
    test(`${paths[0]} gets no masks from a later ${paths[1]}`, async (t) => {
      const entries = [{ path: `log/${paths[0]}` }, { path: `log/${paths[1]}`, redact }];
      const agent = await start(t, { entries, before: `mkdir log; ${write(0, `log/${paths[0]}`)}` });
      assert.deepEqual(agent.lines(), ["password=0"]);
    });

  test("is not an entry for api2.log, which gets no masks from an earlier one for api.log", async (t) => {
    const entries = [{ path: "log/api.log", redact }, { path: "log/api2.log" }];
    const agent = await start(t, { entries, before: `mkdir log; ${write(0, "log/api2.log")}` });
    assert.deepEqual(agent.lines(), ["password=0"]);
  });

  suite("for all releases applies the redaction of the current one", () => {
    const entries = [{ path: "current/log/pay.log", redact }, { path: "releases/*/log/*.log" }];
    const release = (name: string) => `mkdir -p releases/${name}/log`;
    const deploy = (name: string) => `ln -s releases/${name} next; mv -T next current`;
    const before = `${release("r1")}; ${deploy("r1")}; ${write(0, "current/log/pay.log")}`;

    for (const first of ["the log's entry", "the catch-all"])
      test(`before and right after a switch, if ${first} polls first`, async (t) => {
        const agent = await start(t, { entries, before });
        if (first === "the catch-all") agent.tasks.reverse();
        await agent.run(`${release("r2")}; ${write(1, "releases/r2/log/pay.log")}`);
        await agent.run(`${deploy("r2")}; ${write(2, "current/log/pay.log")}; ${release("r3")}`);
        await agent.run(`${deploy("r3")}; ${write(3, "current/log/pay.log")}`);
        await agent.run(write(4, "releases/r1/log/pay.log"), { polls: 80 });
        assert.deepEqual([agent.lines().toSorted(), agent.losses()], [[..."01234"], []]);
      });

    test("after a rotation and a deployment without an agent", async (t) => {
      const agent = await start(t, { entries, before });
      const rotate = `mv current/log/pay.log current/log/pay.log.1; ${write(1, "current/log/pay.log")}`;
      await agent.runWhileStopped(`${rotate}; ${release("r2")}; ${deploy("r2")}`);
      assert.deepEqual(agent.lines(), ["0", "1"]);
    });

    test("but not to another file, or to another program's directory", async (t) => {
      const agent = await start(t, { entries, before });
      await agent.run(
        `${release("shop")}; ${write(1, "releases/shop/log/pay.log")}; ${write(2, "current/log/web.log")}`,
      );
      assert.deepEqual(agent.lines().toSorted(), ["0", "password=1", "password=2"]);
    });
  });
});

suite("logrotate's renamecopy repeats no line of a log that is written again much later", () => {
  const config = `printf '%s\\n' "$PWD/log/pay.log {" 'rotate 9' renamecopy '}' > config`;
  const logrotate = "logrotate -fs state config";
  for (const paths of [["pay.log"], ["pay.log", "*"]])
    test(`with the entries [${paths}]`, async (t) => {
      const entries = paths.map((path) => ({ path: `log/${path}` }));
      const agent = await start(t, { entries, before: `mkdir log; ${config}; echo 0 > log/pay.log` });
      for (const line of [1, 2]) {
        await agent.run(`sleep 0.03; ${logrotate}`, { polls: 90 });
        await agent.run(`sleep 0.03; echo ${line} >> log/pay.log`);
      }
      assert.deepEqual([agent.lines(), agent.losses()], [["0", "1", "2"], []]);
    });
});

suite("another log's archive in a shared olddir is no possible loss", () => {
  const logrotate = "logrotate -fs state config";
  for (const [web, ...others] of [
    ["log/web.log"],
    ["log/web.log", "log/*.log"],
    ["log/pay-api.log"],
    ["web.log"],
  ])
    for (const how of ["run", "runWhileStopped"] as const)
      test(`${how}, for ${web} with the further entries [${others}]`, async (t) => {
        const options = `'rotate 9' create compress "olddir $PWD/log/old"`;
        const config = `printf '%s\\n' "$PWD/log/pay.log $PWD/${web} {" ${options} '}' > config`;
        const agent = await start(t, {
          entries: ["log/pay.log", ...others].map((path) => ({ path })),
          before: `mkdir -p log/old; ${config}; echo pay > log/pay.log; echo web > ${web}`,
        });
        await agent[how](
          [":", "echo pay2 >> log/pay.log", `echo web2 >> ${web}`, logrotate].join("; sleep 0.03; "),
        );
        const lines = ["pay", "pay2", ...(others.length > 0 ? ["web", "web2"] : [])];
        assert.deepEqual([agent.lines().toSorted(), agent.losses()], [lines, []]);
      });
});

for (const name of ["incident-20270101.log", "crash.1", "old/incident-20270101.log.gz"])
  test(`an unseen log that is saved as ${name} after an ordinary rotation is a possible loss`, async (t) => {
    const agent = await start(t, { entries: [{ path: "a.log" }], before: "mkdir old; echo 0 > a.log" });
    const save = name.endsWith(".gz") ? `gzip a.log; mv a.log.gz ${name}` : `mv a.log ${name}`;
    const steps = [":", "mv a.log a.log.1", "echo 1 > a.log", save, "echo 2 > a.log"];
    await agent.runWhileStopped(steps.join("; sleep 0.03; "));
    assert.deepEqual([agent.lines(), agent.lostPaths()], [["0", "2"], ["a.log"]]);
  });

test("an archive from before the entry is not taken for the late writes to an empty rotated file", async (t) => {
  const old = "echo old | gzip > a.log.2.gz; touch -d '5 days ago' a.log.2.gz";
  const agent = await start(t, { before: `${old}; touch -d '9 days ago' a.log` });
  await agent.run("mv a.log a.log.1; echo 1 > a.log", { polls: 90 });
  await agent.runWhileStopped("rm a.log.1; mv a.log a.log.1; sleep 0.03; echo 2 > a.log");
  assert.deepEqual(agent.lines(), ["1", "2"]);
});

suite("a rotated backlog is shipped after its entry changes", () => {
  const before = "mkdir -p real/old r0; ln -s ../real r0/log; ln -s r0 current; echo 0 > real/a.log";
  const paths = ["current/log/*.log", "r[0-9]/log/*.log", "real/*.log"];
  for (const from of paths)
    for (const to of paths.filter((path) => path !== from))
      for (const rotated of ["a.log.1", "old/a.log.1"])
        test(`from ${from} to ${to}, in ${rotated}`, async (t) => {
          const entries = [{ path: from }];
          const agent = await start(t, { entries, before });
          entries[0] = { path: to };
          const steps = ["echo 1 >> real/a.log", `mv real/a.log real/${rotated}`, "echo 2 > real/a.log"];
          await agent.runWhileStopped([":", ...steps].join("; sleep 0.03; "));
          assert.deepEqual([agent.lines(), agent.losses(), agent.warnings()], [["0", "1", "2"], [], []]);
        });
});

suite("after a directory symlink is replaced by one to the same directory, a short-lived log", () => {
  const before = "mkdir real; ln -s real r0; echo 0 > r0/a.log";
  for (const [name, last, expected] of [
    ["is shipped if it is renamed", "mv r0/b.log r0/done", [["0", "1"], []]],
    ["is a possible loss if it is deleted", "rm r0/b.log", [["0"], ["r0/b.log"]]],
  ] as const)
    test(name, async (t) => {
      const agent = await start(t, { entries: [{ path: "r[0-9]/*.log" }], before });
      await agent.run(`ln -sfn real r0; sleep 0.03; echo 1 > r0/b.log; sleep 0.03; ${last}`);
      assert.deepEqual([agent.lines(), agent.lostPaths()], expected);
    });
});

suite("behind a directory symlink that is not switched, another program's new log is no loss", () => {
  for (const [name, before, ...steps] of [
    [
      "beside a link's target",
      "echo 0 > other/a.log; ln -s ../../other/a.log app/",
      "cp other/a.log other/a.log.1",
      "echo 1 > other/a.log",
    ],
    ["in a shared olddir", "echo 0 > app/a.log", "mv app/a.log other/a-20270101.log", "echo 1 > app/a.log"],
  ])
    test(name, async (t) => {
      const setup = `mkdir -p data/logs other; ln -s data/logs app; sleep 0.1; ${before}`;
      const agent = await start(t, { entries: [{ path: "app/*.log" }], before: setup });
      await agent.run([":", ...steps, "echo x > other/gc.log"].join("; sleep 0.03; "));
      assert.deepEqual([agent.lines(), agent.losses()], [["0", "1"], []]);
    });
});

suite("svlogd's processor compresses a rotated file without giving it an extension", () => {
  const setup = { entries: [{ path: "current" }], before: "echo 1 > current" };
  // The steps of svlogd, and then a line in the next file.
  const rotate = (stamp: number, line: number) => {
    const name = `@400000006b39d17e03a44a9${stamp}`;
    const processor = `gzip < ${name}.u > ${name}.t; mv ${name}.t ${name}.s; rm ${name}.u`;
    return `sleep 0.03; mv current ${name}.u; : > current; ${processor}; sleep 0.03; echo ${line} >> current`;
  };

  test("its archive is no possible loss", async (t) => {
    const agent = await start(t, setup);
    await agent.run(`echo 2 >> current; ${rotate(1, 3)}`, { polls: 20 });
    assert.deepEqual([agent.lines(), agent.losses(), agent.warnings()], [["1", "2", "3"], [], []]);
  });

  for (const extension of ["t", "s"])
    test(`an unseen file is shipped once while its archive .${extension} is beside it`, async (t) => {
      const name = "@400000006b39d17e03a44a92";
      const agent = await start(t, setup);
      const compress = `sleep 0.03; gzip < ${name}.u > ${name}.${extension}`;
      await agent.runWhileStopped(
        `${rotate(1, 2)}; sleep 0.03; mv current ${name}.u; echo 3 > current; ${compress}`,
      );
      await agent.run(`[ -e ${name}.s ] || mv ${name}.t ${name}.s; rm ${name}.u`, { polls: 80 });
      assert.deepEqual([agent.lines(), agent.losses()], [["1", "2", "3"], []]);
    });

  test("lines that are only in such archives are shipped in order", async (t) => {
    const agent = await start(t, setup);
    await agent.runWhileStopped(`echo 2 >> current; ${rotate(1, 3)}; ${rotate(2, 4)}`);
    assert.deepEqual([agent.lines(), agent.losses()], [["1", "2", "3", "4"], []]);
  });
});

test("a job's directory may move to another entry, and its log may be compressed there", async (t) => {
  const entries = [{ path: "running/*/*.log" }, { path: "done/*/*.log" }];
  const agent = await start(t, { entries, before: "mkdir -p running/job done; echo 1 > running/job/a.log" });
  // Only an archive that is younger than its mtime can be told from another job's with the same lines.
  await agent.run("echo 2 >> running/job/a.log; mv running/job done/; sleep 0.03");
  await agent.run("gzip -r done", { polls: 20 });
  assert.deepEqual([agent.lines(), agent.losses(), agent.warnings()], [["1", "2"], [], []]);
});

suite("logs are moved to another disk while the agent runs", () => {
  const setup = { entries: [{ path: "app/*.log" }], before: "mkdir app disk; seq 2 > app/a.log; sleep 0.03" };
  const link = "rm -r app; ln -s disk/app app";

  test("a copy with their timestamps is not shipped again", async (t) => {
    const agent = await start(t, setup);
    await agent.run(`cp -a app disk/; ${link}`);
    await agent.run("echo 3 >> app/a.log", { polls: 80 });
    assert.deepEqual([agent.lines(), agent.losses()], [["1", "2", "3"], []]);
  });

  test("a file with the same lines and a later mtime is", async (t) => {
    const agent = await start(t, setup);
    await agent.run(`mkdir new; seq 2 > new/a.log; sleep 0.03; cp -a new disk/app; ${link}`);
    assert.deepEqual(agent.lines(), ["1", "2", "1", "2"]);
  });
});

test("a tree of over 1,024 directories is watched if the user has enough watches", async (t) => {
  const before = "seq -f 'old/%g' 1100 | xargs mkdir -p";
  const agent = await start(t, { entries: [{ path: "**/*.log" }], before });
  const hasWatches = watchedFoldersMax() > 1_102;
  assert.equal(agent.tasks[0]!.source.isWatched, hasWatches);
  await agent.run("echo 1 > old/999/a.log; mv old/999/a.log old/999/done");
  assert.deepEqual(agent.lines(), hasWatches ? ["1"] : []);
});

suite("a directory that only ** matches comes and goes while the agent is busy", () => {
  for (const [name, ms, lost] of [
    ["job", 1_000, ["job/**/*.log"]],
    ["job", 100, []],
    [".git", 1_000, []],
  ] as const)
    test(`${name} for ${ms} ms is ${lost.length > 0 ? "a" : "no"} possible loss`, async (t) => {
      const agent = await start(t, { entries: [{ path: "**/*.log" }] });
      agent.runWhileBusy(`mkdir -p ${name}/step; echo 1 > ${name}/step/a.log`, ms);
      await agent.run(`rm -r ${name}`, { everyMs: 100 });
      assert.deepEqual(agent.lostPaths(), lost);
    });

  test("it is a possible loss even if a short-lived one had its name before", async (t) => {
    const agent = await start(t, { entries: [{ path: "**/*.log" }] });
    agent.runWhileBusy("mkdir job; rmdir job; mkdir job; echo 1 > job/a.log", 5_000);
    await agent.run("rm -r job");
    assert.deepEqual(agent.lostPaths(), ["job/**/*.log"]);
  });
});

suite("an unopened log that leaves the watched directories and comes back is no loss", () => {
  const cases = {
    "as an archive": "gzip work/a.log; mv work/a.log.gz app/",
    "compressed into a rotated name": "gzip < work/a.log > app/a.log.1.gz; rm work/a.log",
    "under a rotated name": "mv work/a.log app/a.log.1",
  };
  for (const [name, comeBack] of Object.entries(cases))
    test(name, async (t) => {
      const agent = await start(t, { entries: [{ path: "app/*.log" }], before: "mkdir app work" });
      await agent.run(`sleep 0.03; echo 1 > app/a.log; mv app/a.log work/; sleep 0.03; ${comeBack}`, {
        polls: 30,
      });
      assert.deepEqual([agent.lines(), agent.losses()], [["1"], []]);
    });
});

test("the copy of its successor does not stand for a log that has left the watched directories", async (t) => {
  const agent = await start(t, { entries: [{ path: "app/*.log" }], before: "mkdir app work" });
  const steps = [
    "echo 1 > a.log",
    "mv a.log ../work/",
    "echo 2 > a.log",
    "gzip < a.log > a.log.1.gz",
    ": > a.log",
  ];
  await agent.run(["cd app", ...steps].join("; sleep 0.03; "), { polls: 30 });
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["2"], ["app/a.log"]]);
});

test("a log that is compressed back beside its unopened successor is shipped, with a possible loss", async (t) => {
  const agent = await start(t, { entries: [{ path: "app/*.log" }], before: "mkdir app work" });
  const steps = [
    "echo 1 > a.log",
    "mv a.log ../work/",
    "echo 2 > a.log",
    "gzip < ../work/a.log > a.log.1.gz",
  ];
  await agent.run(["cd app", ...steps].join("; sleep 0.03; "), { polls: 30 });
  assert.deepEqual([agent.lines().toSorted(), agent.lostPaths()], [["1", "2"], ["app/a.log"]]);
});

suite("between two tasks of an entry", () => {
  const cases = {
    "a new log is deleted": ["echo 2 > j/b.log; rm j/b.log", [], ["j/b.log"]],
    "a new log gets an unrelated name": ["echo 2 > j/b.log; mv j/b.log j/done", ["2"], []],
    "a job's directory comes and goes": ["mkdir k; echo 2 > k/b.log; rm -r k", [], ["k/*.log"]],
    "a log is replaced twice": [
      "rm j/a.log; echo 2 > j/a.log; rm j/a.log; echo 3 > j/a.log",
      ["3"],
      ["j/a.log"],
    ],
    "a log is written and deleted": ["echo 2 >> j/a.log; rm j/a.log", ["2"], []],
    "a log is rotated twice": [
      "cd j; mv a.log a.log.1; echo 2 > a.log; mv a.log.1 a.log.2; mv a.log a.log.1; echo 3 > a.log",
      ["2", "3"],
      [],
    ],
    "a log is rotated and compressed": [
      "cd j; echo 2 >> a.log; mv a.log a.log.1; : > a.log; gzip a.log.1",
      ["2"],
      [],
    ],
  } as const;
  for (const [name, [command, lines, lost]] of Object.entries(cases))
    test(name, async (t) => {
      const setup = { entries: [{ path: "*/*.log" }], before: "mkdir j; echo 1 > j/a.log" };
      const agent = await start(t, { ...setup, held: new HeldFiles() });
      await agent.runWhileStopped(`:; ${command}`.replaceAll("; ", "; sleep 0.03; "));
      assert.deepEqual([agent.lines(), agent.lostPaths()], [["1", ...lines], lost]);
    });

  test("a directory that only ** matches comes and goes", async (t) => {
    const agent = await start(t, { entries: [{ path: "**/*.log" }], held: new HeldFiles() });
    await agent.runWhileStopped(() => {
      agent.runWhileBusy("mkdir job; echo 1 > job/a.log", 8_000);
      agent.runWhileBusy("rm -r job", 0);
    });
    assert.deepEqual(agent.lostPaths(), ["job/**/*.log"]);
  });

  test("a log that the last search has opened is deleted", async (t) => {
    const agent = await start(t, { held: new HeldFiles() });
    agent.exec("sleep 0.03; echo 1 > a.log; gzip a.log");
    const replaced = agent.runWhileStopped("sleep 0.03; rm b.log");
    agent.exec("echo 2 > b.log");
    await replaced;
    assert.deepEqual([agent.lines().toSorted(), agent.losses()], [["1", "2"], []]);
  });

  test("a log is deleted, and no task follows", async (t) => {
    const agent = await start(t, { held: new HeldFiles() });
    await agent.tasks[0]!.stop({ drain: false, signal: t.signal });
    agent.exec("echo 1 > a.log; rm a.log");
    agent.watcher.relays.drop(() => true);
    assert.deepEqual(agent.lostPaths(), ["a.log"]);
  });

  for (const [name, command, lines, lost] of [
    ["gets an unrelated name", "mv j/a.log j/done", ["1"], []],
    ["is moved out of sight", "mv j/a.log ../a.log", [], ["j/a.log"]],
  ] as const)
    test(`a log ${name}, and the next task is that of the next run`, async (t) => {
      const setup = { entries: [{ path: "*/*.log" }], before: "mkdir j" };
      const agent = await start(t, { ...setup, held: new HeldFiles() });
      await agent.runWhileStopped(() => {
        agent.exec(`echo 1 > j/a.log; ${command}`);
        agent.watcher.relays.drop(() => true);
      });
      assert.deepEqual([agent.lines(), agent.lostPaths()], [lines, lost]);
    });
});

suite("a new directory is searched at once if its only log is rotated before the first scan", () => {
  for (const path of ["**/*.log", "*/*/a.log", "*/*/*.log"])
    for (const rotate of ["gzip a.log", "mv a.log a.log.1"])
      test(`${rotate}, with ${path}`, async (t) => {
        const agent = await start(t, { entries: [{ path }], before: "mkdir -p p/i; : > p/i/a.log" });
        const job = ["mkdir p/j", "cd p/j", "echo 1 > a.log", rotate];
        await agent.run([":", ...job].join("; sleep 0.03; "), { polls: 3 });
        await agent.run("rm -r p/j", { polls: 20 });
        assert.deepEqual([agent.lines(), agent.lostPaths()], [["1"], []]);
      });
});

test("an entry is watched although one site has no log directory yet", async (t) => {
  const agent = await start(t, { entries: [{ path: "*/logs/*.log" }], before: "mkdir -p shop/logs blog" });
  assert.ok(agent.tasks[0]!.source.isWatched);
  await agent.run("mkdir blog/logs; echo 1 > blog/logs/a.log", { polls: 2 });
  await agent.run("echo 2 > blog/logs/b.log; rm blog/logs/b.log");
  assert.deepEqual([agent.lines(), agent.lostPaths()], [["1"], ["blog/logs/b.log"]]);
});

test("a rotated log that a script copies to the next number, and then replaces, is shipped once", async (t) => {
  const agent = await start(t, { before: "echo 1 > a.log" });
  for (const next of [2, 3, 4]) {
    const steps = ["[ ! -f a.log.1 ] || cp a.log.1 a.log.2", "mv a.log a.log.1", `echo ${next} > a.log`];
    await agent.run([":", ...steps].join("; sleep 0.03; "), { polls: 20 });
  }
  assert.deepEqual([agent.lines(), agent.losses()], [["1", "2", "3", "4"], []]);
});

suite("the first archive of a log is no copy over an older one", () => {
  test("if it is a zip file, as logback writes it", async (t) => {
    const agent = await start(t, { before: "seq 100 > app.log" });
    const rotate = "sleep 0.03; mv app.log app-2027-01-01.log123.tmp; echo 101 > app.log";
    const zip = String.raw`(printf 'PK\003\004'; sleep 0.03; seq 9) > app-2027-01-01.log.zip`;
    await agent.run(`${rotate}; ${zip}; rm *.tmp; sleep 0.03; echo 102 >> app.log`, { polls: 24 });
    const { behind } = await agent.watermark();
    assert.deepEqual([agent.lines().length, agent.warnings(), behind], [102, [], []]);
  });

  test("if a job goes on writing to the short log that it was made from", async (t) => {
    const agent = await start(t, { before: "seq 100 > app.log" });
    const job = openSync(agent.tasks[0]!.entry.path.replace("*", "app"), "a");
    await agent.run("echo 101 >> app.log; mv app.log app.log.1; : > app.log; gzip app.log.1", { polls: 1 });
    for (let line = 102; line <= 113; line += 1) {
      writeSync(job, `${line}\n`);
      await agent.run("sleep 0.03", { polls: 1 });
    }
    closeSync(job);
    await agent.run(":", { polls: 80 });
    await agent.runWhileStopped(":");
    assert.deepEqual([agent.lines().length, agent.warnings()], [113, []]);
  });
});

test("an app.1.log that is older than its entry causes no alarm when logrotate compresses later ones", async (t) => {
  const config = `printf '%s/app.log {\\nrotate 7\\ncreate\\ncompress\\ndelaycompress\\nextension .log\\n}\\n' "$PWD" > conf; chmod 644 conf`;
  const day = (line: number) =>
    `echo ${line} >> app.log; sleep 0.05; logrotate -f -s status.state conf; sleep 0.05`;
  const agent = await start(t, { before: `${config}; ${day(0)}; ${day(1)}` });
  for (const line of [2, 3]) await agent.run(day(line));
  await agent.runWhileStopped(":");
  assert.deepEqual([agent.lines(), agent.warnings()], [["1", "2", "3"], []]);
});

suite("beside an empty app.log that then gets a line", () => {
  const setup = { entries: [{ path: "app.log" }], before: ": > app.log" };

  test("a worker's app.2.log is not shipped", async (t) => {
    const agent = await start(t, setup);
    await agent.runWhileStopped("sleep 0.05; echo other > app.2.log; sleep 0.05; echo 1 >> app.log");
    assert.deepEqual(agent.lines(), ["1"]);
  });

  test("the archive of its empty copy is no loss", async (t) => {
    const agent = await start(t, setup);
    await agent.runWhileStopped(
      "sleep 0.05; gzip < app.log > app-20270101.log.gz; sleep 0.05; echo 1 >> app.log",
    );
    assert.deepEqual([agent.lines(), agent.losses()], [["1"], []]);
  });
});

suite("logrotate rotates a log that ignoreOlderThanSeconds skips", () => {
  const logrotate = "sleep 0.05; logrotate -fs state config; sleep 0.05";
  function startWith(t: TestContext, options: string) {
    const config = `printf '%s\\n' "$PWD/log/a.log {" 'rotate 9' ${options} '}' > config`;
    return start(t, {
      entries: [{ path: "log/*.log", ignoreOlderThanSeconds: 60 }],
      before: `mkdir log; ${config}; echo 0 > log/a.log; touch -d 2001-01-01 log/a.log`,
    });
  }
  const modes = ["copytruncate", "create", "nocreate dateext"].flatMap((one) => [one, `${one} compress`]);
  for (const options of modes.filter((one) => one.startsWith("nocreate")))
    for (const isWritten of [true, false])
      test(`with ${options} during a stop, ${isWritten ? "after a write" : "and its old lines stay skipped"}`, async (t) => {
        const agent = await startWith(t, options);
        await agent.runWhileStopped(`sleep 0.05; ${isWritten ? "echo 1 >> log/a.log;" : ""} ${logrotate}`);
        assert.deepEqual([agent.lines(), agent.losses()], [isWritten ? ["0", "1"] : [], []]);
      });
  for (const options of modes)
    for (const isWritten of [true, false])
      test(`with ${options}, ${isWritten ? "right after a write" : "and its old lines stay skipped"}`, async (t) => {
        const agent = await startWith(t, options);
        await agent.run(`${isWritten ? "echo 1 >> log/a.log;" : ""} ${logrotate}`);
        await agent.run("echo 2 >> log/a.log", { polls: 20 });
        await agent.runWhileStopped(":");
        assert.deepEqual([agent.lines(), agent.losses()], [isWritten ? ["0", "1", "2"] : ["2"], []]);
      });
});

suite("excludePaths keeps the rotated files out of the glob", () => {
  const logrotate = "sleep 0.03; logrotate -fs state config; sleep 0.03";
  const day = (line: number) => `echo ${line} >> log/a.log; ${logrotate}`;
  for (const [path, excluded, option] of [
    ["log/**/*.log", "/**/old/", "'olddir old'"],
    ["log/**/*.log*", "/**/old/", "'olddir old'"],
    ["log/*.log", "/**/*.[0-9].log", "'extension .log'"],
  ] as const)
    for (const mode of ["create", "create compress delaycompress", "copytruncate", "copytruncate compress"])
      test(`${path} with ${option} ${mode}`, async (t) => {
        const config = `printf '%s\\n' "$PWD/log/a.log {" 'rotate 9' ${option} ${mode} '}' > config`;
        const agent = await start(t, {
          entries: [{ path, excludePaths: [excluded] }],
          before: `mkdir -p log/old; ${config}; ${day(0)}; echo 1 >> log/a.log`,
        });
        await agent.run(`${day(2)}; echo 3 >> log/a.log`);
        await agent.runWhileStopped(`${day(4)}; ${day(5)}; echo 6 >> log/a.log`);
        assert.deepEqual([agent.lines(), agent.losses()], [["1", "2", "3", "4", "5", "6"], []]);
      });

  test("`rotated` needs no earlier rotation", async (t) => {
    const agent = await start(t, {
      entries: [{ path: "**/*.log", excludePaths: ["/**/old/"], rotated: "old/a.log*" }],
      before: "mkdir old; : > a.log",
    });
    await agent.runWhileStopped("sleep 0.03; echo 1 >> a.log; cp a.log old/a.log.1; : > a.log");
    assert.deepEqual([agent.lines(), agent.losses()], [["1"], []]);
  });

  test("another host's file in an excluded archive is not shipped", async (t) => {
    const agent = await start(t, {
      entries: [{ path: "**/*.log", excludePaths: ["/**/archive/"] }],
      before: "mkdir archive; echo 1 > a.log",
    });
    const copy = (name: string) => `echo other > archive/tmp; sleep 0.03; mv archive/tmp archive/${name}`;
    await agent.runWhileStopped(`${copy("a.log.1")}; ${copy("b.log.1")}; mv a.log a.log.1; echo 2 > a.log`);
    assert.deepEqual(agent.lines(), ["1", "2"]);
  });
});

for (const [rename, before, after, path] of [
  ["mv d/b.log d/c.log", "d/b.log", "d/c.log", "d/c.log"],
  ["mv d e", "d/b.log", "e/b.log", "e/b.log"],
] as const)
  test(`copytruncate of a renamed log raises no alarm: ${rename}`, async (t) => {
    const entries: { path: string }[] = [{ path: before }];
    const agent = await start(t, { entries, before: "mkdir d; echo 1 > d/b.log" });
    await agent.run(rename);
    entries[0] = { path: after };
    await agent.runWhileStopped(`echo 2 >> ${path}`);
    await agent.restartAfter(
      `echo 3 >> ${path}; sleep 0.03; gzip < ${path} > ${path}.1.gz; echo 4 > ${path}`,
    );
    assert.deepEqual([agent.lines(), agent.losses(), agent.warnings()], [["1", "2", "3", "4"], [], []]);
  });

test("the copy of a log is shipped if the log is then renamed and its entry updated", async (t) => {
  const entries = [{ path: "b.log" }];
  const agent = await start(t, { entries, before: "echo 1 > b.log" });
  entries[0] = { path: "c.log" };
  await agent.runWhileStopped(
    "echo 2 >> b.log; sleep 0.03; cp b.log b.log.1; echo 3 > b.log; mv b.log c.log",
  );
  assert.deepEqual([...new Set(agent.lines())].sort(), ["1", "2", "3"]);
});

for (const suffix of ["Mon", "prev"])
  test(`a catch-all's rotated file that is still written keeps its inherited rules after a restart: .${suffix}`, async (t) => {
    const redact = [{ pattern: "password=\\S+", replacement: "***" }];
    const entries = [{ path: "pay.log", redact }, { path: "*" }];
    const agent = await start(t, { entries, before: "echo password=1 > pay-2.log" });
    await agent.run(`mv pay-2.log pay-2.log.${suffix}`);
    await agent.restartAfter(`sleep 2.1; echo password=2 >> pay-2.log.${suffix}`);
    assert.deepEqual(agent.lines(), ["***", "***"]);
  });

for (const [moved, before, path] of [
  ["app", "mkdir app", "app"],
  ["app", "mkdir -p app/log", "app/log"],
] as const)
  test(`a new log of ${path} is a possible loss if ${moved} is renamed, and a new log takes its path`, async (t) => {
    const agent = await start(t, { entries: [{ path: `${path}/*.log` }], before });
    await agent.run(`sleep 0.03; echo 1 > ${path}/a.log; mv ${moved} old; ${before}; echo 2 > ${path}/a.log`);
    assert.deepEqual([agent.lines(), agent.losses()], [["2"], ["a.log unknown: gone before it was opened"]]);
  });

for (const [name, before, command] of [
  ["is moved away and back", "mkdir -p app/log", "mv app x; mv x app"],
  [
    "is replaced, and gets it back",
    "mkdir -p app/log",
    "sleep 0.03; mv app x; mkdir -p app/log; mv x/log/a.log app/log",
  ],
  [
    "is shared by two releases",
    "mkdir shared app new; ln -s ../shared app/log; ln -s ../shared new/log",
    "mv app previous; mv new app",
  ],
] as const)
  test(`a new log raises no alarm if its directory ${name}`, async (t) => {
    const agent = await start(t, { entries: [{ path: "app/log/*.log" }], before });
    await agent.run(`echo 1 > app/log/a.log; ${command}`);
    assert.deepEqual([agent.lines(), agent.warnings()], [["1"], []]);
  });

suite("with logrotate", () => {
  const logrotate = (log: string, options: string) =>
    `printf '%s\\n' "$PWD/${log} {" ${options} '}' > ../conf; chmod 644 ../conf; sleep 0.03; logrotate -f -s ../state ../conf`;

  for (const options of ["copytruncate", "copytruncate compress delaycompress"])
    for (const next of [":", "echo 1 >> a.log"])
      test(`a quiet log raises no alarm under rotate 1 and ${options}, followed by \`${next}\``, async (t) => {
        const agent = await start(t, { before: "echo 0 > a.log" });
        const rotate = logrotate("a.log", `'rotate 1' ${options}`);
        for (const command of [rotate, rotate, `${rotate}; ${next}`]) await agent.run(command, { polls: 15 });
        assert.deepEqual([agent.lines(), agent.warnings()], [next === ":" ? ["0"] : ["0", "1"], []]);
      });

  for (const [other, logs, write] of [
    ["access.log", "access.log $PWD/a.log", "echo x >> access.log"],
    ["an empty a-slow.log", "a-slow.log $PWD/a.log", ": >> a-slow.log"],
    ["a new file", "a.log", "echo x > notes"],
  ] as const)
    test(`a log that is compressed during a stop raises no alarm beside ${other}`, async (t) => {
      const agent = await start(t, { entries: [{ path: "a.log" }], before: "echo 0 > a.log" });
      const rotate = logrotate(logs, "'rotate 7' create compress");
      await agent.runWhileStopped(`echo 1 >> a.log; sleep 0.05; ${write}; ${rotate}; echo 2 >> a.log`);
      assert.deepEqual([agent.lines(), agent.warnings()], [["0", "1", "2"], []]);
    });

  test("a log is finished in the olddir of its earlier files after a rotation during a stop", async (t) => {
    const before = "mkdir app archive; echo 0 > app/a.log";
    const agent = await start(t, { entries: [{ path: "app/*.log" }], before });
    const rotate = logrotate("app/a.log", `'rotate 7' create "olddir $PWD/archive"`);
    await agent.run(`${rotate}; echo 1 >> app/a.log`);
    await agent.runWhileStopped(`echo 2 >> app/a.log; ${rotate}; echo 3 >> app/a.log`);
    assert.deepEqual([agent.lines(), agent.warnings()], [["0", "1", "2", "3"], []]);
  });
});

suite("ignoreOlderThanSeconds, with a watermark from before an outage,", () => {
  const startAtWatermark = (t: TestContext, before = ":") => {
    const watermarkMs = Date.now();
    const entries = [{ path: "*.log", ignoreOlderThanSeconds: 1 }];
    return start(t, { entries, before, owedSinceMs: () => watermarkMs });
  };

  test("skips an old log that is restored, and no new one, even after a chmod", async (t) => {
    const agent = await startAtWatermark(t);
    await agent.runWhileStopped(
      "echo old > b.log; touch -d yesterday b.log; sleep 0.03; echo new > c.log; sleep 1.1; chmod 600 c.log",
    );
    assert.deepEqual([agent.lines(), agent.warnings()], [["new"], []]);
  });

  for (const during of ["runWhileStopped", "run"] as const)
    test(`ships a skipped log that is written again, with ${during}`, async (t) => {
      const agent = await startAtWatermark(t, "echo old > b.log; touch -d yesterday b.log");
      assert.deepEqual(agent.lines(), []);
      await agent[during]("echo new >> b.log; sleep 1.1");
      assert.deepEqual(agent.lines(), ["old", "new"]);
    });
});

test("a log that is compressed with xz during a stop is a possible loss, even if the archive has its last known mtime", async (t) => {
  const agent = await start(t, { before: "echo 0 > a.log" });
  // logrotate gives the archive the mtime from before the rotation, and a program may log that it reopens its file.
  await agent.runWhileStopped(
    "sleep 0.03; touch -r a.log ../before; mv a.log a.log.1; : > a.log; echo late >> a.log.1; printf '\\3757zXZ\\0 and so on' > a.log.1.xz; touch -r ../before a.log.1.xz; rm a.log.1",
  );
  assert.deepEqual(agent.losses(), ["a.log unknown: compressed as xz, which is not read"]);
});
