import assert from "node:assert/strict";
import { appendFileSync, copyFileSync, existsSync, renameSync, rmSync, truncateSync } from "node:fs";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { entrySchema } from "../../../../../conf/collect/entry.ts";
import { openInotify } from "../../../../../logagent/files/inotify.ts";
import { KERNEL_TICK_MS } from "../../../../../logagent/files/times.ts";
import { LinePipeline } from "../../../../../logagent/pipeline/rules/line-pipeline.ts";
import { UNLIMITED } from "../../../../../logagent/pipeline/rules/work-budget.ts";
import { opensBeforeTruncating } from "../../../../support/kernel.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const CARDS = { redact: [{ preset: "card-number" as const, replacement: "***" }] };
const FIRST_LINE = `${"x".repeat(5000)}\n`;

/** What is shipped of two texts that `copytruncate` separates. */
async function shipped(
  rules: object,
  halves: readonly [string, string],
  { appends = true, encoding = "utf8", firstLine = FIRST_LINE } = {},
) {
  await using fixture = await SourceFixture.open();
  fixture.clock.wallOffsetMs = Date.now();
  const path = fixture.path("app.log");
  const first = Buffer.from(firstLine + halves[0], encoding as BufferEncoding);
  appendFileSync(path, first);
  const running = fixture.start({ path, ...rules });
  await fixture.run(running, 2_000);
  copyFileSync(path, `${path}.1`);
  truncateSync(path);
  await fixture.run(running, 10_000);
  if (!appends) truncateSync(path, first.length);
  appendFileSync(path, halves[1], encoding as BufferEncoding);
  await fixture.run(running, 20_000);
  await fixture.stop(running);
  return fixture.sink.lines().slice(1);
}

suite("a line that copytruncate tears", () => {
  const halves = ["card 41111111", "11111111 paid\n4 items\n"] as const;
  const masked = ["card ***", "*** paid", "4 items"];

  test("loses its secret in both halves", async () => assert.deepEqual(await shipped(CARDS, halves), masked));

  test("also if the rest follows a hole", async () =>
    assert.deepEqual(await shipped(CARDS, halves, { appends: false }), masked));

  test("also if the rest follows a hole of less than a block", async () => {
    const firstLine = `${"x".repeat(2000)}\n`;
    assert.deepEqual(await shipped(CARDS, halves, { appends: false, firstLine }), masked);
  });

  test("also in UTF-16", async () =>
    assert.deepEqual(
      await shipped({ ...CARDS, encoding: "utf-16le" }, halves, { encoding: "utf16le" }),
      masked,
    ));

  test("also if the secret has several lines", async () => {
    const rules = { redact: [{ pattern: "(?s)BEGIN.*?END" }], multiline: { continuation: "^ " } };
    const lines = await shipped(rules, ["key BEGIN\n one\n tw", "o\n three END ok\n"]);
    assert.deepEqual(lines, ["key ***", "*** ok"]);
  });

  test("does not show the end of a dropped field", async () => {
    const rules = { parse: { preset: "json" }, dropFields: ["token"] };
    const lines = await shipped(rules, ['{"token":"hun', 'ter2","user":"ann"}\n{"user":"bob"}\n']);
    assert.doesNotMatch(`${lines}`, /hun|ter2/);
    assert.match(`${lines.at(-1)}`, /bob/);
  });
});

suite("a torn line keeps its secret", () => {
  test("if the copy keeps its extension, and the task restarts before the rest", async () => {
    await using fixture = await SourceFixture.open();
    fixture.clock.wallOffsetMs = Date.now();
    const path = fixture.path("app.log");
    for (const step of [
      () => appendFileSync(path, `${FIRST_LINE}card 41111111`),
      () => appendFileSync(path, "11111111 paid\n"),
    ]) {
      step();
      const running = fixture.start({ path, ...CARDS });
      await fixture.run(running, 2_000);
      if (!existsSync(fixture.path("app.1.log"))) {
        copyFileSync(path, fixture.path("app.1.log"));
        truncateSync(path);
      }
      await fixture.run(running, 80_000);
      await fixture.stop(running);
    }
    assert.deepEqual(fixture.sink.lines().slice(1), ["card ***", "*** paid"]);
  });

  for (const [name, unread, restarts, rest] of [
    ["", "", false, opensBeforeTruncating ? "*** paid" : "***"],
    [", and the task restarts", "", true, "***"],
    [" after more text", "11111111 paid\ncard 41111111", false, "***"],
  ] as const)
    test(`if the log is emptied without a copy${name}`, async () => {
      await using fixture = await SourceFixture.open({ bufferBytesMax: 1_000_000, openInotify });
      fixture.clock.wallOffsetMs = Date.now();
      const path = fixture.path("app.log");
      const first = unread === "" ? "card 41111111" : "card 4";
      appendFileSync(path, FIRST_LINE + first);
      let running = fixture.start({ path, ...CARDS });
      await fixture.run(running, 2_000);
      // The kernel's instance opens in real time.
      await openInotify().then((inotify) => inotify.close());
      await fixture.run(running, 2_000);
      if (unread !== "") appendFileSync(path, unread);
      truncateSync(path);
      await fixture.run(running, 20_000);
      if (restarts) await fixture.stop(running);
      appendFileSync(path, "11111111 paid\n");
      if (restarts) running = fixture.start({ path, ...CARDS });
      await fixture.run(running, 10_000);
      await fixture.stop(running);
      await fixture.registry.shutDown();
      assert.deepEqual(fixture.sink.lines().slice(1), ["card ***", rest]);
    });

  test("if it is half of a container's row, which is therefore not shipped at a truncation", async () => {
    await using fixture = await SourceFixture.open({ bufferBytesMax: 1_000_000 });
    fixture.clock.wallOffsetMs = Date.now();
    const path = fixture.path("app.log");
    appendFileSync(path, "2027-01-01T00:00:00Z stdout F card 41111111");
    const running = fixture.start({ path, container: "cri", ...CARDS });
    await fixture.run(running, 4_000);
    truncateSync(path);
    await fixture.run(running, 20_000);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), []);
    assert.equal(fixture.checkpoints.newestLosses.filter(({ to }) => to !== "unknown").length, 1);
  });

  test("if its start is deleted while no agent runs, and its rest is rotated", async () => {
    await using fixture = await SourceFixture.open();
    // The scan reports the loss a moment before it opens the rotated file.
    let calls = 0;
    fixture.clock.wallMs = () => Date.now() + calls++;
    const path = fixture.path("app.log");
    appendFileSync(path, "card 41111111");
    let running = fixture.start({ path, ...CARDS });
    await fixture.run(running, 500);
    await fixture.stop(running);
    await sleep(calls + 2 * KERNEL_TICK_MS);
    rmSync(path);
    for (const name of ["app.log.1", "app.log"]) {
      appendFileSync(path, name === "app.log" ? "next\n" : "11111111 paid\n");
      await sleep(2 * KERNEL_TICK_MS);
      renameSync(path, fixture.path(name));
    }
    running = fixture.start({ path, ...CARDS });
    await fixture.run(running, 10_000);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), ["***", "next"]);
  });

  test("if its start is lost, but the whole lines of later files stay", async () => {
    await using fixture = await SourceFixture.open();
    fixture.clock.wallMs = Date.now;
    const path = fixture.path("app.log");
    appendFileSync(path, "one\nunfinished");
    let running = fixture.start({ path, ...CARDS });
    await fixture.run(running, 500);
    await fixture.stop(running);
    await sleep(2 * KERNEL_TICK_MS);
    rmSync(path);
    const later = {
      "app.log.2": "rest\ncard 41111111",
      "app.log.1": "11111111 paid\ndone",
      "app.log": "whole\n",
    };
    for (const [name, text] of Object.entries(later)) {
      appendFileSync(path, text);
      await sleep(2 * KERNEL_TICK_MS);
      renameSync(path, fixture.path(name));
    }
    running = fixture.start({ path, ...CARDS });
    await fixture.run(running, 15_000);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), ["one", "***", "card ***", "*** paid", "done", "whole"]);
  });

  test("if it is a worker's, and the log of the worker before it is idle", async () => {
    await using fixture = await SourceFixture.open();
    fixture.clock.wallOffsetMs = Date.now();
    const running = fixture.start({ path: fixture.path("*.log"), ...CARDS });
    const path = fixture.path("w-2.log");
    for (const step of [
      () => appendFileSync(fixture.path("w-1.log"), "idle\n"),
      () => appendFileSync(path, "card 41111111"),
      () => fixture.clock.advance(3_600_000),
      () => {
        renameSync(path, `${path}.1`);
        appendFileSync(path, "11111111 paid\n");
      },
    ]) {
      await sleep(2 * KERNEL_TICK_MS);
      step();
      await fixture.run(running, 15_000);
    }
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), ["idle", "card ***", "*** paid"]);
  });

  test("if the log is renamed long before its next file appears", async () => {
    await using fixture = await SourceFixture.open();
    const path = fixture.path("app.log");
    appendFileSync(path, "card 41111111");
    const running = fixture.start({ path, ...CARDS });
    await fixture.run(running, 2_000);
    renameSync(path, `${path}.1`);
    await fixture.run(running, 30_000);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), ["card ***"]);
  });

  test("if it is logfmt, and torn in a dropped field", async () => {
    const rules = { parse: { preset: "logfmt" }, dropFields: ["cookie"] };
    const line = 'user=ann cookie="theme=dark; session=hunter2; lang=en" level=info';
    for (let at = line.indexOf("ookie"); at < line.indexOf("; lang"); at += 4) {
      const lines = await shipped(rules, [line.slice(0, at), `${line.slice(at)}\nuser=bob\n`]);
      assert.doesNotMatch(`${lines}`, /hun|er2/);
      assert.match(`${lines.at(-1)}`, /bob/);
    }
  });
});

test("the files of a directory share the listing that looks for their previous files", async (t) => {
  await using fixture = await SourceFixture.open();
  fixture.clock.wallOffsetMs = Date.now() + 1_000;
  for (let file = 0; file < 200; file += 1) appendFileSync(fixture.path(`${file}x.log`), "line\n");
  const list = fixture.scans.folders.list.bind(fixture.scans.folders);
  const listings = { now: 0, most: 0 };
  t.mock.method(fixture.scans.folders, "list", async (folder: string) => {
    listings.most = Math.max(listings.most, ++listings.now);
    await sleep(20);
    listings.now -= 1;
    return await list(folder);
  });
  const running = fixture.start({ path: fixture.path("*.log"), ...CARDS });
  await fixture.run(running, 3_000);
  await fixture.stop(running);
  assert.equal(fixture.sink.lines().length, 200);
  assert.ok(
    listings.most <= 2,
    `${listings.most} listings at once, where a scan and the files need one each`,
  );
});

suite("after a last line that only lacks its newline", () => {
  test("a whole JSON object, or a hole, masks no unparsed line", async () => {
    const rules = { parse: { preset: "json" }, dropFields: ["token"] };
    assert.match(`${await shipped(rules, ['{"a":1}', "cannot bind\n"])}`, /cannot bind/);
    assert.match(`${await shipped(rules, ["", "cannot bind\n"], { appends: false })}`, /cannot bind/);
  });

  test("no text is masked that can't be a part of a secret", async () =>
    assert.deepEqual(await shipped(CARDS, ["done", "2027-01-01 started\n"]), ["done", "2027-01-01 started"]));

  test("a secret does not extend into a line that starts with a time, or is a JSON object", async () => {
    const rules = { redact: [{ pattern: "token=\\S+" }] };
    for (const line of ["2027-01-01T00:00:00Z started", '{"a":1}'])
      assert.deepEqual(await shipped(rules, ["token=abc", `${line}\n`]), ["***", line]);
  });

  test("an excluded line does not drop the next", async () =>
    assert.deepEqual(await shipped({ ...CARDS, exclude: ["debug"] }, ["debug", "info\n"]), ["info"]));

  test("the next line is parsed", async () => {
    const rules = { parse: { preset: "json" }, dropFields: ["token"] };
    const lines = await shipped(rules, ['{"user":"ann"}', '{"user":"bob","token":"t"}\n']);
    assert.deepEqual(
      lines.map((line) => JSON.parse(line).user),
      ["ann", "bob"],
    );
  });
});

test("finding a file's unfinished end spends none of the rules' budget, because no run could catch its error", () => {
  const budget = { ...UNLIMITED, spend: () => assert.fail("spent") };
  const pipeline = new LinePipeline(entrySchema.parse({ path: "/a.log", topic: "t", ...CARDS }), budget);
  assert.equal(pipeline.unfinishedEnd(Buffer.from("one\ntw"))?.toString(), "tw");
});
