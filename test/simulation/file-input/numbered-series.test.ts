// `app-1.log`, `app-2.log` and `app-3.log` are either one log that is rotated by size, or the logs of three workers.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { IN_FULL_MS } from "../../../logagent/inputs/file/task/quiet-files.ts";
import { FILLED_BYTES } from "../../../logagent/inputs/file/task/series.ts";
import type { Operation, Scenario } from "./scenario.ts";
import { ackAll, assertHolds, copytruncate, poll, stop } from "./scenario-test.ts";
import { simulate } from "./simulation.ts";

const LINE = `${"x".repeat(1023)}\n`;
const BANNER = LINE.repeat(64);
const FULL = LINE.repeat(FILLED_BYTES / LINE.length);

/** Writes the files in this order, and deletes one of them while no agent runs. */
async function lossesOf(writes: readonly (readonly [number, string])[], deleted: number): Promise<number> {
  const ops = writes.flatMap(([number, text]): Operation[] => [
    { op: "append", log: `app-${number}.log`, text: text.replaceAll("\n", ` ${number}\n`) },
    poll,
    ackAll,
  ]);
  // The first file has no predecessor, so only its next full poll finds out about its neighbor.
  ops.push({ op: "poll", ms: 2 * IN_FULL_MS }, ackAll, poll, stop, {
    op: "delete",
    log: `app-${deleted}.log`,
  });
  const outcomes = [await simulate({ ops }), await simulate({ ops, inotify: {} })];
  for (const { violation } of outcomes) assert.equal(violation, undefined);
  assert.equal(outcomes[0]?.losses, outcomes[1]?.losses);
  return outcomes[0]?.losses ?? 0;
}

const inTurn = (...texts: string[]) => texts.map((text, at) => [at + 1, text] as const);

suite("a numbered file that is deleted while no agent runs", () => {
  for (const deleted of [1, 2])
    test(`is no loss if it is number ${deleted} of two that were filled in turn`, async () =>
      assert.equal(await lossesOf(inTurn(FULL, FULL, BANNER), deleted), 0));

  for (const [name, writes, deleted] of [
    ["it is the newest", inTurn(FULL, FULL, FULL), 3],
    ["only one file was filled", inTurn(FULL, FULL), 1],
    ["workers have started one after another", inTurn(BANNER, BANNER, BANNER), 2],
    ["it has only a banner", inTurn(BANNER, FULL, FULL, FULL), 1],
    ["it was written after the next one began", [...inTurn(FULL, FULL, FULL), [1, BANNER]], 1],
  ] as const)
    test(`is a possible loss if ${name}`, async () => assert.equal(await lossesOf(writes, deleted), 1));
});

test("a file that the writer moves on to during the log's first scan is not taken for an older copy", async () => {
  const wait = { op: "wait", ms: 25 } as const;
  const appendTo = (log: string) => ({ op: "append", log }) as const;
  for (const mode of [{}, { inotify: {} }])
    for (let afterCalls = 0; afterCalls < 30; afterCalls += 1) {
      const { violation, transcript } = await simulate({
        ...mode,
        glob: "*.log*",
        ops: [
          ...[poll, appendTo("a.log"), wait, appendTo("a.log.1"), wait],
          { ...poll, afterCalls, during: [appendTo("a.log.2")] },
          ...[wait, appendTo("a.log.3")],
        ],
      });
      assert.equal(violation, undefined);
      const paths = transcript.flatMap((line) => /^ +sent .* as (.+)$/.exec(line)?.[1] ?? []);
      assert.deepEqual(paths, ["/a.log", "/a.log.1", "/a.log.2", "/a.log.3"], `after ${afterCalls} calls`);
    }
});

test("a copy that is made during the log's first scan still precedes the log's next lines", async () => {
  const append = { op: "append" } as const;
  for (let afterCalls = 0; afterCalls < 12; afterCalls += 1)
    for (const mode of [{}, { inotify: {} }])
      await assertHolds({
        ...mode,
        glob: "*.log*",
        ops: [poll, append, { op: "wait", ms: 25 }, { ...poll, afterCalls, during: [copytruncate, append] }],
      });
});

suite("the files of a numbered log arrive in order", () => {
  const appendTo = (log: string) => ({ op: "append", log }) as const;

  async function assertInOrder(scenario: Scenario, lines: number): Promise<void> {
    for (const mode of [{}, { inotify: { isFlat: true } }]) {
      const { violation, transcript } = await simulate({ ...mode, ...scenario });
      assert.equal(violation, undefined);
      const sent = transcript.filter((line) => line.includes("sent ")).join("\n");
      const expected = Array.from({ length: lines }, (_, at) => `${at + 1}`);
      assert.deepEqual([...new Set(sent.match(/(?<=line )\d+/g))], expected, JSON.stringify(scenario));
    }
  }

  // `app.1.log` may also be a copy of `app.0.log`, so the scan leaves that file to the next one.
  for (const [first, second] of [
    ["app.0.log", "app.1.log"],
    ["app_r00000.log", "app_r00001.log"],
  ] as const) {
    test(`if the writer moves on from ${first} while no agent runs`, () =>
      assertInOrder(
        { ops: [appendTo(first), poll, ackAll, { op: "crash" }, appendTo(first), appendTo(second)] },
        3,
      ));

    test(`if the writer moves on from ${first} during a scan`, async () => {
      for (let afterCalls = 0; afterCalls < 30; afterCalls += 1) {
        const during = [appendTo(first), appendTo(second)];
        await assertInOrder(
          {
            ops: [
              { op: "create", log: first },
              { ...poll, afterCalls, during },
            ],
          },
          2,
        );
      }
    });
  }

  for (const names of [
    ["app-9.log", "app-10.log", "app-11.log"],
    ["app-2027-01-09.log", "app-2027-01-09.log.1", "app-2027-01-09.log.2"],
  ])
    test(`if ${names.join(", ")} are written in one kernel tick`, () =>
      assertInOrder({ glob: "app*", pauseMs: 0, ops: names.map(appendTo) }, names.length));

  test("if the agent notices a file's last write only after a long stall", async () => {
    for (let afterCalls = 0; afterCalls < 50; afterCalls += 1)
      await assertInOrder(
        {
          flushIntervalMs: 1_000,
          ops: [
            ...[appendTo("app3.log"), poll, appendTo("app4.log"), appendTo("app5.log")],
            { ...poll, afterCalls, during: [appendTo("app5.log"), appendTo("app6.log")] },
            ...[appendTo("app7.log"), { op: "poll", ms: 150 } as const, { op: "poll", ms: 11_000 } as const],
          ],
        },
        6,
      );
  });
});
