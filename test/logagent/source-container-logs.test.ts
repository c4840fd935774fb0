import assert from "node:assert/strict";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { seededRandom } from "../../base/random.ts";
import { type Running, SourceBed } from "../support/source-bed.ts";
import { type ProgramWrite, runtimeLog } from "./container/runtime-log.ts";

const TRACE = ["Error: no", "    at a (a.js:1:2)", "    at b (b.js:3:4)"];
const SEEDS = Array.from({ length: 25 }, (_, i) => i + 1);

/** Of one stream what the program writes at a time; the rest comes with what the other stream has between. */
function* burst(number: number): Generator<readonly [stream: ProgramWrite["stream"], text: string]> {
  for (const [i, line] of TRACE.entries()) {
    yield ["stderr", `${line}${i === 0 ? ` ${number}` : ""}\n`];
    yield ["stdout", `line ${number}.${i} ${"x".repeat(number % 7 === 0 ? 300 : 3)}\n`];
  }
}

suite("TailSource, for the logs of containers", () => {
  for (const seed of SEEDS) {
    test(`ships each record whole and as it was, whatever is acknowledged when the agent dies (seed ${seed})`, async () => {
      await using bed = await SourceBed.open({ autoAck: false });
      const random = seededRandom(seed);
      const below = (limit: number) => Math.floor(random.next() * limit);
      const file = bed.path("a.log");
      const entry = { path: file, container: "auto", multiline: { preset: "node" } } as Parameters<
        SourceBed["start"]
      >[0];
      writeFileSync(file, "");
      let running: Running = bed.start(entry);
      const seen = new Map<number, string>();
      const look = () => {
        for (const { offset, value } of bed.sink.arrived.splice(0)) {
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
          atMs: bed.clock.wallMs(),
        }));
        expected.push(...texts.filter(([stream]) => stream === "stdout").map(([, text]) => text.trimEnd()));
        expected.push(TRACE.join("\n").replace("no", `no ${number}`));
        const log = runtimeLog(writes, {
          runtime: seed % 2 === 0 ? "docker" : "containerd",
          bufferBytes: 100,
        });
        const cut = below(log.length);
        appendFileSync(file, log.subarray(0, cut));
        await bed.step(running, 250);
        appendFileSync(file, log.subarray(cut));
        await bed.step(running, 250);
        for (let i = 0; i < below(4); i++) bed.sink.ack(below(bed.sink.unackedDeliveries), below(3));
        look();
        if (below(3) > 0) continue;
        await bed.stop(running);
        await bed.checkpoints.close();
        await bed.openCheckpoints();
        bed.sink.forget();
        running = bed.start(entry);
      }
      await bed.run(running, 4000);
      bed.sink.ackAll();
      look();
      assert.deepEqual([...seen.values()].toSorted(), expected.toSorted());
      assert.equal([...running.source.files][0]?.cursor.ledger.ackedTo, [...running.source.files][0]?.size);
      await bed.stop(running);
    });
  }

  test("ships the last words of a program that ended without a newline, and says what is not of a runtime once a file", async () => {
    await using bed = await SourceBed.open();
    const file = bed.path("a.log");
    const atMs = bed.clock.wallMs();
    const words = { stream: "stderr", text: Buffer.from("panic: no"), atMs } as const;
    writeFileSync(
      file,
      `not of a runtime\n${runtimeLog([words], { runtime: "containerd", bufferBytes: 100 })}`,
    );
    const running = bed.start({ path: file, container: "auto" } as Parameters<SourceBed["start"]>[0]);
    await bed.step(running);
    assert.deepEqual(bed.sink.lines(), ["not of a runtime"]);
    await bed.run(running, 6000);
    assert.deepEqual(bed.sink.lines(), ["not of a runtime", "panic: no"]);
    assert.deepEqual(bed.sink.arrived.at(-1)?.part, { record: 0, part: 1, isLast: false, of: "line" });
    appendFileSync(file, "nor this\n");
    await bed.run(running, 1000);
    assert.equal(bed.sink.lines().at(-1), "nor this");
    const warnings = bed.logged.filter(({ msg }) => msg.includes("not in the format of a container's log"));
    assert.equal(warnings.length, 1);
    await bed.stop(running);
  });

  test("waits for the rest of a line by the time at which it read, though the machine stood still after it", async () => {
    await using bed = await SourceBed.open();
    const file = bed.path("a.log");
    let nowMs = bed.clock.wallMs();
    const row = (tag: string, text: string) => `${new Date(nowMs).toISOString()} stdout ${tag} ${text}\n`;
    let standsStill = false;
    bed.clock.wallMs = () => {
      if (standsStill) {
        standsStill = false;
        appendFileSync(file, row("F", "line"));
        nowMs += 60_000;
      }
      return nowMs;
    };
    writeFileSync(file, row("F", "before"));
    const running = bed.start({ path: file, container: "cri" } as Parameters<SourceBed["start"]>[0]);
    await bed.step(running);
    appendFileSync(file, row("P", "a long "));
    standsStill = true;
    await bed.step(running, 250);
    await bed.step(running, 250);
    assert.deepEqual(bed.sink.lines(), ["before", "a long line"]);
    await bed.stop(running);
  });

  test("ships a line that a rotation has cut in two as a part and the rest, in their order", async () => {
    await using bed = await SourceBed.open();
    const file = bed.path("0.log");
    const row = (tag: string, text: string) =>
      `${new Date(bed.clock.wallMs()).toISOString()} stdout ${tag} ${text}\n`;
    writeFileSync(file, `${row("F", "before")}${row("P", "a long ")}`);
    const running = bed.start({ path: file, container: "cri" } as Parameters<SourceBed["start"]>[0]);
    await bed.step(running);
    renameSync(file, `${file}.20300102-030405`);
    writeFileSync(file, `${row("F", "line")}${row("F", "behind")}`);
    await bed.run(running, 10_000);
    assert.deepEqual(bed.sink.lines(), ["before", "a long ", "line", "behind"]);
    assert.deepEqual(
      bed.sink.arrived.map(({ part }) => part?.part),
      [undefined, 1, undefined, undefined],
    );
    await bed.stop(running);
  });
});
