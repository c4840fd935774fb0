import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FINAL_FLUSH, NO_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { LinePipeline } from "../../../../../logagent/pipeline/rules/line-pipeline.ts";
import { runtimeLog } from "../container/runtime-log.ts";
import { entryOf, ORIGIN, ship, values } from "./pipeline-fixture.ts";

const START_MS = Date.parse(ORIGIN.readAt);
const TIME = "2030-01-02T03:04:05.000123456Z";

function cri(...rows: readonly (readonly [stream: "stdout" | "stderr", text: string])[]): Buffer {
  const writes = rows.map(([stream, text]) => ({ stream, text: Buffer.from(text), atMs: START_MS }));
  return runtimeLog(writes, { runtime: "containerd", bufferBytes: 8 });
}

suite("LinePipeline with container logs", () => {
  test("applies patterns, redactions and keys to whole lines as the program wrote them", () => {
    const log = cri(
      ["stdout", '{"user":"u1","password=x1"}\n'],
      ["stderr", "debug: nothing of it\n"],
      ["stdout", '{"user":"u2"}\n'],
    );
    const entry = entryOf({
      container: "cri",
      exclude: ["^debug: nothing of it$"],
      redact: [{ pattern: "password=\\w+" }],
      key: "field:user",
    });
    const shipped = ship(entry, log, { flush: FINAL_FLUSH });
    assert.deepEqual(values(shipped), ['{"user":"u1","***"}', '{"user":"u2"}']);
    assert.deepEqual(
      shipped.records.map(({ key }) => key),
      [undefined, "u2"],
    );
    assert.equal(shipped.dropped, 1);
    assert.equal(shipped.to, log.length);
  });

  test("adds the runtime's time and the stream to a JSON record, unless a static field has that name", () => {
    const log = Buffer.concat([cri(["stderr", "a\n"]), Buffer.from("b\n")]);
    const lines = (fields: object) =>
      values(ship(entryOf({ container: "auto", format: "json", fields }), log, { flush: FINAL_FLUSH })).map(
        (text) => JSON.parse(text),
      );
    const { ip, host, path, readAt } = ORIGIN;
    const place = { ip, host, path, offset: 0, pos: "f1:0" };
    const foreign = {
      ...place,
      time: readAt,
      offset: log.length - 2,
      pos: `f1:${log.length - 2}`,
      line: "b",
    };
    assert.deepEqual(lines({ env: "x" }), [
      { time: TIME, ...place, stream: "stderr", line: "a", env: "x" },
      { ...foreign, env: "x" },
    ]);
    assert.deepEqual(lines({ stream: "mine" }), [
      { time: TIME, ...place, line: "a", stream: "mine" },
      { ...foreign, stream: "mine" },
    ]);
  });

  test("parses files in the runtimes' folders automatically, and other files only if configured", () => {
    const log = cri(["stdout", "a\n"]);
    const text = (path: string, pattern: string, fields: object = {}) => {
      const starts = new Uint32Array(2000);
      const { spans } = new LinePipeline(entryOf({ ...fields, path: pattern })).run({
        bytes: log,
        base: 0,
        from: 0,
        end: log.length,
        flush: NO_FLUSH,
        starts,
        ends: new Uint32Array(2000),
        origin: { ...ORIGIN, path, fields: {} },
      });
      return spans.bytes.toString("utf8", spans.starts[0], spans.ends[0]);
    };
    const raw = log.toString().trimEnd();
    for (const path of [
      "/var/log/containers/a.log",
      "/var/log/pods/a/0.log",
      "/var/lib/docker/containers/a/a-json.log",
    ]) {
      assert.equal(text(path, path), "a");
      assert.equal(text(path, "/var/{log,lib}/**"), "a");
      assert.equal(text(path, path, { container: "none" }), raw);
    }
    assert.equal(text("/var/log/app.log", "/var/log/**"), raw);
    assert.equal(text("/var/log/containers.log", "/var/log/containers.log"), raw);
    assert.equal(text("/srv/app.log", "/srv/app.log", { container: "auto" }), "a");
  });

  test("ends a run only between rows when its output is full, with interleaved traces of both streams", () => {
    const trace = (name: string) =>
      ["begins", "  at x", "  at y"].map((line) => `${line} ${name} ${"z".repeat(3000)}\n`);
    const rounds = Array.from({ length: 150 }, (_, i) => {
      const [out, error] = [trace(`o${i}`), trace(`e${i}`)];
      return out.flatMap((line, j) => [
        { stream: "stdout" as const, text: Buffer.from(line), atMs: START_MS },
        { stream: "stderr" as const, text: Buffer.from(error[j] as string), atMs: START_MS },
      ]);
    });
    const log = runtimeLog(rounds.flat(), { runtime: "docker", bufferBytes: 1000 });
    const entry = entryOf({ container: "docker", multiline: { continuation: "^\\s" }, format: "json" });
    const { records, to } = ship(entry, log, { flush: FINAL_FLUSH, room: 600, capacity: 1024 * 1024 });
    const lines = records.map(({ value }) => JSON.parse(value).line);
    assert.deepEqual(
      lines,
      Array.from({ length: 150 }, (_, i) => [`o${i}`, `e${i}`])
        .flat()
        .map((name) => trace(name).join("").trimEnd()),
    );
    assert.equal(to, log.length);
  });

  test("waits for the rest of a line or trace, however old the timestamps in the log are", () => {
    const log = cri(
      ["stdout", "a line of more than its buffer"],
      ["stderr", "java.lang.Error: x\n"],
      ["stderr", "\tat a.B.c(B.java:1)\n"],
    );
    const entry = entryOf({ container: "cri", multiline: { preset: "java" } });
    const reading = { flush: NO_FLUSH, capacity: 2 * 1024 * 1024, room: 2000 };
    assert.equal(ship(entry, log, reading).records.length, 0);
    assert.equal(ship(entry, log, { ...reading, flush: FINAL_FLUSH }).records.length, 2);
  });

  test("drops a byte order mark, and keeps and counts lines in another format", () => {
    const bytes = Buffer.from("\ufeffa\nb\n");
    const pipeline = new LinePipeline(entryOf({ container: "auto" }));
    const room = { starts: new Uint32Array(2000), ends: new Uint32Array(2000) };
    const output = pipeline.run({
      bytes,
      base: 0,
      from: 0,
      end: bytes.length,
      flush: NO_FLUSH,
      ...room,
      origin: { ...ORIGIN, fields: {} },
    });
    assert.equal(output.foreignLines, 2);
    assert.deepEqual(values(ship(entryOf({ container: "auto" }), bytes)), ["a", "b"]);
  });
});
