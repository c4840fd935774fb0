import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import {
  appendFileSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { onTerminal } from "../../support/ctl/on-terminal.ts";
import {
  type HarnessAgent,
  openClient,
  putConfig,
  startAgent,
  startLogstore,
} from "../../support/harness.ts";
import { binOf, eventually, runBin, temporaryFolder } from "../../support/process.ts";

interface Printed {
  readonly isClosed: boolean;
  readonly addsUp: boolean;
  readonly problems: readonly string[];
  readonly totals: Readonly<Record<"seen" | "acked" | "held" | "lost" | "linesDropped" | "files", number>>;
  readonly losses: readonly { readonly path: string; readonly reason: string }[];
}

const audit = (agent: HarnessAgent, ...more: string[]) =>
  runBin("logagent", ["audit", "--config", agent.configFile, ...more]);

async function printed(agent: HarnessAgent): Promise<Printed> {
  const { code, stdout, stderr } = await audit(agent, "-o", "json");
  assert.equal(stderr, "");
  assert.equal(code, 0);
  return JSON.parse(stdout);
}

suite("logagent audit", () => {
  test("audit, explain and preview escape file names for display, and keep data exact", async () => {
    await using store = await startLogstore();
    const out = temporaryFolder("out");
    await using agent = await startAgent({ endpoint: store.endpoint, sink: { type: "file", path: out } });
    await using client = openClient(store.endpoint);
    const file = path.join(agent.logs, "a\x1b[31m\x9b\u202e\nFORGED.log");
    const escaped = String.raw`a\u001b[31m\u009b\u202e\u000aFORGED.log`;
    const line = "\x1b]0;title\x07\tone\n";
    writeFileSync(file, line);
    await putConfig(client, agent, [{ path: `${agent.logs}/*.log`, topic: "t" }]);
    await eventually(async () => assert.equal((await printed(agent)).totals.acked, line.length));
    await agent.running().stop();

    const preview = ["preview", `${agent.logs}/*.log`, "--offsets"];
    assert.equal((await runBin("logagent", preview)).stdout, `${file}:0\t${line}`);
    const shown = await onTerminal([process.execPath, binOf("logagent"), ...preview], []);
    assert.ok(shown.output.includes(`${escaped}:0\t\\u001b]0;title\\u0007\tone`), shown.output);
    const explained = await runBin("logagent", ["explain", "--config", agent.configFile, file]);
    assert.ok((await audit(agent, "-o", "json")).stdout.includes(JSON.stringify(file)));
    truncateSync(file, 2);
    const { stdout: table, stderr: problems } = await audit(agent);
    const missing = await runBin("logagent", ["check", "--config", `${file}.yaml`]);
    for (const text of [explained.stdout, table, problems, missing.stderr]) {
      assert.ok(text.includes(escaped), text);
      assert.doesNotMatch(text, /[^\P{C}\n]|^FORGED/mu);
    }
  });

  test("passes if a log is truncated or deleted after its entry was removed", async () => {
    await using store = await startLogstore();
    const sink = { type: "file", path: temporaryFolder("out") };
    await using agent = await startAgent({ endpoint: store.endpoint, sink });
    await using client = openClient(store.endpoint);
    const [kept, removed] = ["a.log", "b.log"].map((name) => ({
      path: path.join(agent.logs, name),
      topic: "t",
    }));
    for (const entry of [kept!, removed!]) writeFileSync(entry.path, "one\nunfinished");
    await putConfig(client, agent, [kept!, removed!]);
    await eventually(async () => assert.equal((await printed(agent)).totals.acked, 8));
    await putConfig(client, agent, [kept!]);
    await agent.running().stop();
    truncateSync(removed!.path);
    assert.deepEqual((await printed(agent)).problems, []);
    rmSync(removed!.path);
    assert.deepEqual((await printed(agent)).problems, []);
    truncateSync(kept!.path);
    assert.equal((await audit(agent)).code, 1);
  });

  test("balances with a running, killed or stopped agent, and explains when it does not", async () => {
    await using store = await startLogstore();
    const out = temporaryFolder("out");
    await using agent = await startAgent({ endpoint: store.endpoint, sink: { type: "file", path: out } });
    await using client = openClient(store.endpoint);
    const file = path.join(agent.logs, "a.log");
    writeFileSync(file, "one\nDEBUG two\nthree\n");
    await putConfig(client, agent, [{ path: `${agent.logs}/*.log`, topic: "t", exclude: ["^DEBUG"] }]);
    await eventually(async () => {
      const { totals, isClosed } = await printed(agent);
      const { seen, acked, held, lost, linesDropped } = totals;
      assert.deepEqual(
        { seen, acked, held, lost, linesDropped, isClosed },
        { seen: 20, acked: 20, held: 0, lost: 0, linesDropped: 1, isClosed: false },
      );
    });
    // A partial line is seen, and then lost by a truncation. A running agent would ship it from memory.
    appendFileSync(file, "four");
    await eventually(async () => assert.equal((await printed(agent)).totals.held, 4));
    await agent.running().stop();
    truncateSync(file, 0);
    await agent.restart();
    await eventually(async () => {
      const { totals, losses } = await printed(agent);
      assert.deepEqual([totals.seen, totals.acked, totals.lost, totals.held], [24, 20, 4, 0]);
      assert.equal(losses[0]?.path, file);
    });
    appendFileSync(file, "five\n");
    await agent.restart();
    await eventually(async () => assert.equal((await printed(agent)).totals.acked, 25));
    assert.equal(readFileSync(path.join(out, "t.log"), "utf8"), "one\nthree\nfive\n");

    await agent.running().stop();
    const { isClosed, addsUp } = await printed(agent);
    assert.deepEqual([isClosed, addsUp], [true, true]);
    const table = await audit(agent);
    assert.deepEqual([table.code, table.stderr], [0, ""]);
    assert.match(table.stdout, /^total \(2 files\) +- +29 +\d+ +\d+ +25 +0 +4 +\d+ +1 +0 +0$/m);
    assert.match(table.stdout, /^As of .*: the agent shut down cleanly$/m);
    assert.match(
      table.stdout,
      new RegExp(`^Loss records:\\n(?: .*\\n)* .*${file}, bytes \\d+ to \\d+: truncated`, "m"),
    );
    assert.match(table.stdout, /^Audit passed: .* but there are loss records$/m);

    truncateSync(file, 2);
    const wrong = await audit(agent);
    assert.equal(wrong.code, 1);
    assert.match(wrong.stdout, /^total \(2 files\) /m);
    assert.match(
      wrong.stderr,
      /^Audit failed:\n.*a\.log \(\w+\): the file has 2 bytes, but 5 were acknowledged, and there is no loss record for a truncation\n$/,
    );
    const json = await audit(agent, "-o", "json");
    assert.equal(json.code, 1);
    assert.deepEqual((JSON.parse(json.stdout) as Printed).addsUp, false);
  });

  test("fails if the agent stopped cleanly and a file with unshipped bytes is gone", async () => {
    await using store = await startLogstore();
    await using agent = await startAgent({
      endpoint: store.endpoint,
      // Nothing listens on this port.
      sink: { type: "kafka", brokers: ["127.0.0.1:1"] },
      more: { shutdown: { drainMs: 0 } },
    });
    await using client = openClient(store.endpoint);
    const file = path.join(agent.logs, "a.log");
    writeFileSync(file, "one\n");
    await putConfig(client, agent, [{ path: file, topic: "t" }]);
    await eventually(async () => assert.equal((await printed(agent)).totals.held, 4));
    await agent.running().stop();
    assert.equal((await printed(agent)).isClosed, true);
    rmSync(file);
    const { code, stdout, stderr } = await audit(agent);
    assert.equal(code, 1);
    assert.match(stdout, /the agent shut down cleanly$/m);
    assert.match(
      stderr,
      /a\.log \(\w+\): 4 pending bytes cannot be shipped: no agent is running, and the file is missing;/,
    );
  });

  for (const [state, sink, acked] of [
    ["shipped", { type: "file", path: temporaryFolder("out") }, 3893],
    ["pending", { type: "kafka", brokers: ["127.0.0.1:1"] }, 0],
  ] as const)
    test(`passes if a log with ${state} lines was rotated while the agent was stopped, and a copy has them`, async () => {
      await using store = await startLogstore();
      await using agent = await startAgent({
        endpoint: store.endpoint,
        sink,
        more: { shutdown: { drainMs: 0 } },
      });
      await using client = openClient(store.endpoint);
      const run = (command: string) => execSync(command, { cwd: agent.logs });
      run("seq 1000 > a.log.2; touch -d yesterday a.log.2; seq 1000 > a.log");
      await putConfig(client, agent, [{ path: path.join(agent.logs, "a.log"), topic: "t" }]);
      await eventually(async () => {
        const { totals } = await printed(agent);
        assert.deepEqual([totals.seen, totals.acked], [3893, acked]);
      });
      await agent.running().stop();
      const codeAfter = async (command: string) => {
        run(command);
        return (await audit(agent)).code;
      };
      const rotate = state === "shipped" ? "cp a.log a.log.1; : > a.log" : "mv a.log a.log.1; : > a.log";
      assert.equal(await codeAfter(rotate), 0);
      assert.equal(await codeAfter("gzip a.log.1"), 0);
      // svlogd's archives have no extension either.
      assert.equal(await codeAfter("mv a.log.1.gz a.log.1"), 0);
      run("rm a.log.1");
      for (const archive of [
        "seq 999 | gzip",
        "(seq 900; seq 5000 6000) | gzip",
        "seq 1000 | gzip | head -c 1500",
      ])
        assert.equal(await codeAfter(`${archive} > a.log.1.gz`), 1, archive);
    });

  test("warns of unshipped lines that a symlink or a rotation has put outside allow", async () => {
    await using store = await startLogstore();
    const logs = temporaryFolder("logs");
    await using agent = await startAgent({
      endpoint: store.endpoint,
      sink: { type: "file", path: temporaryFolder("out") },
      more: { allow: [`${logs}/*.log`] },
    });
    await using client = openClient(store.endpoint);
    const file = path.join(logs, "a.log");
    writeFileSync(file, "one\n");
    await putConfig(client, agent, [{ path: `${logs}/*.log`, topic: "t" }]);
    await eventually(async () => assert.equal((await printed(agent)).totals.acked, 4));
    await agent.running().stop();
    const blocked = async () => {
      const { code, stderr } = await audit(agent);
      assert.equal(code, 0, stderr);
      return [...stderr.matchAll(/^warning: (\S+) is outside allow/gm)].map(([, name]) => name).sort();
    };

    renameSync(file, `${file}.1`);
    assert.deepEqual(await blocked(), []);
    appendFileSync(`${file}.1`, "two\n");
    writeFileSync(`${logs}/b.txt`, "three\n");
    symlinkSync(`${logs}/b.txt`, `${logs}/b.log`);
    assert.deepEqual(await blocked(), [`${file}.1`, `${logs}/b.log`]);
  });

  test("exits 1 if no agent has ever run, and 2 on a usage error", async () => {
    const folder = temporaryFolder("audit");
    const config = path.join(folder, "agent.yaml");
    writeFileSync(config, JSON.stringify({ dataDir: folder }));
    assert.deepEqual(await runBin("logagent", ["audit", "--config", config]), {
      code: 1,
      stdout: "",
      stderr: `Cannot audit: there are no checkpoints in ${folder}/checkpoints\n`,
    });
    writeFileSync(path.join(folder, "file"), "");
    const inFile = await runBin("logagent", ["audit", "--config", config], {
      env: { LOGAGENT_DATA_DIR: path.join(folder, "file") },
    });
    assert.deepEqual(
      [inFile.code, inFile.stderr],
      [
        1,
        `Cannot read checkpoints ${folder}/file/checkpoints/checkpoints: a component of the path is not a directory\n`,
      ],
    );
    const wrong = await runBin("logagent", ["audit", "--config", config, "-o", "xml"]);
    assert.equal(wrong.code, 2);
    assert.match(wrong.stderr, /'xml' is invalid\. Allowed choices are table, json/);
  });
});
