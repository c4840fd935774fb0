import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { after, test } from "node:test";
import { encodeHeader } from "../../../logagent/state/deliveries/segment-codec.ts";
import { uniqueTopic, withAdmin } from "../../support/kafka/broker.ts";
import { type ConsumedRecord, consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { numbered, offsetOf, PATIENT, rotate, startFleet, textOf, writeLines } from "./fixture.ts";

const fleet = await startFleet();
after(() => fleet[Symbol.asyncDispose]());

type Range = { from: number; to: number; records: number; isExact: boolean };
const rangesOf = (report: { hosts: { files: { missing: Range[] }[] }[] }) =>
  report.hosts
    .flatMap(({ files }) => files.flatMap(({ missing }) => missing))
    .map(({ from, to, records, isExact }) => ({ from, to, records, isExact }))
    .sort((a, b) => a.records - b.records);

test("verifies and repairs a log under the path that its entry has now, and knows no other path", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "releases/1/app.log")];
  mkdirSync(path.dirname(log), { recursive: true });
  symlinkSync(path.dirname(log), path.join(host.logs, "current"));
  await host.collect({ path: `${host.logs}/current/*.log`, topic });
  writeLines(log, numbered(0, 100));
  await host.drained();
  await host.collect({ path: `${host.logs}/releases/*/*.log`, topic });
  writeLines(log, numbered(100, 200));
  await host.drained();
  await fleet.keepOnly(topic, (await fleet.records(topic, 200)).slice(100));
  assert.partialDeepStrictEqual(await host.verify("--path", log, "--repair"), {
    code: 0,
    repair: { state: "done", records: 100 },
  });
  assert.partialDeepStrictEqual(await host.verify("--path", `${host.logs}/releases/2/app.log`), { code: 0 });
  for (const other of [`${host.logs}/releases`, `${host.logs}/other/*.log`])
    assert.partialDeepStrictEqual(await host.verify("--path", other), { code: 3, result: "unknown" });
});

test("--path may name a log by its real directory, in a verification and in a replay", async () => {
  await using host = await fleet.host();
  const [topic, copy, current] = [await fleet.topic(), await fleet.topic(), path.join(host.logs, "current")];
  const logOf = (release: number) => path.join(host.logs, `releases/${release}/app.log`);
  await host.collect({ path: `${current}/*.log`, topic });
  for (const release of [1, 2]) {
    mkdirSync(path.dirname(logOf(release)), { recursive: true });
    rmSync(current, { force: true });
    symlinkSync(path.dirname(logOf(release)), current);
    writeLines(logOf(release), numbered(release * 100, release * 100 + 100));
    await host.drained();
  }
  const { code: verified, hosts } = await host.verify("--path", logOf(2));
  assert.deepEqual([verified, hosts[0].files.map(({ records }: { records: number }) => records)], [0, [100]]);
  const range = ["--host", host.ip, "--since", "1h", "--path", logOf(2)];
  const { code, text } = await fleet.ctl("replay", ...range, "--topic", copy, "--wait");
  assert.equal(code, 0, text);
  assert.deepEqual(
    (await consumeAll({ brokers: fleet.brokers, topic: copy })).map(textOf),
    numbered(200, 300),
  );
});

for (const [glob, rotated] of [
  ["*.log", "app-2027-01-04.log"],
  ["*.log", "app.log.1"],
  ["*.log", "app.1.log"],
  ["app.log*", "app.log.1"],
] as const)
  test(`repairs ${rotated} under ${glob} after a move to another disk`, async () => {
    await using host = await fleet.host();
    const [topic, folder, disk] = [await fleet.topic(), `${host.logs}/app`, `${host.logs}/disk`];
    mkdirSync(folder);
    await host.collect({ path: `${folder}/${glob}`, topic });
    for (const from of [0, 100]) {
      if (from > 0) rotate(`${folder}/app.log`, `${folder}/${rotated}`);
      writeLines(`${folder}/app.log`, numbered(from, from + 100));
      await host.drained();
    }
    execFileSync("sh", ["-c", 'cp -a "$0" "$1"; rm -r "$0"; ln -s "$1" "$0"', folder, disk]);
    await host.drained();
    writeLines(`${folder}/app.log`, numbered(200, 300));
    await host.drained();
    const shipped = await consumeAll({ brokers: fleet.brokers, topic });
    assert.deepEqual(shipped.map(textOf), numbered(0, 300));
    await fleet.keepOnly(topic, []);
    const repaired = await host.verify("--repair", "--path", `${disk}/*`);
    assert.partialDeepStrictEqual(repaired, { code: 0, repair: { records: 300 } });
    const placesOf = (records: ConsumedRecord[]) =>
      records.map(({ headers }) => `${headers.path} ${headers.pos}`).sort();
    assert.deepEqual(placesOf(await fleet.records(topic, 300)), placesOf(shipped));
  });

test("repairs a container's rotated files after its entry has changed from the link to the file", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), `${host.logs}/pods/web/0.log`];
  for (const folder of ["pods/web", "containers"]) mkdirSync(`${host.logs}/${folder}`, { recursive: true });
  symlinkSync(log, `${host.logs}/containers/web.log`);
  await host.collect({ path: `${host.logs}/containers/*.log`, topic });
  for (const [index, suffix] of ["20270105-100000.gz", "20270105-110000", undefined].entries()) {
    writeLines(log, numbered(index * 100, index * 100 + 100));
    await host.drained();
    if (suffix !== undefined) rotate(log, `${log}.${suffix}`);
  }
  await host.collect({ path: `${host.logs}/pods/*/*.log`, topic });
  await host.drained();
  await fleet.keepOnly(topic, []);
  assert.partialDeepStrictEqual(await host.verify("--repair"), { code: 0, repair: { records: 300 } });
  assert.deepEqual((await fleet.records(topic, 300)).map(textOf).sort(), numbered(0, 300).sort());
});

test("names exactly the ranges that a broker lost, and repairs them from a compressed file", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  await host.collect({ path: log, topic, exclude: ["7$"], format: "json" });
  writeLines(log, numbered(0, 40_000));
  await host.drained();
  rotate(log, `${log}.1.gz`);
  writeLines(log, numbered(40_000, 40_100));
  await host.drained();
  const all = await fleet.records(topic, 36_090);
  const first = await host.verify();
  assert.partialDeepStrictEqual(first, { code: 0, result: "complete", recordsRead: 36_090 });
  const counts = first.hosts[0].files.map((file: Record<string, number>) => [file.records, file.filtered]);
  assert.deepEqual(counts.sort(), [
    [36_000, 4_000],
    [90, 10],
  ]);

  // The duplicates make up for the number of missing records.
  const kept = [...all.slice(0, 100), ...all.slice(103, 5_000), ...all.slice(25_000), ...all.slice(-20_003)];
  await fleet.keepOnly(topic, kept);
  const at = (index: number) => offsetOf(all[index]!);
  const broken = await host.verify();
  assert.partialDeepStrictEqual(broken, { code: 1, result: "missing" });
  assert.deepEqual(rangesOf(broken), [
    { from: at(100), to: at(103), records: 3, isExact: true },
    { from: at(5_000), to: at(16_087), records: 11_087, isExact: true },
  ]);

  const repaired = await host.verify("--repair");
  assert.partialDeepStrictEqual(repaired, {
    code: 0,
    result: "complete",
    repair: { state: "done", records: 11_090 },
  });
  const sent = (await fleet.records(topic, kept.length + 11_090)).slice(kept.length);
  const missing = [...all.slice(100, 103), ...all.slice(5_000, 16_087)];
  assert.deepEqual(
    sent.map(({ headers }) => headers.pos),
    missing.map(({ headers }) => headers.pos),
  );
  assert.ok(sent.every(({ headers }) => headers.replay === repaired.repair.id));
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, result: "complete" });
});

test("finds the records of one lost partition of keyed lines, with exactly-once delivery", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic({ partitions: 3 }), path.join(host.logs, "app.log")];
  await host.collect({ path: log, topic, key: "field:n", delivery: "exactly-once" });
  writeLines(
    log,
    numbered(0, 900, (n) => JSON.stringify({ n })),
  );
  await host.drained();
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, result: "complete" });
  const all = await fleet.records(topic, 900);
  const kept = all.filter(({ partition }) => partition !== 1);
  await fleet.keepOnly(topic, kept, { partitions: 3 });
  const { code, repair } = await host.verify("--repair");
  assert.deepEqual([code, repair.records], [0, 900 - kept.length]);
  assert.deepEqual((await fleet.records(topic, 900)).map(textOf).sort(), all.map(textOf).sort());
});

test("knows what a deleted file had, after a crash too, and says that it cannot be repaired", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  await host.collect({ path: log, topic });
  writeLines(log, numbered(0, 100));
  await host.drained();
  await host.kill();
  writeLines(log, numbered(100, 200));
  await host.restart();
  await host.drained();
  rmSync(log);
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, hosts: [{ files: [{ records: 200 }] }] });
  await fleet.keepOnly(
    topic,
    (await fleet.records(topic, 200)).filter((one) => textOf(one) !== "line 150"),
  );
  const report = await host.verify("--repair");
  assert.partialDeepStrictEqual(report, { code: 1, result: "missing", repair: { state: "incomplete" } });
  assert.partialDeepStrictEqual(rangesOf(report), [{ records: 1, isExact: false }]);
  assert.match(report.repair.hosts[0].problems[0], /no longer on disk/);
});

test("--drained counts the lines of a removed entry that are in the disk buffer", async () => {
  await using host = await fleet.host();
  const log = path.join(host.logs, "app.log");
  writeLines(log, numbered(0, 100));
  await host.collect({ path: log, topic: "does-not-exist" });
  await eventually(async () => assert.match(await host.tasks(), /"bytesBehind": ?[1-9]/));
  rmSync(log);
  await host.collect();
  await host.running().stop();
  await host.restart();
  await host.collect();
  const { code, text } = await fleet.ctl("verify", "--host", host.ip, "--drained", "--timeout", "3s");
  assert.notEqual(code, 0);
  assert.match(text, /790 bytes: not shipped .*app\.log/);

  const watermark = async (...args: string[]) =>
    (await fleet.ctl("watermark", "--host", host.ip, "--wait", "1m", ...args)).code;
  assert.equal(await watermark("--since", "1h"), 5);
  const topic = await fleet.topic();
  await host.collect({ path: log, topic });
  assert.equal((await fleet.records(topic, 100)).length, 100);
  await eventually(async () => assert.equal(await watermark("--since", "1h"), 0), PATIENT);
});

test("a crash that is followed by other rules raises no false alarm", async () => {
  await using host = await fleet.host();
  const [topic, other, log] = [await fleet.topic(), await fleet.topic(), path.join(host.logs, "app.log")];
  const entry = { path: log, topic, delivery: "exactly-once" };
  await host.collect({ ...entry, exclude: ["7$"] });
  writeLines(log, numbered(0, 100));
  // Usually before the next checkpoint write.
  await eventually(async () => assert.match(await host.tasks(), /"linesAcked": ?90/), PATIENT);
  await host.restart();
  await host.collect({ ...entry, topic: other });
  await host.drained();
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, hosts: [{ files: [{ records: 90 }] }] });

  // As in a power failure, the delivery log loses its end. Only the file is left to count from.
  await host.running().stop();
  const folder = path.join(path.dirname(host.configFile), "data/checkpoints");
  writeFileSync(path.join(folder, "deliveries.jsonl"), encodeHeader(0));
  for (const name of ["recent", "sent"]) rmSync(path.join(folder, `deliveries.${name}.jsonl`));
  await host.restart();
  await host.collect({ ...entry, topic: other });
  assert.partialDeepStrictEqual(await host.verify(), {
    code: 3,
    hosts: [{ files: [{ result: "unknown" }] }],
  });
  await host.collect({ ...entry, exclude: ["7$"] });
  await eventually(async () => assert.equal((await host.verify()).result, "complete"), PATIENT);
});

test("records that retention has deleted are expired, not missing", async () => {
  await using host = await fleet.host();
  const topic = await fleet.topic({ configs: { "retention.ms": "1" } });
  const log = path.join(host.logs, "app.log");
  await host.collect({ path: log, topic });
  writeLines(log, numbered(0, 100));
  await host.drained();
  await withAdmin(fleet.brokers, async (admin) => {
    const partitions = await admin.fetchTopicOffsets(topic);
    await admin.deleteTopicRecords({ topic, partitions });
  });
  assert.partialDeepStrictEqual(await host.verify(), {
    code: 0,
    result: "expired",
    hosts: [{ files: [{ expired: [{ records: 100 }] }] }],
  });
});

test("a host is never complete or drained unless it has said so", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  const drained = () => fleet.json("verify", "--host", host.ip, "--drained", "--timeout", "1s");
  await host.collect({ path: log, topic, headers: false }, { path: `${log}2`, topic: uniqueTopic("absent") });
  writeLines(log, ["one"]);
  await host.drained();
  assert.partialDeepStrictEqual(await host.verify(), { code: 3, result: "unknown" });

  appendFileSync(`${log}2`, "waits for its topic\n");
  assert.partialDeepStrictEqual(await drained(), { code: 1, result: "pending" });
  await eventually(async () => {
    const { hosts } = await host.verify("--path", `${log}2`, "--timeout", "2s");
    assert.partialDeepStrictEqual(hosts, [{ files: [{ pending: { from: 0, to: 20 } }] }]);
  }, PATIENT);

  process.kill(host.running().pid, "SIGSTOP");
  assert.partialDeepStrictEqual(await host.verify("--timeout", "1s"), {
    code: 3,
    hosts: [{ result: "unknown", files: [] }],
  });
  await host.kill();
  assert.partialDeepStrictEqual(
    await fleet.json("verify", "--host", "nobody", "--drained", "--timeout", "1s"),
    { code: 3 },
  );
});

test("records of other rules don't make up for lost ones", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  await host.collect({ path: log, topic, exclude: ["[5-9]$"] });
  writeLines(log, numbered(0, 10));
  await host.drained();
  await host.collect({ path: log, topic });
  await fleet.json("replay", "--host", host.ip, "--since", "1h", "--wait");
  const all = await fleet.records(topic, 15);
  await fleet.keepOnly(
    topic,
    all.filter((one) => textOf(one) !== "line 1"),
  );
  assert.partialDeepStrictEqual(await host.verify(), { code: 3, result: "unknown" });
  await fleet.keepOnly(topic, all.slice(-5));
  assert.partialDeepStrictEqual(await host.verify(), { code: 1, result: "missing" });
});

test("a host with a log that it cannot read, or with a rejected config, is not drained", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  const drained = () => fleet.json("verify", "--host", host.ip, "--drained", "--timeout", "1s");
  await host.collect({ path: log, topic });
  symlinkSync(host.configFile, log);
  await eventually(async () => assert.match((await drained()).hosts[0].reasons.join(), /allow/), PATIENT);
  rmSync(log);
  await host.drained();
  await fleet.ctl("put", "--force", `/logagent/${host.ip}/collect_config`, "[{}]");
  await eventually(async () => assert.match((await drained()).hosts[0].reasons.join(), /rejected/), PATIENT);
});

test("an offline member of a group is unknown, although only its records show that it exists", async () => {
  await using first = await fleet.host();
  await using second = await fleet.host();
  const topic = await fleet.topic();
  for (const host of [first, second]) {
    await host.collect({ path: path.join(host.logs, "app.log"), topic });
    writeLines(path.join(host.logs, "app.log"), ["one"]);
    await host.drained();
  }
  const verify = () =>
    fleet.json("verify", "--group", first.ip, "--since", "1h", "--brokers", `${fleet.brokers}`);
  assert.partialDeepStrictEqual(await verify(), { code: 0 });
  await second.running().stop();
  assert.partialDeepStrictEqual(await verify(), {
    code: 3,
    hosts: [{ agent: second.ip, result: "unknown" }],
  });
});

test("a record counts only in the topic of its route, and is repaired there", async () => {
  await using host = await fleet.host();
  const [topic, audit, log] = [await fleet.topic(), await fleet.topic(), path.join(host.logs, "app.log")];
  await host.collect({
    path: log,
    topic,
    parse: { preset: "json" },
    routes: [{ topic: audit, when: { level: "audit" } }],
  });
  writeLines(
    log,
    numbered(0, 6, (n) => JSON.stringify({ n, level: n % 2 ? "audit" : "info" })),
  );
  await host.drained();
  const complete = await host.verify();
  assert.partialDeepStrictEqual(complete, { code: 0 });
  assert.match(complete.hosts[0].notes.join(), /data directory was created/);
  await fleet.keepOnly(audit, []);
  await fleet.json("replay", "--host", host.ip, "--since", "1h", "--topic", topic, "--wait");
  const { code, hosts } = await host.verify();
  assert.deepEqual(
    [code, hosts[0].files[0].missing],
    [
      1,
      [
        {
          from: 0,
          to: statSync(log).size,
          records: 3,
          isExact: true,
          present: 0,
          topics: [audit],
          routes: [1],
        },
      ],
    ],
  );

  await fleet.keepOnly(topic, []);
  assert.partialDeepStrictEqual(await host.verify("--repair"), { code: 0, repair: { records: 6 } });
  assert.deepEqual(
    (await fleet.records(audit, 3)).map((one) => JSON.parse(textOf(one)).n),
    [1, 3, 5],
  );
});

test("records that were sent before a crash, and filtered after it, raise no false alarm", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  const folder = path.join(path.dirname(host.configFile), "data/checkpoints");
  await host.collect({ path: log, topic });
  writeLines(log, numbered(0, 10));
  await host.drained();
  await host.running().stop();
  cpSync(folder, `${folder}.saved`, { recursive: true });
  writeLines(log, numbered(10, 20));
  await host.restart();
  await host.drained();
  await host.collect({ path: log, topic, exclude: ["[5-9]$"] });
  // The same state as after a crash between the acknowledgment and the next checkpoint write.
  await host.running().stop();
  rmSync(folder, { recursive: true });
  renameSync(`${folder}.saved`, folder);
  await host.restart();
  await host.drained();
  const all = await fleet.records(topic, 25);

  // Now the agent cannot make those records again.
  await host.collect({ path: log, topic });
  assert.partialDeepStrictEqual(await host.verify(), {
    code: 0,
    hosts: [{ files: [{ records: 20, duplicates: 5 }] }],
  });
  await fleet.keepOnly(
    topic,
    all.filter((one) => textOf(one) !== "line 11"),
  );
  assert.partialDeepStrictEqual(await host.verify(), { code: 3, result: "unknown" });
});

test("a replay with a fixed filter raises no false alarm, even if the file is gone", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  await host.collect({ path: log, topic, exclude: ["[5-9]$"] });
  writeLines(log, numbered(0, 10));
  await host.drained();
  await host.collect({ path: log, topic });
  await fleet.json("replay", "--host", host.ip, "--since", "1h", "--wait");
  writeLines(log, numbered(10, 20));
  await host.drained();
  rmSync(log);
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, hosts: [{ files: [{ records: 20 }] }] });
});

test("records before the log start offset are missing, although a fetch returns their batch", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  writeLines(log, numbered(0, 100));
  await host.collect({ path: log, topic });
  await host.drained();
  await withAdmin(fleet.brokers, async (admin) => {
    const partitions = (await admin.fetchTopicOffsets(topic)).map((one) => ({ ...one, offset: "10" }));
    await admin.deleteTopicRecords({ topic, partitions });
  });
  const report = await host.verify();
  assert.deepEqual(rangesOf(report), [{ from: 0, to: 70, records: 10, isExact: true }]);
  assert.partialDeepStrictEqual(report.topics, [{ topics: [topic], records: 10, cause: "records-deleted" }]);
  assert.partialDeepStrictEqual(await host.verify("--repair"), { code: 0, repair: { records: 10 } });
});

test("other records with the same sum of offsets don't make up for lost ones", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  await host.collect({ path: log, topic, exclude: ["B"] });
  writeLines(log, ["A1", "B2", "B3", "A4"]);
  await host.drained();
  await host.collect({ path: log, topic, exclude: ["A"] });
  await fleet.json("replay", "--host", host.ip, "--since", "1h", "--wait");
  await fleet.keepOnly(topic, (await fleet.records(topic, 4)).slice(2));
  assert.partialDeepStrictEqual(await host.verify(), { code: 1, result: "missing" });
});

test("does not pass while lines of the range wait on the host, and waits for them", async () => {
  await using host = await fleet.host();
  const entry = { path: path.join(host.logs, "app.log"), topic: await fleet.topic() };
  await host.collect({ ...entry, rateLimit: { linesPerSecond: 1 } });
  writeLines(entry.path, numbered(0, 1_000));
  await fleet.records(entry.topic, 1);

  // This run starts first, so it sees the backlog for as long as the next one does.
  const waiting = host.verify("--timeout", "180s");
  await eventually(async () => {
    const report = await host.verify("--timeout", "3s");
    assert.partialDeepStrictEqual(report, { code: 3, result: "unknown" });
    assert.match(report.hosts[0].unknown.join(), /have not arrived: .*rate limit/);
  }, PATIENT);
  await host.collect(entry);
  assert.partialDeepStrictEqual(await waiting, { code: 0, result: "complete" });
  await host.kill();
  const records = await consumeAll({ brokers: fleet.brokers, topic: entry.topic, ...PATIENT });
  assert.deepEqual(records.map(textOf), numbered(0, 1_000));
});
