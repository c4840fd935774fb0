import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../../support/process.ts";
import { partitionFor } from "../batching/partition-for.ts";
import { fileFor, SinkFixture, within } from "./sink-fixture.ts";

test("small batches for all partitions share one request", async () => {
  const requests: number[] = [];
  const observer = {
    onError: () => undefined,
    onRequest: ({ batches }: { readonly batches: number }) => void requests.push(batches),
  };
  await using fixture = await SinkFixture.start({ compression: "gzip" }, { nodes: 1, deps: { observer } });
  fixture.cluster.maxMessageBytes = 1_000_000;
  fixture.cluster.createTopic("wide", 4);
  const files = [0, 1, 2, 3].map((index) => fileFor((file) => partitionFor(file, undefined, 4) === index));
  const lines = Array.from({ length: 200 }, (_, line) => `${line}`.padEnd(150, "x"));
  // The first round also connects.
  for (let round = 0; round < 2; round += 1) {
    requests.length = 0;
    for (const file of files)
      await fixture.sink.deliver(file.next("wide", lines), { signal: within(20_000) });
    await until(() => fixture.sink.inFlightBytes === 0);
  }
  assert.deepEqual(requests, [4]);
});
