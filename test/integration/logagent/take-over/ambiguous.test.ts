// All lines have one length, so an offset fits every file that is long enough. Lines may be repeated, but never skipped.
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { eventually } from "../../../support/process.ts";
import { Host, Log, nextTick } from "./fixture.ts";
import { filestreamState, logInputState, type Position, registryLog } from "./states.ts";

const HOUR_MS = 3_600_000;
const nativeState = filestreamState("native");

/** A log that Filebeat reads. Each step gets a later time than the one before. */
class Scenario {
  readonly host = new Host();
  readonly log = new Log(this.host.logs, "app");
  readonly #unsent: string[] = [];

  /** Fills the live file with lines that Filebeat sends, and then with lines that it doesn't. */
  async write({ sent, unsent }: { readonly sent: number; readonly unsent: number }): Promise<Position> {
    await nextTick();
    this.log.write(sent);
    const position = this.log.ship();
    this.log.write(unsent);
    this.#unsent.push(...this.log.unsent);
    // Keeps the next file from reusing the inode.
    fs.openSync(this.log.path(), "r");
    await nextTick();
    return { ...position, atMs: Date.now() };
  }

  async compress(...names: readonly string[]): Promise<void> {
    for (const name of names) {
      await nextTick();
      this.log.compress(name);
    }
    await nextTick();
  }

  async assertSkipsNothing(changes: Parameters<typeof registryLog>[0]): Promise<void> {
    const { host, log } = this;
    await this.write({ sent: 0, unsent: 1 });
    host.configure([{ path: log.path(), topic: log.topic }]);
    fs.mkdirSync(host.state);
    fs.writeFileSync(join(host.state, "log.json"), registryLog(changes));
    const { stdout, stderr } = await host.takeOver("filebeat", host.state);
    await using _agent = await host.startAgent();
    await eventually(() => {
      const shipped = new Set(host.shipped(log));
      const skipped = this.#unsent.filter((line) => !shipped.has(line));
      assert.equal(skipped.length, 0, `${skipped.length} lines are skipped\n${stdout}${stderr}`);
    });
  }
}

/** The `log` input renews a state's timestamp even if its offset has not changed. */
const renewed = (position: Position): Position => ({ ...position, atMs: Date.now() });

describe("take-over skips no line if", { concurrency: 4 }, () => {
  test("a newer copy happens to end at the offset", async () => {
    const scenario = new Scenario();
    const position = await scenario.write({ sent: 30, unsent: 5 });
    scenario.log.copytruncate("app.log.2");
    await scenario.write({ sent: 0, unsent: 30 });
    scenario.log.copytruncate("app.log.1");
    await scenario.assertSkipsNothing([logInputState(position)]);
  });

  test("a newer archive happens to end at the offset", async () => {
    const scenario = new Scenario();
    const position = await scenario.write({ sent: 30, unsent: 5 });
    scenario.log.rename("app.log", "app.log.2");
    await scenario.write({ sent: 0, unsent: 30 });
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.2", "app.log.1");
    await scenario.assertSkipsNothing([logInputState(position)]);
  });

  test("the next position's archive happens to end at the offset", async () => {
    const scenario = new Scenario();
    const first = await scenario.write({ sent: 30, unsent: 5 });
    scenario.log.rename("app.log", "app.log.2");
    const second = await scenario.write({ sent: 10, unsent: 20 });
    const states = [first, second].map(renewed).map(logInputState);
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.2", "app.log.1");
    await scenario.assertSkipsNothing(states);
  });

  test("an archive that was shipped long ago happens to end at the offset", async () => {
    const scenario = new Scenario();
    await scenario.write({ sent: 10, unsent: 0 });
    scenario.log.rename("app.log", "app.log.3");
    await scenario.compress("app.log.3");
    const first = await scenario.write({ sent: 10, unsent: 25 });
    scenario.log.rename("app.log", "app.log.2");
    const second = await scenario.write({ sent: 30, unsent: 10 });
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.2", "app.log.1");
    await scenario.assertSkipsNothing([first, second].map(logInputState));
  });

  test("an unfinished file was compressed before its position's last update, and two more files since", async () => {
    const scenario = new Scenario();
    const first = await scenario.write({ sent: 20, unsent: 5 });
    scenario.log.rename("app.log", "app.log.3");
    await scenario.compress("app.log.3");
    const second = await scenario.write({ sent: 30, unsent: 5 });
    const states = [first, second].map(renewed).map(logInputState);
    scenario.log.rename("app.log", "app.log.2");
    await scenario.write({ sent: 0, unsent: 40 });
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.2", "app.log.1");
    await scenario.assertSkipsNothing(states);
  });

  test("an offset also fits an archive that was shipped long ago", async () => {
    const scenario = new Scenario();
    await scenario.write({ sent: 50, unsent: 0 });
    scenario.log.rename("app.log", "app.log.3");
    await scenario.compress("app.log.3");
    const first = await scenario.write({ sent: 10, unsent: 25 });
    scenario.log.rename("app.log", "app.log.2");
    const second = await scenario.write({ sent: 40, unsent: 10 });
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.2", "app.log.1");
    await scenario.assertSkipsNothing([first, second].map(logInputState));
  });

  test("the removed state of a deleted file fits the archive of a position that has not moved for hours", async () => {
    const scenario = new Scenario();
    const deleted = await scenario.write({ sent: 30, unsent: 0 });
    fs.rmSync(scenario.log.path());
    const stalled = await scenario.write({ sent: 10, unsent: 25 });
    const [key, state] = logInputState(renewed(deleted));
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.1");
    await scenario.assertSkipsNothing([
      [key, { ...state, ttl: 0 }],
      logInputState({ ...stalled, atMs: stalled.atMs - 2 * HOUR_MS }),
    ]);
  });

  test("the position of a deleted file fits the archive that the next position has finished", async () => {
    const scenario = new Scenario();
    const deleted = await scenario.write({ sent: 10, unsent: 0 });
    fs.rmSync(scenario.log.path());
    const finished = await scenario.write({ sent: 30, unsent: 0 });
    scenario.log.rename("app.log", "app.log.2");
    await scenario.write({ sent: 0, unsent: 40 });
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.2", "app.log.1");
    await scenario.assertSkipsNothing([deleted, finished].map(logInputState));
  });

  test("the position of a deleted file fits the archive that the next position has not finished", async () => {
    const scenario = new Scenario();
    const deleted = await scenario.write({ sent: 30, unsent: 0 });
    fs.rmSync(scenario.log.path());
    const behind = await scenario.write({ sent: 10, unsent: 25 });
    scenario.log.rename("app.log", "app.log.2");
    await scenario.write({ sent: 0, unsent: 40 });
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.2", "app.log.1");
    await scenario.assertSkipsNothing([deleted, behind].map(logInputState));
  });

  test("the offset fits an older archive, and the position's own was last written before the stop", async () => {
    const scenario = new Scenario();
    await scenario.write({ sent: 50, unsent: 0 });
    scenario.log.rename("app.log", "app.log.2");
    const position = await scenario.write({ sent: 30, unsent: 5 });
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.2", "app.log.1");
    await scenario.assertSkipsNothing([logInputState(position)]);
  });

  test("a removed state was updated after the live file had reused its inode", async () => {
    const scenario = new Scenario();
    const removed = await scenario.write({ sent: 30, unsent: 5 });
    scenario.log.rename("app.log", "app.log.1");
    await scenario.compress("app.log.1");
    const live = await scenario.write({ sent: 40, unsent: 5 });
    const [key, state] = nativeState({ ...renewed(removed), ino: live.ino });
    await scenario.assertSkipsNothing([[key, { ...state, ttl: 0 }], nativeState(live)]);
  });

  test("a miscounted offset fits only the live file, which was truncated before the stop", async () => {
    const scenario = new Scenario();
    const { log } = scenario;
    const position = await scenario.write({ sent: 30, unsent: 0 });
    await nextTick();
    log.copytruncate("app.log.1");
    // Its lines end 7 bytes earlier than those of the copy.
    const lineBytes = position.sent.byteLength / 30;
    fs.writeFileSync(log.path(), `${"x".repeat(lineBytes - 8)}\n`);
    await scenario.write({ sent: 0, unsent: 40 });
    log.write(1, "other.log");
    const miscounted = { ...position, sent: position.sent.subarray(0, -7) };
    await scenario.assertSkipsNothing([miscounted, log.ship("other.log")].map(nativeState));
  });
});
