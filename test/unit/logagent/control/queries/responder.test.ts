import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pino } from "pino";
import { QueryResponder, WAITING_MAX } from "../../../../../logagent/control/queries/responder.ts";
import type { KeyValue, Transaction } from "../../../../../store/client/types.ts";
import { keyValue } from "../../../ctl/fleet-keys.ts";

const folder = "/logagent/a/questions/";
const question = (revision: number) => keyValue(folder + revision, String(revision), revision);
const read = (...kvs: KeyValue[]) => new Map(kvs.map((kv) => [kv.key.toString(), kv]));

/** A responder whose store rejects every response. */
function harness() {
  const asked: number[] = [];
  const sent: Transaction[] = [];
  const closing = new AbortController();
  const txn = (transaction: Transaction) => {
    sent.push(transaction);
    return Promise.reject(new Error("no space"));
  };
  const answerOf = async (value: Uint8Array) => `answer ${asked.push(Number(value.toString()))}`;
  const log = pino({ level: "silent" });
  return {
    asked,
    sent,
    closing,
    answerer: new QueryResponder({ store: { txn }, folder, handler: answerOf, signal: closing.signal, log }),
  };
}

suite("QueryResponder", () => {
  test("overwrites a query with its response, keeping the lease, and does not retry after a failure", async () => {
    const { answerer, sent } = harness();
    const keys = read(question(5), { ...question(6), version: 2 }, keyValue("/logagent/a/groups", "", 7));
    for (let round = 0; round < 2; round++) {
      answerer.update(keys);
      await answerer.settled();
    }
    const { key } = question(5);
    assert.deepEqual(sent, [
      {
        compare: [{ key, target: "mod", result: "=", operand: 5 }],
        success: [{ kind: "put", key, value: "answer 1", ignoreLease: true }],
      },
    ]);
  });

  test("handles one query at a time, and skips deleted ones", async () => {
    const { answerer, asked } = harness();
    answerer.update(read(question(1), question(2), question(3)));
    answerer.update(read(question(1), question(3)));
    assert.deepEqual(asked, [1]);
    await answerer.settled();
    assert.deepEqual(asked, [1, 3]);
  });

  test("keeps only the newest queries of a flood, and stops with its session", async () => {
    const { answerer, asked, closing } = harness();
    answerer.update(read(...Array.from({ length: 100 }, (_, index) => question(index + 1))));
    closing.abort();
    await answerer.settled();
    assert.deepEqual(asked, [101 - WAITING_MAX]);
  });
});
