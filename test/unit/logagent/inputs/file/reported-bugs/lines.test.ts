import assert from "node:assert/strict";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { losses, openCase, SETTLED_MS } from "./tail-case.ts";

suite("a line", () => {
  test("longer than any buffer arrives completely in parts, along with its neighbours", async () => {
    await using fixture = await openCase();
    const long = "x".repeat(3_000_000);
    writeFileSync(fixture.path("app.log"), `before\n${long}\nafter\n`);
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    const lines = fixture.sink.lines();
    assert.equal(lines[0], "before");
    assert.equal(lines.at(-1), "after");
    assert.equal(lines.slice(1, -1).join(""), long);
    await fixture.stop(running);
  });

  test("longer than any buffer arrives from the end of a rotated file", async () => {
    await using fixture = await openCase();
    const long = "x".repeat(3_000_000);
    writeFileSync(fixture.path("app.log"), "before\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("app.log"), long);
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    writeFileSync(fixture.path("app.log"), "after\n");
    await fixture.run(running, 2 * SETTLED_MS);
    assert.equal(fixture.sink.lines().join("\n").replaceAll("x\nx", "xx"), `before\n${long}\nafter`);
    await fixture.stop(running);
  });

  test("that is written byte by byte, with pauses, arrives once and complete", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "");
    const running = fixture.start({ path: fixture.path("app.log") });
    for (const byte of "slow\r\nsecond\r\n") {
      appendFileSync(fixture.path("app.log"), byte);
      await fixture.run(running, 3000);
    }
    assert.deepEqual(fixture.sink.lines(), ["slow", "second"]);
    await fixture.stop(running);
  });

  test("that is empty arrives as an empty line", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "\n\r\na\n\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    assert.deepEqual(fixture.sink.lines(), ["", "", "a", ""]);
    await fixture.stop(running);
  });

  test("of binary data arrives unchanged", async () => {
    await using fixture = await openCase();
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i).filter((i) => i !== 10 && i !== 13));
    writeFileSync(fixture.path("app.log"), Buffer.concat([bytes, Buffer.from("\n")]));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    assert.deepEqual(fixture.sink.arrived[0]?.value, bytes);
    await fixture.stop(running);
  });

  test("in Shift JIS, whose second bytes may look like ASCII, arrives in UTF-8", async () => {
    await using fixture = await openCase();
    // "表示" is 95 5c 8e a6: its second byte is a backslash in ASCII.
    writeFileSync(fixture.path("app.log"), Buffer.from([0x95, 0x5c, 0x8e]));
    const running = fixture.start({ path: fixture.path("app.log"), encoding: "shift_jis" });
    await fixture.step(running);
    appendFileSync(fixture.path("app.log"), Buffer.from([0xa6, 0x0a]));
    await fixture.run(running, 1000);
    assert.deepEqual(
      fixture.sink.arrived.map(({ value }) => value.toString()),
      ["表示"],
    );
    await fixture.stop(running);
  });

  test("of a stack trace stays with its record, even if the file is rotated in the middle", async () => {
    await using fixture = await openCase();
    const trace = "java.lang.IllegalStateException: no\n\tat a.B.c(B.java:1)\n\tat a.B.d(B.java:2)";
    writeFileSync(fixture.path("app.log"), `one\n${trace.slice(0, 40)}`);
    const running = fixture.start({
      path: fixture.path("app.log"),
      multiline: { preset: "java", maxLines: 500, maxBytes: 524_288, timeoutMs: 60_000 },
    });
    await fixture.step(running);
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    appendFileSync(fixture.path("app.log.1"), `${trace.slice(40)}\n`);
    writeFileSync(fixture.path("app.log"), "two\nthree\n");
    await fixture.run(running, 2 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines().slice(0, 2), [`one\n${trace}`, "two"]);
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });
});
