// Logs are rotated while the agent can't read them, and someone fixes that later.
import assert from "node:assert/strict";
import { basename } from "node:path";
import { test } from "node:test";
import { start } from "../../e2e/rotation/stalled-agent.ts";
import { inNamespace } from "../../support/namespace.ts";

/** Lets the kernel's clock advance between the commands. */
const script = (...commands: readonly string[]) =>
  [...commands, ":"].map((one) => `sleep 0.05; ${one}`).join("; ");
const whileLocked = (...commands: readonly string[]) => script("chmod 755 logs", ...commands, "chmod 0 logs");
const SEARCH = { polls: 24 };

inNamespace(
  import.meta.filename,
  () => {
    for (const entry of [
      { path: "logs/*.log" },
      { path: "logs/app.log" },
      { path: "*/*.log" },
      { path: "logs/*.log", excludePaths: ["/**/debug.log"] },
      { path: "*/*.log", excludePaths: ["/**/debug.log"] },
      { path: "*/app.log", excludePaths: ["/**/debug.log"] },
    ])
      test(`${JSON.stringify(entry)}: a restart doesn't skip what was rotated in a directory that is still unreadable`, async (t) => {
        const agent = await start(t, {
          entries: [entry],
          before: "mkdir logs other; touch other/idle.log; chmod 0 logs",
        });
        await agent.run(
          whileLocked("echo a > logs/app.log", "mv logs/app.log logs/app.log.1", "echo b > logs/app.log"),
        );
        await agent.runWhileStopped(script());
        assert.deepEqual(agent.lines(), []);
        await agent.runWhileStopped("chmod 755 logs");
        assert.deepEqual([agent.lines(), agent.losses()], [["a", "b"], []]);
      });

    test("an unreadable directory doesn't bring back what was excluded in another", async (t) => {
      const entry = { path: "*/*.log", excludePaths: ["/**/secret.log*"] };
      const before = "mkdir logs other; chmod 0 logs";
      const agent = await start(t, { entries: [entry], before });
      await agent.run(
        script(
          "echo secret > other/secret.log",
          "mv other/secret.log other/secret.log.1",
          "echo b > other/secret.log",
        ),
      );
      await agent.runWhileStopped(script());
      await agent.runWhileStopped(() => Object.assign(entry, { excludePaths: [] }));
      assert.deepEqual(agent.lines(), ["b"]);
      agent.exec("chmod 755 logs");
    });

    test("the logs that jobs compress while their directory is unreadable are shipped as their own", async (t) => {
      const before = "mkdir logs; echo 1 > logs/job-1.log";
      const agent = await start(t, { entries: [{ path: "logs/*.log" }], before });
      await agent.run("chmod 0 logs", SEARCH);
      const jobs = [2, 3].flatMap((job) => [`echo ${job} > logs/job-${job}.log`, `gzip logs/job-${job}.log`]);
      await agent.run(whileLocked(...jobs), SEARCH);
      await agent.run("chmod 755 logs", SEARCH);
      const shipped = agent.sink.arrived.map(({ path, value }) => `${basename(path)}: ${value}`).sort();
      assert.deepEqual([shipped, agent.losses()], [["job-1.log: 1", "job-2.log: 2", "job-3.log: 3"], []]);
    });

    const busy = {
      entries: [{ path: "*/*.log" }],
      before: "mkdir logs other; echo 0 > other/a.log; chmod 0 logs",
    };
    const rotate = ["echo a > logs/app.log", "mv logs/app.log logs/app.log.1", "echo b > logs/app.log"];

    for (const hasRestart of [false, true])
      test(`a job's compressed log is shipped, although other directories were searched${hasRestart ? " and the agent restarted" : ""}`, async (t) => {
        const agent = await start(t, busy);
        await agent.run(whileLocked("echo 1 > logs/job-1.log", "gzip logs/job-1.log"), SEARCH);
        await agent.run(script("echo 2 >> other/a.log"), SEARCH);
        if (hasRestart) await agent.runWhileStopped(script());
        await agent.run("chmod 755 logs", SEARCH);
        await agent.runWhileStopped(script());
        assert.deepEqual([agent.lines(), agent.losses()], [["0", "2", "1"], []]);
        const { checkpoints } = agent.tasks[0]!.source.streams.context.deps;
        assert.equal(checkpoints.hiddenPaths.size, 0);
      });

    test("a rotated log is shipped if its directory was unreadable for days", async (t) => {
      const agent = await start(t, busy);
      await agent.run(whileLocked(...rotate), SEARCH);
      t.mock.method(agent.clock, "wallMs", () => Date.now() + 3 * 86_400_000);
      await agent.prune();
      await agent.run("chmod 755 logs", SEARCH);
      assert.deepEqual([agent.lines(), agent.losses()], [["0", "a", "b"], []]);
    });

    test("what was rotated before the entry existed stays behind", async (t) => {
      const before = script(
        "mkdir logs",
        ...rotate,
        "echo c > logs/job.log",
        "gzip logs/job.log",
        "chmod 0 logs",
      );
      const agent = await start(t, { ...busy, before });
      await agent.runWhileStopped(script());
      await agent.run("chmod 755 logs", SEARCH);
      assert.deepEqual([agent.lines(), agent.losses()], [["b"], []]);
    });

    test("a directory keeps the time of an unreadable parent that is fixed first", async (t) => {
      const agent = await start(t, { ...busy, entries: [{ path: "**/*.log" }] });
      const job = ["mkdir logs/j", "echo 1 > logs/j/1.log", "gzip logs/j/1.log", "chmod 0 logs/j"];
      await agent.run(whileLocked(...job), SEARCH);
      await agent.run("chmod 755 logs", SEARCH);
      await agent.run("chmod 755 logs/j", SEARCH);
      assert.deepEqual([agent.lines(), agent.losses()], [["0", "1"], []]);
    });

    test("an unreadable directory that is fixed and renamed is shipped without a loss", async (t) => {
      const agent = await start(t, busy);
      await agent.run(whileLocked(...rotate), SEARCH);
      await agent.runWhileStopped("chmod 755 logs; mv logs ready");
      assert.deepEqual([agent.lines(), agent.losses()], [["0", "a", "b"], []]);
    });

    for (const [path, lost] of [
      ["*/*.log", "logs/*.log"],
      ["*/app.log", "logs/app.log"],
      ["*/sub/*.log", "logs/sub/*.log"],
    ] as const)
      for (const [how, command] of Object.entries({
        deleted: "chmod 755 logs; rm -r logs",
        "replaced by a file": "chmod 755 logs; rm -r logs; touch logs",
        replaced: "chmod 755 logs; rm -r logs; sleep 0.05; mkdir logs",
      }))
        for (const run of ["run", "runWhileStopped"] as const)
          test(`${path}: an unreadable directory that is ${how} is one possible loss (${run})`, async (t) => {
            const agent = await start(t, { ...busy, entries: [{ path }] });
            await agent.run(whileLocked("echo a > logs/app.log"), SEARCH);
            await agent[run](command);
            await agent.run(":", SEARCH);
            await agent.runWhileStopped(script());
            assert.deepEqual(agent.lostPaths(), [lost]);
          });

    test("an unreadable directory is no loss if it turns out to lack the glob's subdirectory", async (t) => {
      const agent = await start(t, { ...busy, entries: [{ path: "*/sub/*.log" }] });
      await agent.run(":", SEARCH);
      await agent.run("chmod 755 logs", SEARCH);
      await agent.run("rmdir logs", SEARCH);
      assert.deepEqual(agent.losses(), []);
    });

    test("an unreadable directory is no loss if it is excluded and deleted", async (t) => {
      const entry = { path: "*/*.log" };
      const agent = await start(t, { ...busy, entries: [entry] });
      await agent.runWhileStopped(() => {
        Object.assign(entry, { excludePaths: ["/**/logs/logs/**"] });
        agent.exec("rmdir logs");
      });
      assert.deepEqual([agent.lines(), agent.losses()], [["0"], []]);
    });

    test("an edited glob ships what was rotated in the unreadable directory, but only of the logs that it had before", async (t) => {
      const entry = { path: "logs/*.log" };
      const agent = await start(t, { ...busy, entries: [entry] });
      const other = [
        "echo old > logs/x.txt",
        "mv logs/x.txt logs/x.txt.1",
        "echo old > logs/y.txt",
        "gzip logs/y.txt",
      ];
      await agent.run(whileLocked(...rotate, ...other), SEARCH);
      await agent.runWhileStopped(script());
      await agent.runWhileStopped(() => Object.assign(entry, { path: "logs/*.{log,txt}" }));
      await agent.run("chmod 755 logs", SEARCH);
      assert.deepEqual([agent.lines(), agent.losses()], [["a", "b"], []]);
    });

    test("a file that was rotated while it was both excluded and unreadable stays behind", async (t) => {
      const entry = { path: "*/*.log", excludePaths: ["/**/app.log*"] };
      const agent = await start(t, { ...busy, entries: [entry] });
      await agent.run(whileLocked(...rotate), SEARCH);
      await agent.runWhileStopped(() => Object.assign(entry, { excludePaths: [] }));
      await agent.run("chmod 755 logs", SEARCH);
      assert.deepEqual([agent.lines(), agent.losses()], [["0", "b"], []]);
    });

    test("a log is owed from when an edit selected it, across restarts", async (t) => {
      const entry = { path: "*/*.log", excludePaths: ["/**/app.log*"] };
      const agent = await start(t, { ...busy, entries: [entry] });
      await agent.run(whileLocked("echo secret > logs/app.log", "mv logs/app.log logs/app.log.2"), SEARCH);
      await agent.runWhileStopped(() => Object.assign(entry, { excludePaths: [] }));
      await agent.run(whileLocked(...rotate), SEARCH);
      await agent.runWhileStopped(script());
      await agent.runWhileStopped(script());
      await agent.run("chmod 755 logs", SEARCH);
      assert.deepEqual([agent.lines(), agent.losses()], [["0", "a", "b"], []]);
    });

    test("an edited glob leaves no time behind that a rollback would take for a loss", async (t) => {
      const entry = { path: "*/*.log" };
      const agent = await start(t, { ...busy, entries: [entry] });
      await agent.runWhileStopped(() => Object.assign(entry, { path: "*/*.{log,txt}" }));
      await agent.run("chmod 755 logs", SEARCH);
      await agent.run("rmdir logs", SEARCH);
      await agent.runWhileStopped(() => Object.assign(entry, { path: "*/*.log" }));
      assert.deepEqual([agent.lines(), agent.losses()], [["0"], []]);
    });

    test("an unreadable volume that is unmounted is no loss, and is forgotten after some weeks", async (t) => {
      const agent = await start(t, { ...busy, before: "mkdir logs" });
      const { checkpoints } = agent.tasks[0]!.source.streams.context.deps;
      await agent.run("mount -t tmpfs -o mode=0 none logs", SEARCH);
      await agent.run("umount -l logs; rmdir logs", SEARCH);
      assert.equal(checkpoints.hiddenPaths.size, 1);
      t.mock.method(agent.clock, "wallMs", () => Date.now() + 40 * 86_400_000);
      await agent.run(":", SEARCH);
      assert.deepEqual([checkpoints.hiddenPaths.size, agent.losses()], [0, []]);
    });

    test("a link to a file in an unreadable directory is no problem for a glob of directories", async (t) => {
      const before = "mkdir links logs; ln -s ../logs/out.txt links/; chmod 0 logs";
      const agent = await start(t, { entries: [{ path: "links/*/*.log" }], before });
      agent.exec("chmod 755 logs");
      assert.deepEqual(agent.warnings(), []);
    });

    test("an unreadable directory keeps its time when its parent is renamed", async (t) => {
      const agent = await start(t, {
        entries: [{ path: "**/*.log" }],
        before: "mkdir -p a/logs; chmod 0 a/logs",
      });
      await agent.run(`cd a; ${whileLocked("echo 1 > logs/job.log", "gzip logs/job.log")}`, SEARCH);
      await agent.run("mv a b", SEARCH);
      await agent.run("chmod 755 b/logs", SEARCH);
      assert.deepEqual([agent.lines(), agent.losses()], [["1"], []]);
    });

    test("a volume that is mounted over an unreadable mount point is no loss", async (t) => {
      const agent = await start(t, busy);
      await agent.run("mount -t tmpfs none logs; echo 1 > logs/a.log", SEARCH);
      agent.exec("umount -l logs; rmdir logs");
      assert.deepEqual([agent.lines(), agent.losses()], [["0", "1"], []]);
    });

    test("an unreadable directory on a volume that is mounted late keeps its time, and is no loss", async (t) => {
      const before = "mkdir -p vol real/logs; chmod 0 real/logs; mount --bind real vol";
      const agent = await start(t, { entries: [{ path: "vol/*/*.log" }], before });
      await agent.run(`cd real; ${whileLocked("echo 1 > logs/job.log", "gzip logs/job.log")}`, SEARCH);
      await agent.runWhileStopped("umount -l vol");
      await agent.run("mount --bind real vol; chmod 755 vol/logs", SEARCH);
      agent.exec("umount -l vol");
      assert.deepEqual([agent.lines(), agent.losses()], [["1"], []]);
    });

    for (const [seconds, lost] of [
      [2, []],
      [120, ["private/**/*.log"]],
    ] as const)
      test(`a private directory that only ** matches is deleted after ${seconds} s`, async (t) => {
        const agent = await start(t, { entries: [{ path: "**/*.log" }] });
        await agent.run("mkdir -m 0 private", { polls: 2 });
        t.mock.method(agent.clock, "wallMs", () => Date.now() + seconds * 1_000);
        await agent.run("rmdir private", SEARCH);
        assert.deepEqual(agent.lostPaths(), lost);
      });

    test("a directory link into an unreadable directory is a problem, and its logs arrive after the fix", async (t) => {
      const before = "mkdir -p links logs/d; ln -s ../logs/d links/example.com; chmod 0 logs";
      const agent = await start(t, { entries: [{ path: "links/*/*.log" }], before });
      await agent.run(whileLocked("echo 1 > logs/d/job.log", "gzip logs/d/job.log"), SEARCH);
      const problems = agent.tasks[0]!.source.streams.context.problems.list().map(({ code }) => code);
      await agent.run("chmod 755 logs", SEARCH);
      assert.deepEqual([problems, agent.lines(), agent.losses()], [["folder-permission-denied"], ["1"], []]);
    });

    test("an unreadable log is no loss if its archive becomes readable days later", async (t) => {
      const agent = await start(t, { before: "echo a > app.log; chmod 0 app.log" });
      const compress = ["mv app.log app.log.1", "echo b > app.log", "chmod 600 app.log.1", "gzip app.log.1"];
      await agent.run(script(...compress, "chmod 0 app.log.1.gz"), SEARCH);
      t.mock.method(agent.clock, "wallMs", () => Date.now() + 3 * 86_400_000);
      await agent.prune();
      await agent.run("chmod 600 app.log.1.gz", SEARCH);
      assert.deepEqual([agent.lines().sort(), agent.losses()], [["a", "b"], []]);
    });

    test("an unreadable log that is compressed is no loss once its archive is readable", async (t) => {
      const agent = await start(t, { before: "echo a > app.log; chmod 0 app.log" });
      await agent.run(script(), SEARCH);
      const rotate = ["mv app.log app.log.1", "echo b > app.log", "chmod 600 app.log.1", "gzip app.log.1"];
      await agent.run(script(...rotate, "chmod 0 app.log.1.gz"), SEARCH);
      await agent.run("chmod 600 app.log.1.gz", SEARCH);
      assert.deepEqual([agent.lines().sort(), agent.losses()], [["a", "b"], []]);
    });

    test("an earlier backup of an unreadable log doesn't hide its loss", async (t) => {
      const agent = await start(t, { before: "echo a > app.log; chmod 200 app.log" });
      await agent.run(
        script("chmod 600 app.log", "gzip -k app.log", "chmod 200 app.log*", "echo b >> app.log"),
        SEARCH,
      );
      await agent.run(script("rm app.log", "chmod 600 app.log.gz"), SEARCH);
      assert.deepEqual([agent.lines(), agent.losses()], [["a"], ["app.log 4: shortened before it was read"]]);
    });

    test("an unreadable log that gives up its preallocated space before it is compressed is no loss", async (t) => {
      const agent = await start(t, { before: "echo a > app.log; truncate -s 1M app.log; chmod 200 app.log" });
      await agent.run(script("truncate -s 2 app.log"), SEARCH);
      await agent.run(script("mv app.log app.log.1", "chmod 600 app.log.1", "gzip app.log.1"), SEARCH);
      assert.deepEqual([agent.lines(), agent.losses()], [["a"], []]);
    });

    test("a hidden log that returns as an archive is no longer missing, which closes its gap", async (t) => {
      const rotate = script(
        "seq 10 >> logs/app.log",
        "mv logs/app.log logs/app.log.1",
        "gzip logs/app.log.1",
      );
      const agent = await start(t, {
        entries: [{ path: "logs/*.log" }],
        before: "mkdir logs; seq 50 > logs/app.log",
      });
      const [log] = agent.tasks[0]!.source.streams.context.deps.checkpoints.all();
      await agent.runWhileStopped(`${rotate}; mount -t tmpfs none logs`);
      const hidden = log?.presence;
      await agent.run("umount -l logs", SEARCH);
      assert.deepEqual([hidden, log?.presence, agent.lines().length], ["missing", "deleted", 60]);
    });
  },
  { obeysModes: true },
);
