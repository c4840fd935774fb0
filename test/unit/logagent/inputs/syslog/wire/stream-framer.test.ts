import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { StreamFramer } from "../../../../../../logagent/inputs/syslog/wire/stream-framer.ts";

const WRONG_COUNT = "wrong count";

/** Frames the chunks. A continuation is prefixed with `+`. */
function framed(chunks: readonly string[], bytesMax?: number): string[] {
  const messages: string[] = [];
  const framer = new StreamFramer(
    {
      onMessage: (bytes, isContinuation) =>
        messages.push((isContinuation ? "+" : "") + bytes.toString("latin1")),
      onWrongCount: () => messages.push(WRONG_COUNT),
    },
    bytesMax,
  );
  for (const chunk of chunks) framer.push(Buffer.from(chunk, "latin1"));
  framer.flush();
  return messages;
}

const CASES: readonly (readonly [string, string, readonly string[], number?])[] = [
  ["ends messages at LF and CRLF", "<1>a\n<2>b\r\nc\n", ["<1>a", "<2>b", "c"]],
  ["ends messages at NUL", "<1>a\0<2>b\0", ["<1>a", "<2>b"]],
  ["treats LF followed by NUL as one terminator", "<1>a\n\0<2>b\n\0", ["<1>a", "<2>b"]],
  [
    "keeps the lines of a message that ends with NUL",
    "<1>a\0<2>b\n c\n\0<3>d\0",
    ["<1>a", "<2>b\n c", "<3>d"],
  ],
  ["keeps a NUL inside a line", "<1>a\n<2>b\0c\n<3>d\n", ["<1>a", "<2>b\0c", "<3>d"]],
  ["keeps the lines of a counted message", "6 <1>a\nb4 <2>c", ["<1>a\nb", "<2>c"]],
  [
    "strips a trailer from a counted message, and skips one after it",
    "5 <1>a\n4 <2>b\n4 <3>c",
    ["<1>a", "<2>b", "<3>c"],
  ],
  ["counts a message without a PRI after one with", "4 <1>a3 b\nc", ["<1>a", "b\nc"]],
  [
    "does not mistake a date or number for a count",
    "2026-01-01 a\n404 not found\n54 <1 minute\n<1>b\n",
    ["2026-01-01 a", "404 not found", "54 <1 minute", "<1>b"],
  ],
  ["ignores counts from a newline-framing sender", "<1>a\n99 <2>b\n<3>c\n", ["<1>a", "99 <2>b", "<3>c"]],
  ["finds counts after a greeting", "hello\n4 <1>a4 <2>b", ["hello", "<1>a", "<2>b"]],
  ["follows a sender that stops counting", "4 <1>a<2>b\n<3>c\n", ["<1>a", "<2>b", "<3>c"]],
  ["passes on a last message without its end", "<1>a\n<2>b", ["<1>a", "<2>b"]],
  ["passes on a last number", "<1>a\n12", ["<1>a", "12"]],
  ["passes on a counted message that breaks off", "100 <1>a", ["<1>a"]],
  ["ignores empty lines", "\n\r\n\0", []],
  ["keeps bytes that are no UTF-8", "<1>\xe4\xff\n", ["<1>\xe4\xff"]],
  [
    "splits a long line, and loses nothing",
    "<1>abcde12 fghijkl\n<2>b\n",
    ["<1>abcde", "+12 fghij", "+kl", "<2>b"],
    8,
  ],
  ["does not split a line of exactly the limit", "<1>abcde\n<2>b\n", ["<1>abcde", "<2>b"], 8],
  [
    "splits a long counted message, and finds the next",
    "18 <1>abcde\n4 <5>fghi4 <2>b",
    ["<1>abcde", "+\n4 <5>fg", "+hi", "<2>b"],
    8,
  ],
];

for (const [name, stream, expected, bytesMax] of CASES) {
  test(`StreamFramer ${name}, wherever the reads are split`, () => {
    assert.deepEqual(framed([...stream], bytesMax), expected, "byte by byte");
    for (let at = 1; at <= stream.length; at++)
      assert.deepEqual(framed([stream.slice(0, at), stream.slice(at)], bytesMax), expected, `split at ${at}`);
  });
}

test("StreamFramer keeps a stack trace whole if it is the first message of a NUL-terminating sender", () => {
  assert.deepEqual(framed(["<11>failed\nTraceback\n  line 1\0", "<11>b\0"]), [
    "<11>failed\nTraceback\n  line 1",
    "<11>b",
  ]);
});

test("StreamFramer.flush() frees the memory, and framing stays in sync", () => {
  const messages: string[] = [];
  const framer = new StreamFramer({
    onMessage: (bytes, isContinuation) => messages.push(`${isContinuation} ${bytes}`),
    onWrongCount: assert.fail,
  });
  for (const chunk of ["8 <1>a", "bcde4 <2>b<3>c", "d\n<4>e", "<5>f"]) {
    framer.push(Buffer.from(chunk));
    framer.flush();
    assert.equal(framer.memoryBytes, 0);
  }
  assert.deepEqual(messages, [
    "false <1>a",
    "true bcde",
    "false <2>b",
    "false <3>c",
    "true d",
    "false <4>e",
    "false <5>f",
  ]);
});

const counted = (message: string, error = 0) => `${message.length + error} ${message}`;
const LATER = ["<14>later 1.", "<14>on port 22", "<14>two\nlines", "<14>later 4."];

/** Ways to read the stream: frame by frame, byte by byte, and split in two at every byte. */
function readsOf(frames: readonly string[]): string[][] {
  const stream = frames.join("");
  return [
    [...frames],
    [...stream],
    ...[...stream].map((_, at) => [stream.slice(0, at + 1), stream.slice(at + 1)]),
  ];
}

/** Joins each continuation to its message. */
function joined(messages: readonly string[]): string[] {
  return messages
    .filter((message) => message !== WRONG_COUNT)
    .join("|")
    .replaceAll("|+", "")
    .split("|");
}

for (const damaged of ["<14>cafe creme sold", "<14>sold 12 of them", "<14>it ends with 1024"]) {
  test(`StreamFramer recovers every message after a count that is too small for "${damaged}"`, () => {
    for (let missing = 1; missing < damaged.length - 4; missing++) {
      const frames = [counted("<14>first"), counted(damaged, -missing), ...LATER.map((one) => counted(one))];
      for (const reads of readsOf(frames)) {
        const messages = framed(reads);
        assert.deepEqual(messages.slice(-2), LATER.slice(-2), JSON.stringify(reads));
        if (reads.length === frames.length && !/^\d+ /.test(damaged.slice(-missing))) {
          assert.ok(messages.includes(WRONG_COUNT));
          assert.deepEqual(joined(messages), ["<14>first", damaged, ...LATER], JSON.stringify(reads));
        }
      }
    }
  });
}

test("StreamFramer separates the messages that an oversized count swallowed", () => {
  for (const extra of [5, 20, 1_234]) {
    const frames = [counted("<14>truncated", extra), ...LATER.map((one) => counted(one))];
    assert.deepEqual(framed(frames), [WRONG_COUNT, "<14>truncated", ...LATER], `${extra}`);
  }
});

test("StreamFramer separates the messages of a sender whose counts are always wrong", () => {
  const sent = Array.from({ length: 20 }, (_, index) => `<14>message ${index} ends here`);
  for (const error of [-7, -1, 1, 3]) {
    const messages = joined(framed(sent.map((one) => counted(one, error))));
    assert.deepEqual(messages.slice(-18), sent.slice(2), `${error}`);
  }
});

test("StreamFramer trusts counts again after a correct one, and does not wait for the next message", () => {
  const messages: string[] = [];
  const framer = new StreamFramer({
    onMessage: (bytes) => messages.push(`${bytes}`),
    onWrongCount: () => undefined,
  });
  const quoting = "<14>it has sent 9 <14>forged";
  for (const frame of [counted("<14>short", -2), counted("<14>a"), counted("<14>b"), counted(quoting)])
    framer.push(Buffer.from(frame));
  assert.deepEqual(messages.slice(-3), ["<14>a", "<14>b", quoting]);
});

test("StreamFramer loses no text and holds a bounded amount, whatever the counts, reads and flushes [slow]", async () => {
  const piece = fc.oneof(
    fc.constantFrom("<1>", "<14>", " ", "\n", "\0", "a", "bc", "<"),
    fc.nat(40).map(String),
    fc.nat(30).map((count) => `${count} <1>`),
  );
  const reads = fc.array(fc.tuple(fc.array(piece, { maxLength: 6 }), fc.nat(9)), { maxLength: 30 });
  const text = (bytes: string) => bytes.replace(/[\d \n\0]/g, "");
  await fc.assert(
    fc.property(reads, (chunks) => {
      let passed = "";
      const framer = new StreamFramer(
        { onMessage: (bytes) => (passed += bytes), onWrongCount: () => undefined },
        24,
      );
      for (const [pieces, flush] of chunks) {
        framer.push(Buffer.from(pieces.join("")));
        assert.ok(framer.memoryBytes <= 256, `${framer.memoryBytes}`);
        if (flush === 0) framer.flush();
      }
      framer.flush();
      assert.equal(text(passed), text(chunks.flatMap(([pieces]) => pieces).join("")));
    }),
    { numRuns: 3_000 },
  );
});

test("StreamFramer keeps a number in the text if it is not a plausible count", () => {
  const messages = framed([counted("<14>a"), "<14>got 3 <5> items\n", counted("<14>b"), counted("<14>c")]);
  assert.equal(joined(messages).join(""), "<14>a<14>got 3 <5> items<14>b<14>c");
});

test("StreamFramer reads each byte a bounded number of times, however often the counts are wrong", () => {
  for (const unit of ["4 <1>a<1>b4 <1>a", "1 a<1>b\n"]) {
    const stream = Buffer.from(`${counted("<1>a")}${unit.repeat(2_000)}y\0y`);
    let reads = 0;
    const watched = new Proxy(stream, {
      get(target, key) {
        reads += 1;
        const value = Reflect.get(target, key);
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
    new StreamFramer({ onMessage: () => undefined, onWrongCount: () => undefined }).push(watched);
    assert.ok(reads < 50 * stream.length, `${reads} reads of ${stream.length} bytes`);
  }
});

test("StreamFramer separates messages whose last digits run into the next count", () => {
  const sent = Array.from({ length: 20 }, (_, index) => `<14>message ${index} on port 22`);
  assert.deepEqual(joined(framed(sent.map((one) => counted(one, -2)))), sent);
});

test("StreamFramer separates messages whose counts are all far too large", () => {
  const sent = Array.from({ length: 20 }, (_, index) => `<14>message ${index} ends here`);
  const messages = framed(sent.map((one) => counted(one, 5_000)));
  assert.deepEqual(
    messages.filter((one) => one.startsWith("<")).map((one) => one.replace(/\d+$/, "")),
    sent,
  );
});
