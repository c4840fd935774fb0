import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { test } from "node:test";
import { CodedError, errorCode } from "../../base/errors.ts";
import { KafkaConnection } from "../../logagent/outputs/kafka/connection/connection.ts";
import type { Api } from "../../logagent/outputs/kafka/protocol/api.ts";
import { ProducerLost, SKIPPED } from "../../logagent/outputs/transaction-log.ts";
import { soon, TransactionBed } from "./transaction-bed.ts";

const { request } = KafkaConnection.prototype;

/** What a transaction log does on every broker. `start` gives the brokers, and may limit the versions for one test. */
export function transactionContract(
  start: (t: TestContext) => Promise<readonly string[]>,
  { isVersion2 }: { readonly isVersion2: boolean },
): void {
  test("commits lines with their positions, and hides what is aborted or deleted", async (t) => {
    await using bed = await TransactionBed.start(await start(t));
    const requests = t.mock.method(KafkaConnection.prototype, "request");
    const producer = await bed.fence();
    assert.deepEqual(await bed.positions(), {});
    const many = Array.from({ length: 12 }, (_, index) => `line ${index}`);
    await bed.commit(producer, many);
    await bed.commit(producer, ["gone"], "a/gone");
    await bed.write(producer, ["aborted"]);
    await producer.abort(soon());
    await producer.commit(soon());
    await producer.put([{ key: Buffer.from("a/gone"), value: undefined }]);
    await bed.commit(producer, ["last"], "b/of another agent");
    assert.deepEqual(await bed.positions(), { "a/file": "line 11" });
    await bed.assertLines([...many, "gone", "last"]);
    const names = requests.mock.calls.map((call) => call.arguments[0]?.name);
    assert.equal(names.includes("AddPartitionsToTxn"), !isVersion2);
  });

  test("goes on after a refused batch, and skips those behind it", async (t) => {
    await using bed = await TransactionBed.start(await start(t));
    const producer = await bed.fence();
    const errors = await bed.write(producer, ["one", "x".repeat(20_000), "three"]);
    assert.deepEqual(errors.map(errorCode), ["MESSAGE_TOO_LARGE", SKIPPED]);
    await producer.abort(soon());
    await bed.commit(producer, ["one", "three"]);
    await bed.assertLines(["one", "three"]);
  });

  test("lets a successor abort the open transaction, and the former self commit nothing", async (t) => {
    await using bed = await TransactionBed.start(await start(t));
    const former = await bed.fence();
    await bed.commit(former, ["one"]);
    await bed.write(former, ["open"]);
    const log = bed.newLog();
    const successor = await bed.fence(log);
    assert.deepEqual(await bed.positions(log), { "a/file": "one" });
    await bed.commit(successor, ["two"]);
    await assert.rejects(former.commit(soon()), /another agent has taken the transactional id/);
    assert.ok((await bed.write(former, ["zombie"])).every((error) => error instanceof ProducerLost));
    assert.deepEqual(await bed.positions(), { "a/file": "two" });
    await bed.commit(successor, ["three"]);
    await bed.assertLines(["one", "two", "three"]);
  });

  test("aborts the open transaction of a producer that retires, so no reader waits for it", async (t) => {
    await using bed = await TransactionBed.start(await start(t));
    assert.deepEqual(await bed.write(await bed.fence(), ["open"]), []);
    await bed.log.retire(soon());
    await bed.commit(await bed.fence(bed.newLog({ id: `${bed.options.id}-other` })), ["behind it"]);
    await bed.assertLines(["behind it"]);
  });

  test("keeps a late batch of an aborted transaction out of the next one", async (t) => {
    await using bed = await TransactionBed.start(await start(t));
    const producer = await bed.fence();
    const delayed = delay(t, (api, body) => api.name === "Produce" && body.batches?.[0]?.topic === bed.topic);
    const sending = producer.send({ topic: bed.topic, partition: 0 }, await bed.batchOf("late"));
    await Promise.all([assert.rejects(sending), delayed.first.then(() => producer.abort(soon()))]);
    delayed.end();
    await producer.put([{ key: Buffer.from("a/next"), value: Buffer.from("open") }]);
    await delayed.arrive();
    await bed.commit(producer, ["next"]);
    await bed.assertLines(["next"]);
  });

  test("asks a commit again, and its late repeat does not end the next transaction", async (t) => {
    await using bed = await TransactionBed.start(await start(t));
    let producer = await bed.fence();
    let commits = 0;
    const delayed = delay(t, (_api, body) => body.isCommit === true && commits++ === 0);
    await bed.commit(producer, ["one"]);
    if (!isVersion2) {
      await assert.rejects(producer.abort(soon()), ProducerLost);
      producer = await bed.fence();
    }
    assert.deepEqual(await bed.write(producer, ["half"]), []);
    await delayed.arrive();
    await producer.abort(soon());
    await bed.commit(producer, ["two"]);
    await bed.assertLines(["one", "two"]);
  });

  test("repeats requests whose answers are lost, and writes each line once", async (t) => {
    await using bed = await TransactionBed.start(await start(t));
    const producer = await bed.fence();
    let calls = 0;
    intercept(t, async (_api, body, send) => {
      const answer = await send();
      if (body.batches?.[0]?.topic === bed.topic && [1, 4].includes(++calls)) throw reset();
      return answer;
    });
    const lines = ["one", "two", "three", "four"];
    await bed.commit(producer, lines);
    await bed.assertLines(lines);
  });
}

interface Body {
  readonly batches?: readonly { readonly topic: string }[];
  readonly isCommit?: boolean;
}

/** Stands between the agent and each connection for the time of a test. */
export function intercept(
  t: TestContext,
  handle: (api: Api<unknown, unknown>, body: Body, send: () => Promise<unknown>) => Promise<unknown>,
): void {
  t.mock.method(
    KafkaConnection.prototype,
    "request",
    function (this: KafkaConnection, api: Api<unknown, unknown>, body: Body | undefined) {
      newest = this;
      return handle(api, body ?? {}, () => request.call(this, api, body));
    },
  );
}
let newest: KafkaConnection | undefined;

/** The chosen requests fail as if their connection broke. `arrive` brings the first of them to the broker after all. */
function delay(t: TestContext, isChosen: (api: Api<unknown, unknown>, body: Body) => boolean) {
  const first = Promise.withResolvers<readonly [Api<unknown, unknown>, Body]>();
  let isOver = false;
  intercept(t, (api, body, send) => {
    if (isOver || !isChosen(api, body)) return send();
    first.resolve([api, body]);
    return Promise.reject(reset());
  });
  return {
    first: first.promise,
    end: () => {
      isOver = true;
    },
    arrive: async () => request.call(newest, ...(await first.promise)),
  };
}

function reset(): CodedError {
  return new CodedError("EHOSTUNREACH", "the connection broke");
}
