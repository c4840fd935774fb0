import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readKeyFile } from "../../../../logagent/runtime/hash-key.ts";
import { temporaryFolder } from "../../../support/process.ts";

const KEY = "0123456789abcdef";

function keyIn(content: string | Buffer): Buffer {
  const path = join(temporaryFolder("key"), "key");
  writeFileSync(path, content);
  return Buffer.from(readKeyFile(path));
}

test("readKeyFile() ignores a byte order mark and trailing whitespace, and keeps every other byte", () => {
  for (const text of [KEY, `${KEY}\n`, `\ufeff${KEY} \t\r\n\n`]) assert.equal(keyIn(text).toString(), KEY);
  const binary = Buffer.from(" \xff\x00\n0123456789\x85\xa0", "latin1");
  assert.deepEqual(keyIn(binary), binary);
});

test("readKeyFile() refuses a short key without showing it, and anything but a file", () => {
  assert.throws(() => keyIn(`${KEY.slice(1)}\n`), {
    message: 'the key has 15 bytes, expected at least 16: create one with "openssl rand -hex 32"',
  });
  assert.throws(() => readKeyFile(temporaryFolder("key")), /not a regular file/);
});
