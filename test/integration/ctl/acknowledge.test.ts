import assert from "node:assert/strict";
import { utimesSync } from "node:fs";
import { test } from "node:test";
import { AGENT_IP } from "../../support/harness.ts";
import { eventually } from "../../support/process.ts";
import { HOST, PATIENT, SLOW, startHost } from "./ledger-fixture.ts";

test("an acknowledged loss passes and stays on record, and a later one alarms again", async () => {
  await using host = await startHost();
  const { exits, json, entry } = host;
  const hasDataLost = (count: number) =>
    eventually(
      async () => assert.equal(await json(0, "agents", "--problem=data-lost", "--count"), count),
      PATIENT,
    );
  await host.put(entry("a", SLOW), entry("b", SLOW), entry("c", SLOW));
  assert.partialDeepStrictEqual(await host.lose("a"), {
    result: "lost",
    verdict: "lost",
    hosts: [{ gaps: [{ fate: "lost", files: [{ path: entry("a").path }] }] }],
  });
  await Promise.all([host.lose("b"), host.lose("c")]);
  await hasDataLost(1);
  await exits(5, "watermark", "--accept-possible");
  assert.match(await exits(0, "agents", AGENT_IP), /--acknowledge REASON/);
  await exits(2, "watermark", "--acknowledge=no selection");
  await exits(2, "watermark", HOST, "--acknowledge= ");
  await exits(3, "watermark", "--host=typo", "--acknowledge=x");

  // Two operators write the same key.
  await Promise.all(
    ["a", "b"].map((topic) => exits(0, "watermark", "--topic", topic, "--acknowledge=\x1b[2Jknown")),
  );
  for (const topic of ["a", "b"]) {
    const text = await exits(0, "watermark", "--topic", topic);
    assert.match(text, /acknowledged by \S+ at \S+: .*known/);
    assert.ok(!text.includes("\x1b"));
  }
  await exits(5, "watermark", "--topic=c");
  await exits(0, "watermark", "--since=1h", "--acknowledge=the rest");
  await hasDataLost(0);
  await host.agent.running().stop();
  await host.agent.restart();
  assert.partialDeepStrictEqual(await json(0, "watermark", "--wait=1m"), {
    result: "complete",
    verdict: "acknowledged",
  });

  assert.partialDeepStrictEqual(await host.lose("c"), {
    hosts: [{ gaps: [{ fate: "lost" }], acknowledged: [{ acknowledged: { reason: "the rest" } }] }],
  });
  await hasDataLost(1);
});

test("a possible loss keeps its released result, unless it is accepted", async () => {
  await using host = await startHost();
  const { json, entry } = host;
  await host.put(entry("a"));
  await host.write("a", "one\n");
  await eventually(
    async () => {
      // Only the mtime is new, as after a write of the same size. A `touch` of a watched log is no loss.
      utimesSync(entry("a").path, new Date(0), new Date());
      assert.partialDeepStrictEqual(await json(5, "watermark"), { result: "lost", verdict: "possibly-lost" });
    },
    { ...PATIENT, intervalMs: 3_000 },
  );
  assert.partialDeepStrictEqual(await json(0, "watermark", "--accept-possible", "--wait=1m"), {
    result: "complete",
    verdict: "possibly-lost",
  });
});
