import assert from "node:assert/strict";
import { readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import path from "node:path";
import { after, suite, test } from "node:test";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { numbered, PATIENT, rotate, startFleet, textOf, writeLines } from "./fixture.ts";

const fleet = await startFleet();
after(() => fleet[Symbol.asyncDispose]());

const everything = async (topic: string) => (await consumeAll({ brokers: fleet.brokers, topic })).map(textOf);
const replay = (ip: string, ...args: string[]) =>
  fleet.json("replay", "--withheld", "--host", ip, "--since", "1h", "--wait", ...args);
const sumOf = (report: { hosts: { files: Record<string, number>[] }[] }, name: string) =>
  report.hosts[0]!.files.reduce((sum, file) => sum + file[name]!, 0);

suite("logctl replay --withheld", { concurrency: true }, () => {
  test("completes a sampled and skipped container log exactly, after a kill, a rotation and a change of the rules", async () => {
    await using host = await fleet.host();
    const [topic, log] = [await fleet.topic(), path.join(host.logs, "0.log")];
    const now = new Date().toISOString();
    const recordAt = (n: number) => `${now} request ${n}${n % 7 === 0 ? "\n  at main" : ""}`;
    const rowsAt = (n: number) =>
      recordAt(n)
        .split("\n")
        .map((line) => `${now} stdout P ${line.slice(0, 5)}\n${now} stdout F ${line.slice(5)}`)
        .join("\n");
    const entry = {
      path: log,
      topic,
      container: "cri",
      multiline: { start: "^\\d", timeoutMs: 100 },
      delivery: "exactly-once",
    };
    await host.collect(entry);
    writeLines(log, numbered(0, 100, rowsAt));
    await host.drained();
    await host.collect({
      ...entry,
      sample: [{ oneIn: 3 }],
      // The bound grows by 18 kB for each second of the file's age, because only one line in three counts against the
      // limit. Half of the burst is still skipped if a busy machine takes a minute to get here.
      rateLimit: { bytesPerSecond: 6_000, per: "file", maxBacklogBytes: 65_536 },
    });
    writeLines(log, numbered(100, 20_000, rowsAt));
    await eventually(
      async () => assert.match((await fleet.ctl("agents", host.ip)).text, /and [1-9]\d* by a rate limit/),
      PATIENT,
    );
    await host.kill();
    await host.restart();
    await host.drained();
    await host.collect(entry);
    writeLines(log, numbered(20_000, 20_100, rowsAt));
    await host.drained();
    rotate(log, `${log}.1.gz`);

    const [before, { length: shipped }] = [await host.verify(), await everything(topic)];
    assert.partialDeepStrictEqual(before, { code: 0, result: "complete" });
    assert.ok(sumOf(before, "sampled") > 0 && sumOf(before, "skipped") > 10_000);
    assert.equal(sumOf(before, "sampled") + sumOf(before, "skipped"), 20_100 - shipped);
    const status = await replay(host.ip);
    assert.partialDeepStrictEqual(status, { code: 0, isWithheld: true, records: 20_100 - shipped });
    assert.doesNotMatch(status.hosts[0].notes.join(), /inexact/);
    assert.deepEqual((await everything(topic)).sort(), numbered(0, 20_100, recordAt).sort());
    const after = await host.verify();
    assert.deepEqual([after.result, sumOf(after, "duplicates")], ["complete", 0]);
  });

  test("keeps filtered lines on the host until the entry allows them, always redacts, and reports a deleted file", async () => {
    await using host = await fleet.host();
    const [topic, again, log] = [await fleet.topic(), await fleet.topic(), path.join(host.logs, "app.log")];
    const lineAt = (n: number) => `level=${n % 2 ? "debug" : "info"} n=${n} token=abc`;
    const entry = {
      path: log,
      topic,
      exclude: ["debug"],
      sample: [{ oneIn: 4 }],
      redact: [{ pattern: "token=\\w+", replacement: "***" }],
    };
    const masked = numbered(0, 400, lineAt).map((line) => line.replace("token=abc", "***"));
    await host.collect(entry);
    writeLines(log, numbered(0, 400, lineAt));
    await host.drained();
    const live = await everything(topic);
    assert.partialDeepStrictEqual(await fleet.json("verify", "--host", host.ip, "--drained"), {
      result: "drained",
      hosts: [{ withheldLines: 200 - live.length }],
    });
    await replay(host.ip, "--path", "/nothing/*");
    assert.doesNotMatch(
      (
        await fleet.ctl(
          "replay",
          "--withheld",
          "--host",
          host.ip,
          "--since",
          "1h",
          "--path",
          "/other/*",
          "--wait",
        )
      ).stderr,
      /already/,
    );
    assert.match((await replay(host.ip)).hosts[0].notes.join(), /stay on the host.*replayFiltered/);
    assert.deepEqual((await everything(topic)).sort(), masked.filter((line) => line.includes("info")).sort());
    assert.partialDeepStrictEqual(await host.verify(), {
      result: "complete",
      hosts: [{ files: [{ filtered: 200, duplicates: 0 }] }],
    });

    await host.collect({ ...entry, replayFiltered: true });
    await replay(host.ip, "--topic", again);
    assert.deepEqual([...live, ...(await everything(again))].sort(), masked.sort());

    rmSync(log);
    assert.match(
      (await fleet.ctl("replay", "--withheld", "--host", host.ip, "--since", "1h")).stderr,
      /same withheld lines already/,
    );
    const gone = await replay(host.ip);
    assert.equal(gone.code, 1);
    assert.match(
      gone.hosts[0].problems[0],
      new RegExp(`no longer on disk, so ${400 - live.length} withheld lines`),
    );
  });

  test("sends all of a range that the delivery log lacks, and says so, although the sampling is removed", async () => {
    await using host = await fleet.host();
    const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
    await host.collect({ path: log, topic, sample: [{ oneIn: 3 }] });
    writeLines(log, numbered(0, 300));
    await host.drained();
    await host.collect({ path: log, topic });
    await host.running().stop();
    // A power failure can lose what was not synced.
    const file = path.join(path.dirname(host.configFile), "data/checkpoints/deliveries");
    writeFileSync(`${file}.jsonl`, readFileSync(`${file}.jsonl`, "utf8").split("\n")[0]!);
    rmSync(`${file}.recent.jsonl`);
    await host.restart();
    assert.match((await replay(host.ip)).hosts[0].notes.join(), /inexact/);
    assert.deepEqual(new Set(await everything(topic)), new Set(numbered(0, 300)));
  });

  test("sends the late end of a stack trace, and the lines of an old file that were read in the range", async () => {
    await using host = await fleet.host();
    const [topic, traces, old] = [
      await fleet.topic(),
      path.join(host.logs, "traces.log"),
      path.join(host.logs, "old.log"),
    ];
    writeLines(old, numbered(0, 20));
    utimesSync(old, new Date(Date.now() - 7_200_000), new Date(Date.now() - 7_200_000));
    writeLines(traces, ["ERROR boom"]);
    const sample = [{ when: { "@line": { pattern: "ERROR" } }, oneIn: 1 }, { oneIn: 1_000_000 }];
    const entry = { path: traces, topic, sample, multiline: { start: "^\\S", timeoutMs: 100 } };
    await host.collect(entry, { path: old, topic, sample });
    await host.drained();
    // A changed entry starts a new segment, so the trace spans two.
    await host.collect({ ...entry, maxLineBytes: 100_000 }, { path: old, topic, sample });
    writeLines(traces, ["  at late.frame"]);
    await host.drained();
    assert.match((await replay(host.ip)).hosts[0].notes.join(), /inexact: \S+traces.log/);
    assert.deepEqual(
      (await everything(topic)).sort(),
      ["ERROR boom", "ERROR boom\n  at late.frame", ...numbered(0, 20)].sort(),
    );
  });
});
