import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  NESTED_OBJECTS_MAX,
  splitObjects,
} from "../../../../../../store/server/transport/json/split-objects.ts";

async function split(pieces: Iterable<Uint8Array>, bytesMax = 1_000_000): Promise<string[]> {
  const objects = [];
  for await (const object of splitObjects(pieces, bytesMax)) objects.push(object);
  return objects.map(String);
}

function* inPieces(text: string, size: number): Generator<Buffer> {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

test("splitObjects() finds the objects however the body is chunked", async () => {
  const text = fc.string({ unit: fc.constantFrom("{", "}", '"', "\\", "ä", "\n") });
  const object = fc
    .dictionary(text, fc.oneof(text, fc.dictionary(text, text, { maxKeys: 2 })))
    .map((value) => JSON.stringify(value));
  const blanks = fc.constantFrom("", "\n", " \t\r\n");
  await fc.assert(
    fc.property(
      fc.array(object, { maxLength: 3 }),
      blanks,
      fc.integer({ min: 1, max: 40 }),
      async (objects, blank, size) =>
        assert.deepEqual(await split(inPieces(blank + objects.join(blank) + blank, size)), objects),
    ),
  );
});

test("splitObjects() limits each object, and not the body", async () => {
  assert.equal((await split(inPieces('{"a":1} '.repeat(50), 3), 7)).length, 50);
  function* endless(): Generator<Buffer> {
    for (;;) yield Buffer.from('{"a":');
  }
  await assert.rejects(split(endless(), 100), /limited to 100 bytes/);
});

test("splitObjects() limits the objects in each request", async () => {
  const request = (objects: number) => Buffer.from(`{"compare":[${Array(objects - 1).fill("{}")}]}`);
  assert.equal((await split([request(NESTED_OBJECTS_MAX), request(2)])).length, 2);
  await assert.rejects(split([request(NESTED_OBJECTS_MAX + 1)]), /limited to 100000 objects/);
});

test("splitObjects() rejects non-objects and a truncated object", async () => {
  await assert.rejects(split(inPieces("{},{}", 9)), /must be a JSON object, starting with "\{"/);
  await assert.rejects(split(inPieces('{}{"a":"}', 9)), /unexpected EOF/);
});
