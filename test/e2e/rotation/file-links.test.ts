// Two entries reach one log, and one of them through a symlink to the file. Only the first entry has a filter, which shows who ships.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type Setup, start } from "./stalled-agent.ts";

const exclude = ["debug"];
const redact = [{ pattern: "password=", replacement: "" }];
const write = (line: number, log: string) => `sleep 0.03; printf 'debug\\n${line}\\n' >> ${log}; sleep 0.03`;

type Agent = Awaited<ReturnType<typeof start>>;

function assertShipped(agent: Agent, lines: string): void {
  const warnings = agent.warnings().filter(({ code }) => code !== "entries-overlap");
  assert.deepEqual([agent.lines(), agent.losses(), warnings], [[...lines], [], []]);
}

suite("a program that switches a symlink to each day's file", () => {
  const fileOf = (day: number) => `log/pay-2027010${day}.log`;
  const switchTo = (day: number, link: string) => `ln -sfn "$PWD/${fileOf(day)}" ${link}`;

  for (const [path, link] of [
    ["log/current.log", "log/current.log"],
    ["links/pay", "links/pay"],
    ["links/*", "links/pay"],
  ] as const) {
    const create = `mkdir log links; echo 1 > ${fileOf(1)}; ${switchTo(1, link)}`;
    const day = (number: number) => `${write(number, fileOf(number))}; ${switchTo(number, link)}`;

    test(`stays with the entry for ${path}, even if the catch-all scans first`, async (t) => {
      const entries = [{ path, exclude }, { path: "log/*.log" }];
      const agent = await start(t, { entries, before: create });
      agent.tasks.reverse();
      await agent.run(day(2), { polls: 80 });
      await agent.run(write(3, fileOf(3)), { polls: 1 });
      await agent.run(`${switchTo(3, link)}; ${write(4, link)}`, { polls: 80 });
      await agent.restartAfter(day(5));
      await agent.run(write(6, link), { polls: 80 });
      assertShipped(agent, "123456");
    });

    test(`goes to the entry for ${path} once that is added`, async (t) => {
      const entries: NonNullable<Setup["entries"]>[number][] = [{ path: "log/*.log" }];
      const agent = await start(t, { entries, before: create });
      entries.unshift({ path, exclude });
      await agent.addFirstEntry();
      await agent.run(write(2, link));
      await agent.restartAfter(write(3, link));
      await agent.run(`${write(4, link)}; ${day(5)}`, { polls: 80 });
      await agent.restartAfter(":");
      assertShipped(agent, "12345");
    });
  }

  test("is not shipped again by the catch-all once an earlier day is compressed", async (t) => {
    const agent = await start(t, {
      entries: [{ path: "current", exclude }, { path: "log/*" }],
      before: `mkdir log; ${write(1, fileOf(1))}; ${switchTo(1, "current")}`,
    });
    await agent.run(`${write(2, fileOf(2))}; ${switchTo(2, "current")}`, { polls: 80 });
    await agent.restartAfter(`gzip ${fileOf(1)}`);
    await agent.run(":", { polls: 80 });
    assertShipped(agent, "12");
  });

  test("stays with its entry if each day has a directory", async (t) => {
    const day = (n: number) =>
      `mkdir -p 2027/01/0${n}; ${write(n, `2027/01/0${n}/pay.log`)}; ln -sfn 2027/01/0${n}/pay.log current`;
    const agent = await start(t, {
      entries: [{ path: "current", exclude }, { path: "2027/**/*.log" }],
      before: day(1),
    });
    agent.tasks.reverse();
    await agent.run(day(2), { polls: 20 });
    assertShipped(agent, "12");
  });

  test("leaves a file that the link never leads to to the catch-all, with the first entry's redaction", async (t) => {
    const agent = await start(t, {
      entries: [{ path: "current", redact }, { path: "log/*.log" }],
      before: `mkdir log; echo 1 > ${fileOf(2)}; ${switchTo(2, "current")}`,
    });
    await agent.run(`echo password=2 > ${fileOf(1)}; echo password=3 > log/web-20270101.log`, { polls: 2 });
    assert.deepEqual(agent.lines(), ["1", "password=3"]);
    assert.notDeepEqual((await agent.watermark(1)).behind, []);
    await agent.run("sleep 2", { polls: 20 });
    assert.deepEqual(agent.lines(), ["1", "password=3", "2"]);
  });

  for (const [first, second] of [
    ["current", "log/*.log"],
    ["log/*.log", "current"],
  ] as const)
    test(`is shipped by ${second} too, if ${first} has another sink, but with its redaction`, async (t) => {
      const agent = await start(t, {
        entries: [{ path: first, sinks: ["other"], redact }, { path: second }],
        before: `mkdir log; echo password=1 > ${fileOf(1)}; ${switchTo(1, "current")}`,
      });
      await agent.run(`sleep 0.03; echo password=2 > ${fileOf(2)}; ${switchTo(2, "current")}`);
      assertShipped(agent, "12");
    });
});

suite("a log with a fixed symlink is shipped by the first entry", () => {
  const logrotate = "logrotate -fs state config";
  const rotate = (line: number) =>
    `${write(line, "real/pay.log")}; ${logrotate}; ${write(line + 1, "real/pay.log")}`;

  for (const [first, second] of [
    ["links/pay.log", "real/*.log"],
    ["links/pay.log", "real/*"],
    ["real/pay.log", "links/*.log"],
  ] as const)
    for (const options of ["create compress", "copytruncate"])
      for (const isAdded of [false, true])
        test(`${first}${isAdded ? ", added" : ""} before ${second}, with ${options}`, async (t) => {
          const config = `printf '%s\\n' "$PWD/real/pay.log {" 'rotate 9' ${options} '}' > config`;
          const before = `mkdir real links; ${config}; echo 0 > real/pay.log; ln -s ../real/pay.log links`;
          const entries: NonNullable<Setup["entries"]>[number][] = [
            { path: first, exclude },
            { path: second },
          ];
          const own = isAdded ? entries.splice(0, 1) : [];
          const agent = await start(t, { entries, before });
          entries.unshift(...own);
          if (isAdded) await agent.addFirstEntry();
          else agent.tasks.reverse();
          await agent.run(rotate(1), { polls: 80 });
          await agent.restartAfter(rotate(3));
          await agent.run(write(5, "real/pay.log"), { polls: 80 });
          assertShipped(agent, "012345");
        });
});

suite("an earlier entry's new link to a running log", () => {
  const before = "mkdir real links; echo password=1 > real/pay.log";
  const link = "ln -s ../real/pay.log links";

  test("keeps the log's redaction, and makes no other entry search", async (t) => {
    const entries = [{ path: "links/*.log" }, { path: "real/pay.log", redact }, { path: "other/*.log" }];
    const agent = await start(t, { entries, before });
    const versionOfOther = () => agent.owners.versionFor(agent.tasks[2]!.entry.path);
    const version = versionOfOther();
    await agent.run(link, { polls: 20 });
    await agent.run("echo password=2 >> real/pay.log");
    assert.equal(versionOfOther(), version);
    await agent.restartAfter("echo password=3 >> real/pay.log");
    assertShipped(agent, "123");
  });

  test("counts no longer once that entry follows no symlinks", async (t) => {
    const entries: NonNullable<Setup["entries"]>[number][] = [
      { path: "links/pay.log" },
      { path: "real/*.log" },
    ];
    const agent = await start(t, { entries, before: `${before}; ${link}` });
    entries[0] = { path: "links/pay.log", followSymlinks: false };
    await agent.runWhileStopped("echo 2 >> real/pay.log");
    await agent.run(":", { polls: 20 });
    assert.deepEqual(agent.lines(), ["password=1", "2"]);
  });

  test("does not make the catch-all ship the log's archive again", async (t) => {
    const entries = [{ path: "links/*.log", exclude }, { path: "real/*.log*" }];
    const agent = await start(t, { entries, before: "mkdir real links; echo 1 > real/pay.log" });
    await agent.run(link, { polls: 20 });
    const rotate = "mv real/pay.log real/pay.log.1; sleep 0.03; echo 3 > real/pay.log";
    await agent.run(`${write(2, "real/pay.log")}; ${rotate}`, { polls: 80 });
    await agent.restartAfter("gzip real/pay.log.1");
    await agent.run(":", { polls: 80 });
    assertShipped(agent, "123");
  });
});

test("a hard link to each day's file keeps that file with its entry, even if the catch-all scans first", async (t) => {
  const day = (number: number) =>
    `: > log/pay-${number}.log; ln -f log/pay-${number}.log log/current; ${write(number, "log/current")}`;
  const entries = [{ path: "log/current", exclude }, { path: "log/*.log" }];
  const agent = await start(t, { entries, before: `mkdir log; ${day(1)}` });
  agent.tasks.reverse();
  await agent.run(day(2), { polls: 80 });
  await agent.restartAfter(day(3));
  await agent.run(day(4), { polls: 80 });
  assertShipped(agent, "1234");
});
