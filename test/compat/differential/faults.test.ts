import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { PutRequest, type RangeResponse, type WatchResponse } from "../../../store/proto/gen/rpc.ts";
import { temporaryFolder } from "../../support/process.ts";
import { failureText, shrinkToFile } from "./campaign.ts";
import type { Fault } from "./connection.ts";
import { generate } from "./generate.ts";
import type { Method } from "./methods.ts";
import type { Operation } from "./operations.ts";
import { runRound } from "./round.ts";

const call = (method: Method, request: object): Operation => ({ kind: "call", as: "root", method, request });

test("runRound() detects by HashKV a wrong value that no response shows", async () => {
  const fault: Fault = {
    request: (method, bytes) =>
      method === "Put"
        ? PutRequest.encode({ ...PutRequest.decode(bytes), value: Buffer.from("2") }).finish()
        : bytes,
  };
  const operations = [call("Put", { key: "b:a", value: "b:1" }), call("DeleteRange", { key: "b:a" })];
  const { failure } = await runRound(operations, fault);
  assert.equal(failure?.signature, "HashKV.messages.hash");
});

test("runRound() detects a watch that drops the last event of a revision", async () => {
  const fault: Fault = {
    response: (method, message) => {
      if (method === "Watch" && (message as WatchResponse).events.length > 1)
        (message as WatchResponse).events.pop();
    },
  };
  const { failure } = await runRound(await generate({ seed: 1, round: 0, count: 2_000 }), fault);
  assert.equal(failure?.signature, "Watch.events.length");
});

test("a wrong field is reported with its seed, and the case is shrunk into a file", async () => {
  const fault: Fault = {
    response: (method, message) => {
      if (method === "Range") for (const kv of (message as RangeResponse).kvs) kv.version += 1;
    },
  };
  const operations = [
    ...Array<Operation>(3).fill(call("Status", {})),
    call("Put", { key: "b:a" }),
    call("Range", { key: "b:a" }),
  ];
  const { failure } = await runRound(operations, fault);
  assert.ok(failure !== undefined);
  const failed = { seed: 7, round: 3, failure, operations };
  assert.match(failureText(failed), /^Seed 7, round 3, operation 4: .*\nRange.messages.kvs.version differs/);
  const { file } = await shrinkToFile(failed, { triesMax: 3, folder: temporaryFolder("case"), fault });
  const shrunk = JSON.parse(readFileSync(file, "utf8"));
  assert.deepEqual(shrunk, operations.slice(3));
});
