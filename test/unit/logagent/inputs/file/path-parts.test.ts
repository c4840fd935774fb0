import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync } from "node:fs";
import { dirname } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { messagesOf } from "../../../../../conf/diagnostics/problems.ts";
import {
  TOPIC_KEPT_MS,
  TOPICS_PER_ENTRY_MAX,
} from "../../../../../logagent/inputs/file/reader/backpressure.ts";
import { tailStatus } from "../../../../../logagent/inputs/file/status.ts";
import { SMALL_CHUNK_BYTES } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";

const PATTERN = "/pods/(?P<namespace>[^_]+)_(?P<pod>[^_]+)_";
/** The linter takes a dollar and a brace in a plain string for a mistake. */
const variable = (name: string) => `$\{${name}}`;
const TOPIC = `logs-${variable("namespace")}`;

function write(fixture: SourceFixture, name: string, text: string): void {
  mkdirSync(dirname(fixture.path(name)), { recursive: true });
  appendFileSync(fixture.path(name), text);
}

const startPods = (fixture: SourceFixture, fields: object = {}) =>
  fixture.start({ path: fixture.path("pods/**"), pathPattern: PATTERN, topic: TOPIC, ...fields });

const topicsOf = ({ context, source }: Running) => tailStatus("running", context, source).topics;

suite("an entry with pathPattern", () => {
  test("ships each file to the topic derived from its path, also after a rotation", async () => {
    await using fixture = await SourceFixture.open();
    write(fixture, "pods/shop_web-1_u1/0.log", "shop 1\n");
    write(fixture, "pods/bank_api-1_u2/0.log", "bank 1\n");
    const pods = startPods(fixture);
    await fixture.step(pods);
    write(fixture, "pods/shop_web-1_u1/0.log", "shop 2\n");
    renameSync(fixture.path("pods/shop_web-1_u1/0.log"), fixture.path("pods/shop_web-1_u1/0.log.1"));
    write(fixture, "pods/shop_web-1_u1/0.log", "shop 3\n");
    await fixture.run(pods, 10_000);
    assert.deepEqual(fixture.sink.lines("logs-shop"), ["shop 1", "shop 2", "shop 3"]);
    assert.deepEqual(fixture.sink.lines("logs-bank"), ["bank 1"]);
    assert.deepEqual([...topicsOf(pods)].sort(), ["logs-bank", "logs-shop"]);
    assert.deepEqual(
      [...fixture.checkpoints.all()]
        .map(({ topic }) => topic)
        .sort()
        .at(0),
      "logs-bank",
    );
    await fixture.stop(pods);
  });

  test("puts the parts of the path into the fields of a JSON record", async () => {
    await using fixture = await SourceFixture.open();
    write(fixture, "pods/shop_web-1_u1/0.log", "1\n");
    const pods = startPods(fixture, {
      format: "json",
      fields: { pod: variable("POD"), other: variable("other") },
    });
    await fixture.step(pods);
    const [line = "{}"] = fixture.sink.lines("logs-shop");
    const { pod, other } = JSON.parse(line) as Record<string, string>;
    assert.deepEqual({ pod, other }, { pod: "web-1", other: variable("other") });
    await fixture.stop(pods);
  });

  test("uses the original path of a file that was first found rotated, if the pattern ends with that name", async () => {
    await using fixture = await SourceFixture.open();
    write(fixture, "web.log.1", "1\n");
    write(fixture, "web.log", "2\n");
    const fields = { pathPattern: "/(?P<app>[a-z]+)\\.log$", topic: variable("app") };
    const running = fixture.start({ path: fixture.path("*"), key: `text:${variable("app")}`, ...fields });
    await fixture.run(running, 10_000);
    assert.deepEqual(fixture.sink.lines("web").sort(), ["1", "2"]);
    assert.deepEqual(running.context.problems.list(), []);
    await fixture.stop(running);
  });

  test("keeps the lines of a file without a topic, reports why, and ships them after the config changes", async () => {
    await using fixture = await SourceFixture.open();
    write(fixture, "pods/shop_web-1_u1/0.log", "shop\n");
    write(fixture, "pods/my shop_web-1_u2/0.log", "blank\n");
    write(fixture, "pods/other/0.log", "other\n");
    const path = fixture.path("pods/**");
    const pods = startPods(fixture);
    await fixture.run(pods, 2_000);
    assert.deepEqual(fixture.sink.lines(), ["shop"]);
    const wait = (name: string) => `Cannot ship ${fixture.path(name)}, its lines wait`;
    assert.deepEqual([...messagesOf(pods.context.problems.list())].sort(), [
      `${wait("pods/my shop_web-1_u2/0.log")}: its topic would be "logs-my shop", expected 1 to 249 characters of a-z A-Z 0-9 . _ -`,
      `${wait("pods/other/0.log")}: pathPattern does not match its path`,
    ]);
    // A file that is rotated meanwhile is not forgotten.
    renameSync(fixture.path("pods/other/0.log"), fixture.path("pods/other/0.log.1"));
    await fixture.run(pods, 2_000);
    await fixture.stop(pods);
    const all = fixture.start({ path, topic: "all" });
    await fixture.run(all, 20_000);
    assert.deepEqual([...fixture.sink.lines("all")].sort(), ["blank", "other"]);
    assert.deepEqual(all.context.problems.list(), []);
    await fixture.stop(all);
  });

  test("does not block a file on another file's topic, even if no chunk is left", async () => {
    await using fixture = await SourceFixture.open({ chunkPoolBytes: 2 * SMALL_CHUNK_BYTES });
    for (const pod of ["a", "b", "c", "d"]) write(fixture, `pods/dead_${pod}_u/0.log`, `dead ${pod}\n`);
    write(fixture, "pods/live_a_u/0.log", "live\n");
    fixture.sink.closeTopic("logs-dead");
    const pods = startPods(fixture);
    /** Shipping runs concurrently with polls, and writes to disk. */
    const arrived = async (lines: number) => {
      for (let i = 0; i < 400 && fixture.sink.lines("logs-live").length < lines; i += 1) {
        fixture.clock.advance(250);
        await pods.source.poll();
        // Real I/O runs between the steps of the fake clock. idle() would wait for the blocked deliveries.
        await sleep(5);
      }
      return fixture.sink.lines("logs-live");
    };
    assert.deepEqual(await arrived(1), ["live"]);
    write(fixture, "pods/live_a_u/0.log", "still\n");
    assert.deepEqual(await arrived(2), ["live", "still"]);
    const status = tailStatus("running", pods.context, pods.source);
    assert.equal(status.state, "running");
    assert.equal(status.problems.length, 1);
    fixture.sink.openTopic("logs-dead");
    await fixture.run(pods, 2_000);
    assert.equal(fixture.sink.lines("logs-dead").length, 4);
    await fixture.stop(pods);
  });

  test("does not block a file on files without a topic, even if only two may be open", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 2 });
    for (const pod of ["a", "b", "c", "d"]) write(fixture, `pods/${pod}/0.log`, "odd\n");
    write(fixture, "pods/shop_z_u/0.log", "shop 1\n");
    const pods = startPods(fixture);
    await fixture.run(pods, 20_000);
    write(fixture, "pods/shop_z_u/0.log", "shop 2\n");
    await fixture.run(pods, 20_000);
    assert.deepEqual(fixture.sink.lines(), ["shop 1", "shop 2"]);
    await fixture.stop(pods);
  });

  test("limits the number of topics, and drops those that were unused for an hour [slow]", async () => {
    await using fixture = await SourceFixture.open();
    for (let i = 0; i < TOPICS_PER_ENTRY_MAX; i += 1) write(fixture, `pods/n${i}_a_u/0.log`, "1\n");
    const pods = startPods(fixture);
    await fixture.run(pods, 1_000);
    write(fixture, "pods/more_a_u/0.log", "more\n");
    await fixture.run(pods, 10_000);
    assert.equal(topicsOf(pods).length, TOPICS_PER_ENTRY_MAX);
    assert.deepEqual(messagesOf(pods.context.problems.list()), [
      `Cannot ship ${fixture.path("pods/more_a_u/0.log")}, its lines wait: its topic logs-more would exceed the limit of ${TOPICS_PER_ENTRY_MAX} topics per entry`,
    ]);
    await fixture.step(pods, TOPIC_KEPT_MS);
    await fixture.run(pods, 1_000);
    assert.deepEqual(fixture.sink.lines("logs-more"), ["more"]);
    assert.deepEqual(pods.context.problems.list(), []);
    await fixture.stop(pods);
  });
});
