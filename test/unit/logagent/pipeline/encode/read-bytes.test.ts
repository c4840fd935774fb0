import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { test } from "node:test";
import {
  FAST_READ_MS,
  FAST_READS_MIN,
  LargeReads,
} from "../../../../../logagent/pipeline/encode/read-bytes.ts";

const text = readFileSync(import.meta.filename);

for (const outcome of ["slow", "short", "failed"]) {
  test(`LargeReads leaves the thread pool after fast reads, and returns to it after a ${outcome} one`, async () => {
    await using file = await open(import.meta.filename);
    let [nowMs, stepMs] = [0, FAST_READ_MS];
    const reads = new LargeReads({ monotonicMs: () => (nowMs += stepMs) });
    const bytes = Buffer.alloc(20);
    for (let at = 0; at < FAST_READS_MIN + 2; at += 1) {
      assert.equal(reads.usesPool, at < FAST_READS_MIN);
      assert.equal(await reads.read(file.fd, bytes, at), 20);
      assert.deepEqual(bytes, text.subarray(at, at + 20));
    }
    let hadTurn = false;
    setImmediate(() => {
      hadTurn = true;
    });
    if (outcome === "slow") stepMs += 1;
    if (outcome === "failed") await assert.rejects(reads.read(-1, bytes, 0));
    else await reads.read(file.fd, bytes, outcome === "short" ? text.length - 1 : 0);
    assert.deepEqual({ usesPool: reads.usesPool, hadTurn }, { usesPool: true, hadTurn: true });
  });
}
