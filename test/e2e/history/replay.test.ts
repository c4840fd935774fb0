import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  renameSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { after, test } from "node:test";
import { uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { numbered, PATIENT, rotate, startFleet, textOf, writeLines } from "./fixture.ts";

const fleet = await startFleet();
after(() => fleet[Symbol.asyncDispose]());

const DAY_START_MS = Math.floor(Date.now() / 86_400_000 - 2) * 86_400_000;
const timeAt = (second: number) => new Date(DAY_START_MS + second * 1000).toISOString();
const between = (from: number, to: number) => ["--since", timeAt(from), "--until", timeAt(to)];
const lineAt = (second: number) => `${timeAt(second)} request ${second} ${"x".repeat(80)}`;
const everything = (topic: string) => consumeAll({ brokers: fleet.brokers, topic });

test("sends exactly one hour of a day's rotated and compressed logs, although the agent and the store are killed", async () => {
  await using host = await fleet.host();
  const [topic, again, log] = [await fleet.topic(), await fleet.topic(), path.join(host.logs, "app.log")];
  await host.collect({ path: log, topic });
  const FILE_SECONDS = 4 * 3600;
  for (let file = 0; file < 6; file++) {
    writeLines(log, numbered(file * FILE_SECONDS, (file + 1) * FILE_SECONDS, lineAt));
    await host.drained();
    if (file < 5) rotate(log, `${log}-2026010${file + 1}${file < 3 ? ".gz" : ""}`);
  }
  // Half of the hour is in an archive, and half in a plain file.
  const [from, to] = [3 * FILE_SECONDS - 1800, 3 * FILE_SECONDS + 1800];
  const args = ["replay", "--group", host.ip, "--path", `${host.logs}/*.log`, ...between(from, to)];
  const [plan] = JSON.parse((await fleet.ctl(...args, "--dry-run", "-w", "json")).stdout);
  assert.deepEqual(
    plan.files.map((file: { path: string }) => path.basename(file.path)),
    ["app.log-20260103.gz", "app.log-20260104"],
  );
  assert.equal(plan.bytes, numbered(from, to, lineAt).join("\n").length + 1);

  const { id } = await fleet.json(...args, "--topic", again, "--rate", "80kB");
  await eventually(async () => assert.ok((await fleet.json("replay", "status", id)).records > 0), PATIENT);
  await host.kill();
  assert.ok((await everything(again)).length < 3600, "the agent was killed in the middle");
  await fleet.store.restart();
  rotate(`${log}-20260104`, `${log}-20260104.gz`);
  await host.restart();
  writeLines(log, ["a live line"]);
  assert.partialDeepStrictEqual(await fleet.json("replay", "status", "--wait"), {
    code: 0,
    id,
    state: "done",
    records: 3600,
  });

  const [replayed, live] = [await everything(again), await fleet.records(topic, 86_401)];
  const posOf = new Map(live.map((record) => [textOf(record), record.headers.pos]));
  assert.deepEqual([...new Set(replayed.map(textOf))], numbered(from, to, lineAt));
  assert.ok(
    replayed.every(
      (record) => record.headers.pos === posOf.get(textOf(record)) && record.headers.replay === id,
    ),
  );
  assert.equal(textOf(live.at(-1)!), "a live line");
  assert.match((await fleet.ctl("replay", "history")).stdout, new RegExp(`${id}.* 3600 .*done`));
});

test("applies the current rules to whole records, even to lines that are out of order or were never shipped", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  const trace = `${timeAt(25)} failed, token=abc\n  since ${timeAt(5)}\n  at main`;
  writeLines(log, [
    `${timeAt(9)} early\n  at ${timeAt(20)}`,
    `${timeAt(10)} first`,
    `${timeAt(31)} late`,
    trace,
  ]);
  appendFileSync(log, Buffer.alloc(5_000));
  writeLines(log, [`${timeAt(26)} debug`, `${timeAt(29)} last`, `${timeAt(30)} after`]);
  rotate(log, `${log}.1.gz`);
  writeFileSync(`${log}.private`, `${timeAt(20)} another program's line\n`);
  appendFileSync(log, `${timeAt(20)} unfinished`);
  const rules = {
    multiline: { start: "^\\d" },
    exclude: ["debug"],
    redact: [{ pattern: "token=\\w+", replacement: "***" }],
  };
  await host.collect({ path: log, topic, from: "end", ...rules });
  const status = await fleet.json("replay", "--host", host.ip, ...between(10, 30), "--wait");
  assert.partialDeepStrictEqual(status, { code: 0, state: "done" });
  assert.deepEqual((await everything(topic)).map(textOf), [
    `${timeAt(10)} first`,
    trace.replace("token=abc", "***"),
    `${timeAt(29)} last`,
  ]);
});

test("chooses files without line times by their file times, and says what is gone", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  for (const [number, second] of [
    [3, 100],
    [2, 200],
    [1, 300],
  ] as const) {
    writeLines(`${log}.${number}`, [`until ${second}`]);
    utimesSync(`${log}.${number}`, new Date(timeAt(second)), new Date(timeAt(second)));
  }
  writeLines(log, ["now"]);
  writeLines(`${host.logs}/timed.log`, [lineAt(150)]);
  await host.collect({ path: `${host.logs}/*.log`, topic, from: "end" });
  const { code, text } = await fleet.ctl("replay", "--host", host.ip, ...between(120, 180), "--wait");
  assert.equal(code, 0, text);
  assert.match(text, /chosen by file times.*app\.log\.2\n/);
  assert.match(text, /timed\.log: nothing before \S+T00:02:30Z is on disk/);
  assert.deepEqual((await everything(topic)).map(textOf).sort(), [lineAt(150), "until 200"]);
});

test("sends the earlier days that a symlink has pointed to, plain or compressed", async () => {
  await using host = await fleet.host();
  const [topic, again, today] = [await fleet.topic(), await fleet.topic(), path.join(host.logs, "today")];
  const logOf = (day: number) => path.join(host.logs, `2027/01/0${day}/app.log`);
  for (const day of [1, 2, 3]) {
    mkdirSync(path.dirname(logOf(day)), { recursive: true });
    writeLines(logOf(day), [lineAt(day)]);
    symlinkSync(path.dirname(logOf(day)), `${today}.new`);
    renameSync(`${today}.new`, today);
    if (day === 1) await host.collect({ path: `${today}/app.log`, topic });
    await fleet.records(topic, day);
  }
  rotate(logOf(1), `${logOf(1)}.gz`);
  writeLines(`${logOf(2)}.private`, [lineAt(4)]);
  const status = await fleet.json("replay", "--host", host.ip, ...between(0, 10), "--topic", again, "--wait");
  assert.partialDeepStrictEqual(status, { code: 0, state: "done" });
  assert.deepEqual((await everything(again)).map(textOf), numbered(1, 4, lineAt));
});

test("sends a log's rotated files to its own topic, although a catch-all entry matches them", async () => {
  await using host = await fleet.host();
  const [topic, rest, log] = [await fleet.topic(), await fleet.topic(), path.join(host.logs, "pay.log")];
  writeLines(path.join(host.logs, "web.log"), [lineAt(4)]);
  // Neither entry ships an archive from before its start.
  writeLines(log, [lineAt(0)]);
  rotate(log, `${log}.4.gz`);
  await host.collect({ path: log, topic }, { path: `${host.logs}/*`, topic: rest });
  for (const [index, rotated] of [`${log}.2.gz`, `${log}.1`, undefined].entries()) {
    writeLines(log, [lineAt(index + 1)]);
    await fleet.records(topic, index + 1);
    if (rotated !== undefined) rotate(log, rotated);
  }
  await host.drained();
  await host.kill();
  await host.restart();
  await host.drained();
  renameSync(`${log}.2.gz`, `${log}.3.gz`);
  rotate(`${log}.1`, `${log}.2.gz`);
  await host.drained();
  const status = await fleet.json("replay", "--host", host.ip, ...between(0, 10), "--wait");
  assert.partialDeepStrictEqual(status, { code: 0, state: "done" });
  const replayed = async (name: string) =>
    (await everything(name)).filter(({ headers }) => headers.replay).map(textOf);
  assert.deepEqual([await replayed(topic), await replayed(rest)], [numbered(0, 4, lineAt), [lineAt(4)]]);
});

for (const redact of [[], [{ pattern: "hunter2" }]])
  test(`sends an old release's log with the rules of its ${redact.length > 0 ? "redacting catch-all" : "own"} entry`, async () => {
    await using host = await fleet.host();
    const [topic, rest, current] = [
      await fleet.topic(),
      await fleet.topic(),
      path.join(host.logs, "current"),
    ];
    const logOf = (release: number) => path.join(host.logs, `releases/${release}/pay.log`);
    for (const release of [1, 2]) {
      mkdirSync(path.dirname(logOf(release)), { recursive: true });
      symlinkSync(path.dirname(logOf(release)), `${current}.new`);
      renameSync(`${current}.new`, current);
      if (release === 1)
        await host.collect(
          { path: `${current}/pay.log`, topic },
          { path: `${host.logs}/releases/*/*.log`, topic: rest, redact },
        );
      await host.drained();
      writeLines(logOf(release), [lineAt(release)]);
      await fleet.records(topic, release);
    }
    // The catch-all takes over the file when the first entry has finished it.
    await eventually(async () => {
      await host.kill();
      await host.restart();
      await host.drained();
      appendFileSync(logOf(1), `${timeAt(3)} hunter2\n`);
      await host.drained();
      assert.notEqual((await everything(rest)).length, 0);
    }, PATIENT);
    await fleet.json("replay", "--host", host.ip, ...between(0, 10), "--wait");
    const replayed = async (name: string) =>
      (await everything(name)).filter(({ headers }) => headers.replay).map(textOf);
    const [own, other] = [await replayed(topic), await replayed(rest)];
    assert.ok((redact.length > 0 ? other : own).includes(lineAt(1)));
    if (redact.length > 0) assert.doesNotMatch([...own, ...other].join(), /hunter2/);
    else assert.deepEqual(other, []);
  });

test("an offline host joins before the deadline, and not after it or after a cancel", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  writeLines(log, numbered(0, 10, lineAt));
  await host.collect({ path: log, topic, from: "end" });
  await host.running().stop();
  const start = (from: number, ...args: string[]) =>
    fleet.json("replay", "--host", host.ip, ...between(from, from + 1), ...args);
  const [late, canceled, joined] = [await start(1, "--deadline", "1s"), await start(2), await start(3)];
  assert.partialDeepStrictEqual(await fleet.json("replay", "cancel", canceled.id.slice(0, 8)), {
    code: 0,
    state: "canceled",
  });
  assert.partialDeepStrictEqual(await fleet.json("replay", "status", late.id, "--wait"), {
    code: 1,
    hosts: [{ state: "expired" }],
  });
  await host.restart();
  assert.partialDeepStrictEqual(await fleet.json("replay", "status", joined.id, "--wait"), {
    code: 0,
    records: 1,
  });
  assert.deepEqual((await everything(topic)).map(textOf), [lineAt(3)]);
});

test("continues in the copy when copytruncate replaces the content during a replay", async () => {
  await using host = await fleet.host();
  const [topic, again, log] = [await fleet.topic(), await fleet.topic(), path.join(host.logs, "app.log")];
  const secret = (second: number) => `${timeAt(second)} token=${"s".repeat(200)}`;
  await host.collect({
    path: log,
    topic,
    maxLineBytes: 1024,
    redact: [{ pattern: "token=\\S+", replacement: "***" }],
  });
  writeLines(log, numbered(0, 8_000, secret));
  await host.drained();
  const { id } = await fleet.json(
    "replay",
    "--host",
    host.ip,
    ...between(0, 8_000),
    "--topic",
    again,
    "--rate",
    "300kB",
  );
  await eventually(async () => assert.ok((await fleet.json("replay", "status", id)).records > 0), PATIENT);
  copyFileSync(log, `${log}.1`);
  writeFileSync(log, `x\n${numbered(20_000, 29_000, secret).join("\n")}\n`);
  assert.partialDeepStrictEqual(await fleet.json("replay", "status", id, "--wait"), { code: 0 });
  assert.deepEqual(
    (await everything(again)).map(textOf),
    numbered(0, 8_000, (second) => `${timeAt(second)} ***`),
  );
});

test("an old date in a stack trace doesn't hide its lines, even without multiline", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  const event = (minute: number) => [
    lineAt(minute * 60),
    "Exception: expired at 2020-12-01 10:00:00",
    "\tat a.B.c",
  ];
  const events = (from: number, to: number) =>
    Array.from({ length: to - from }, (_, n) => event(from + n)).flat();
  writeLines(log, events(0, 1_200));
  await host.collect({ path: log, topic, from: "end" });
  await fleet.json("replay", "--host", host.ip, ...between(3600, 7200), "--wait");
  assert.deepEqual((await everything(topic)).map(textOf), events(60, 120));
});

test("a replay to a topic that does not exist says so, and does not wait for it", async () => {
  await using host = await fleet.host();
  const [topic, absent] = [await fleet.topic(), uniqueTopic("absent")];
  for (const name of ["a", "b"]) writeLines(`${host.logs}/${name}.log`, [lineAt(1)]);
  await host.collect(
    { path: `${host.logs}/a.log`, topic: absent, from: "end" },
    { path: `${host.logs}/b.log`, topic, from: "end" },
  );
  const args = ["replay", "--host", host.ip, ...between(0, 10)];
  const missing = RegExp(`Topic ${absent} does not exist`);
  const history = async () => (await fleet.ctl("replay", "history")).stdout;
  const before = await history();
  const refused = await fleet.ctl(...args, "--topic", absent);
  assert.deepEqual([refused.code, await history()], [1, before]);
  assert.match(refused.stderr, missing);
  assert.match((await fleet.ctl(...args, "--topic", absent, "--dry-run")).stdout, missing);
  assert.match((await fleet.ctl(...args, "--dry-run")).stdout, missing);
  assert.doesNotMatch((await fleet.ctl(...args, "--topic", topic, "--dry-run")).stdout, missing);

  // The other entry is still sent.
  const partial = await fleet.json(...args, "--wait");
  assert.partialDeepStrictEqual(partial, { code: 1, state: "incomplete", records: 1 });
  assert.match(partial.hosts[0].problems.join(), missing);

  await host.running().stop();
  const { id } = await fleet.json(...args, "--topic", absent);
  await host.restart();
  const late = await fleet.json("replay", "status", id, "--wait");
  assert.partialDeepStrictEqual(late, { code: 1, hosts: [{ state: "failed" }] });
  assert.match(late.hosts[0].problems.join(), missing);
});

test("a replay creates its topic if the sink creates topics, and reads a raw log in the entry's time zone", async () => {
  await using host = await fleet.host({ createTopics: true });
  const [topic, again, log] = [await fleet.topic(), uniqueTopic("absent"), path.join(host.logs, "app.log")];
  const inTokyo = (hour: number) => `${timeAt((hour + 9) * 3600).slice(0, -1)} hour ${hour}`;
  writeLines(log, numbered(0, 24, inTokyo));
  await host.collect({ path: log, topic, from: "end", timeZone: "Asia/Tokyo" });
  const args = ["--host", host.ip, ...between(10 * 3600, 12 * 3600), "--topic", again, "--wait"];
  assert.partialDeepStrictEqual(await fleet.json("replay", ...args), { code: 0 });
  assert.deepEqual((await everything(again)).map(textOf), numbered(10, 12, inTokyo));
});

test("a dry run says if the rate misses the deadline, and cancel changes nothing with a flag of replay", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  writeLines(log, numbered(0, 1_000, lineAt));
  await host.collect({ path: log, topic, from: "end" });
  const args = ["replay", "--host", host.ip, ...between(0, 1_000), "--rate", "1kB"];
  assert.match((await fleet.ctl(...args, "--dry-run", "--deadline", "1m")).stdout, /past the deadline/);
  assert.match((await fleet.ctl(...args, "--dry-run", "--deadline", "5m")).stdout, /within the deadline/);
  const { id } = await fleet.json(...args);
  for (const flags of [["--dry-run"], ["--host", "other"]])
    assert.equal((await fleet.ctl("replay", "cancel", id, ...flags)).code, 2);
  assert.equal((await fleet.json("replay", "status", id)).state, "running");
  assert.equal((await fleet.json("replay", "cancel", id)).state, "canceled");
});
