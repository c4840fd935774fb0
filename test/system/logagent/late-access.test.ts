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
