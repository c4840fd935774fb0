import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";
import { type ProgramWrite, runtimeLog } from "../../pipeline/container/runtime-log.ts";

const TRACE = ["Error: no", "    at a (a.js:1:2)", "    at b (b.js:3:4)"];
const SEEDS = Array.from({ length: 25 }, (_, i) => i + 1);

/** One write of the program to one stream. The rest follows later, interleaved with the other stream. */
function* burst(number: number): Generator<readonly [stream: ProgramWrite["stream"], text: string]> {
  for (const [i, line] of TRACE.entries()) {
    yield ["stderr", `${line}${i === 0 ? ` ${number}` : ""}\n`];
    yield ["stdout", `line ${number}.${i} ${"x".repeat(number % 7 === 0 ? 300 : 3)}\n`];
  }
}

suite("TailSource with container logs", () => {
  for (const seed of SEEDS) {
    test(`ships each record intact, whatever was acknowledged when the agent crashed (seed ${seed}) [slow]`, async () => {
      await using fixture = await SourceFixture.open({ autoAck: false });
      const random = seededRandom(seed);
      const below = (limit: number) => Math.floor(random.next() * limit);
      const file = fixture.path("a.log");
      const entry = { path: file, container: "auto", multiline: { preset: "node" } } as Parameters<
        SourceFixture["start"]
      >[0];
      writeFileSync(file, "");
      let running: Running = fixture.start(entry);
      const seen = new Map<number, string>();
      const look = () => {
        for (const { offset, value } of fixture.sink.arrived.splice(0)) {
          const before = seen.get(offset);
          assert.equal(value.toString(), before ?? value.toString(), `record at ${offset}`);
          seen.set(offset, value.toString());
        }
      };
      const expected: string[] = [];
      for (let number = 1; number <= 12; number++) {
        const texts = [...burst(number)];
        const writes = texts.map(([stream, text]) => ({
          stream,
          text: Buffer.from(text),
          atMs: fixture.clock.wallMs(),
        }));
        expected.push(...texts.filter(([stream]) => stream === "stdout").map(([, text]) => text.trimEnd()));
        expected.push(TRACE.join("\n").replace("no", `no ${number}`));
        const log = runtimeLog(writes, {
          runtime: seed % 2 === 0 ? "docker" : "containerd",
          bufferBytes: 100,
        });
        const cut = below(log.length);
        appendFileSync(file, log.subarray(0, cut));
        await fixture.step(running, 250);
        appendFileSync(file, log.subarray(cut));
        await fixture.step(running, 250);
        for (let i = 0; i < below(4); i++) fixture.sink.ack(below(fixture.sink.unackedDeliveries), below(3));
        look();
        if (below(3) > 0) continue;
        await fixture.stop(running);
        await fixture.checkpoints.close();
        await fixture.openCheckpoints();
        fixture.sink.forget();
        running = fixture.start(entry);
      }
      await fixture.run(running, 4000);
      fixture.sink.ackAll();
      look();
      assert.deepEqual([...seen.values()].toSorted(), expected.toSorted());
      assert.equal([...running.source.files][0]?.cursor.acks.ackedTo, [...running.source.files][0]?.size);
      await fixture.stop(running);
    });
  }

  test("ships a last line without a newline, and reports lines in no runtime format once per file", async () => {
    await using fixture = await SourceFixture.open();
    const file = fixture.path("a.log");
    const atMs = fixture.clock.wallMs();
    const words = { stream: "stderr", text: Buffer.from("panic: no"), atMs } as const;
    writeFileSync(
      file,
      `not of a runtime\n${runtimeLog([words], { runtime: "containerd", bufferBytes: 100 })}`,
    );
    const running = fixture.start({ path: file, container: "auto" } as Parameters<SourceFixture["start"]>[0]);
    await fixture.step(running);
    assert.deepEqual(fixture.sink.lines(), ["not of a runtime"]);
    await fixture.run(running, 6000);
    assert.deepEqual(fixture.sink.lines(), ["not of a runtime", "panic: no"]);
    assert.deepEqual(fixture.sink.arrived.at(-1)?.part, { record: 0, part: 1, isLast: false, of: "line" });
    appendFileSync(file, "nor this\n");
    await fixture.run(running, 1000);
    assert.equal(fixture.sink.lines().at(-1), "nor this");
    const warnings = fixture.logged.filter(({ msg }) => msg.includes("not in a container log format"));
    assert.equal(warnings.length, 1);
    await fixture.stop(running);
  });

  test("times the wait for the rest of a line from the read, even if the machine was suspended after it", async () => {
    await using fixture = await SourceFixture.open();
    const file = fixture.path("a.log");
    let nowMs = fixture.clock.wallMs();
    const row = (tag: string, text: string) => `${new Date(nowMs).toISOString()} stdout ${tag} ${text}\n`;
    let standsStill = false;
    fixture.clock.wallMs = () => {
      if (standsStill) {
        standsStill = false;
        appendFileSync(file, row("F", "line"));
        nowMs += 60_000;
      }
      return nowMs;
    };
    writeFileSync(file, row("F", "before"));
    const running = fixture.start({ path: file, container: "cri" } as Parameters<SourceFixture["start"]>[0]);
    await fixture.step(running);
    appendFileSync(file, row("P", "a long "));
    standsStill = true;
    await fixture.step(running, 250);
    await fixture.step(running, 250);
    assert.deepEqual(fixture.sink.lines(), ["before", "a long line"]);
    await fixture.stop(running);
  });
});
