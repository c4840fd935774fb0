import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pino } from "pino";
import { CodedError } from "../../../../../base/errors.ts";
import {
  OVERLOAD_RETRY,
  QueryResponder,
  WAITING_MAX,
} from "../../../../../logagent/control/queries/responder.ts";
import type { KeyValue, Transaction } from "../../../../../store/client/types.ts";
import { keyValue } from "../../../ctl/fleet/status-fixture.ts";

const folder = "/logagent/a/questions/";
const query = (revision: number) => keyValue(folder + revision, String(revision), revision);
const read = (...kvs: KeyValue[]) => new Map(kvs.map((kv) => [kv.key.toString(), kv]));

/** A responder whose store rejects every response. */
function harness(error = new Error("no space")) {
  const handled: number[] = [];
  const sent: Transaction[] = [];
  const closing = new AbortController();
  const txn = (transaction: Transaction) => {
    sent.push(transaction);
    return Promise.reject(error);
  };
  const handler = async (value: Uint8Array) => `answer ${handled.push(Number(value.toString()))}`;
  const log = pino({ level: "silent" });
  const timing = { clock: { sleep: async () => undefined }, random: { next: () => 0.5 } };
  return {
    handled,
    sent,
    closing,
    responder: new QueryResponder({
      store: { txn },
      folder,
      handler,
      signal: closing.signal,
      ...timing,
      log,
    }),
  };
}

suite("QueryResponder", () => {
  test("overwrites a query with its response, keeping the lease, and does not retry after a failure", async () => {
    const { responder, sent } = harness();
    const keys = read(query(5), { ...query(6), version: 2 }, keyValue("/logagent/a/groups", "", 7));
    for (let round = 0; round < 2; round++) {
      responder.update(keys);
      await responder.settled();
    }
    const { key } = query(5);
    assert.deepEqual(sent, [
      {
        compare: [{ key, target: "mod", result: "=", operand: 5 }],
        success: [{ kind: "put", key, value: "answer 1", ignoreLease: true }],
      },
    ]);
  });

  test("retries a response a limited number of times while the store is overloaded", async () => {
    const { responder, sent, handled } = harness(new CodedError("TooManyRequests", "too many requests"));
    responder.update(read(query(5)));
    await responder.settled();
    assert.deepEqual([handled, sent.length], [[5], OVERLOAD_RETRY.attemptsMax]);
  });

  test("handles one query at a time, and skips deleted ones", async () => {
    const { responder, handled } = harness();
    responder.update(read(query(1), query(2), query(3)));
    responder.update(read(query(1), query(3)));
    assert.deepEqual(handled, [1]);
    await responder.settled();
    assert.deepEqual(handled, [1, 3]);
  });

  test("keeps only the newest queries of a flood, and stops with its session", async () => {
    const { responder, handled, closing } = harness();
    responder.update(read(...Array.from({ length: 100 }, (_, index) => query(index + 1))));
    closing.abort();
    await responder.settled();
    assert.deepEqual(handled, [101 - WAITING_MAX]);
  });
});
