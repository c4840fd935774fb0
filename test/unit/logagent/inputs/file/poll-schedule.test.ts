import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { PollSchedule } from "../../../../../logagent/inputs/file/registry/poll-schedule.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

suite("PollSchedule", () => {
  test("returns the due files, most overdue first, and the next due time", () => {
    const looks = new PollSchedule<string>();
    assert.equal(looks.firstMs, Number.POSITIVE_INFINITY);
    looks.set("later", 500);
    looks.set("due", 250);
    looks.set("as due", 250);
    looks.set("hurried", 750);
    looks.set("hurried", 0);
    assert.equal(looks.firstMs, 0);
    assert.deepEqual([...looks.due(499)], ["hurried", "due", "as due"]);
    assert.deepEqual([...looks.due(-1)], []);
    looks.delete("hurried");
    looks.delete("due");
    assert.equal(looks.firstMs, 250);
    looks.delete("as due");
    assert.equal(looks.firstMs, 500);
  });

  test("returns an always-due file once per pass until it is rescheduled, and ignores it for the next due time", () => {
    const looks = new PollSchedule<string>();
    looks.set("giving way", 500);
    looks.setAlways("giving way", true);
    assert.deepEqual([...looks.due(0)], ["giving way"]);
    assert.deepEqual([...looks.due(500)], ["giving way"]);
    assert.equal(looks.firstMs, 500);
    looks.setAlways("giving way", false);
    assert.deepEqual([...looks.due(0)], []);
    looks.setAlways("giving way", true);
    looks.delete("giving way");
    assert.deepEqual([...looks.due(1_000)], []);
  });

  test("returns a file that becomes due during the pass, and no file twice", () => {
    const looks = new PollSchedule<string>();
    looks.set("predecessor", 0);
    looks.set("successor", 900);
    const came: string[] = [];
    for (const file of looks.due(100)) {
      came.push(file);
      looks.set(file, 0);
      looks.set("successor", 0);
    }
    assert.deepEqual(came, ["predecessor", "successor"]);
  });

  test("agrees with a plain list under random updates and deletions", () => {
    const seed = 7;
    const random = seededRandom(seed);
    const below = (n: number) => Math.floor(random.next() * n);
    const looks = new PollSchedule<number>();
    const list = new Map<number, number>();
    for (let step = 0; step < 5_000; step += 1) {
      const file = below(40);
      if (below(5) === 0) {
        looks.delete(file);
        list.delete(file);
      } else {
        const dueMs = below(60);
        looks.set(file, dueMs);
        list.set(file, dueMs);
      }
      const nowMs = below(60);
      const due = [...list].filter(([, dueMs]) => dueMs <= nowMs).map(([one]) => one);
      assert.deepEqual(new Set(looks.due(nowMs)), new Set(due), `seed ${seed}, step ${step}`);
      assert.equal(looks.firstMs, Math.min(...list.values()), `seed ${seed}, step ${step}`);
    }
  });
});

test("TailSource.hint() makes the next poll stat that file, and no other open file", async () => {
  await using fixture = await SourceFixture.open();
  for (const name of ["a", "b", "c"]) writeFileSync(fixture.path(`${name}.log`), "one\n");
  const running = fixture.start({ path: fixture.path("*.log") });
  await fixture.step(running);
  await fixture.step(running, 250);
  const asked: string[] = [];
  for (const file of running.source.files) {
    const poll = file.poll.bind(file);
    file.poll = (nowMs) => {
      asked.push(file.stream.logPath);
      return poll(nowMs);
    };
  }
  await fixture.step(running);
  assert.deepEqual(asked, []);
  appendFileSync(fixture.path("b.log"), "two\n");
  assert.ok(running.source.hint({ kind: "content", path: fixture.path("b.log") }));
  await fixture.step(running);
  assert.deepEqual(asked, [fixture.path("b.log")]);
  assert.deepEqual(fixture.sink.lines().slice(3), ["two"]);
  await fixture.stop(running);
});
