import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { RunningProcess } from "../../support/process.ts";
import { BothStores, normalized } from "./both-stores.ts";

/** Long-running `etcdctl watch` on etcd and logstore. The other commands are in test/compat/ctl/parity/. */
let both: BothStores;
before(async () => {
  both = await BothStores.start();
});
after(() => both[Symbol.asyncDispose]());

const WATCHES: readonly (readonly string[])[] = [
  ["watch", "w", "--prefix", "--rev=$FROM"],
  ["watch", "w", "--prefix", "--rev=$FROM", "--prev-kv", "-w", "json"],
  ["watch", "w", "x", "--rev=$FROM", "-w", "fields"],
  ["watch", "--prefix", "", "--rev=$FROM", "--progress-notify"],
];

test("etcdctl watch prints the same for past and new events", async () => {
  const from = await nextRevision();
  const running = await Promise.all(
    WATCHES.map((args) => both.follow(args.map((arg) => arg.replace("$FROM", String(from))))),
  );
  try {
    for (const args of [
      ["put", "w1", "1"],
      ["put", "w1", "2"],
      ["put", "w2", "1"],
      ["del", "w1"],
      ["del", "w", "--prefix"],
      ["put", "w-end", "sentinel"],
    ]) {
      await both.compare({ args });
    }
    for (const [expected, actual] of running) {
      assert.ok(expected && actual);
      // "sentinel" as text, or as base64 in JSON.
      await Promise.all([expected, actual].map((process) => process.waitForLine(/sentinel|c2VudGluZWw=/)));
      assert.equal(sameOutput(actual), sameOutput(expected));
      assert.ok(actual.output().split("\n").length > 6, actual.output());
    }
  } finally {
    await Promise.all(running.flat().map((process) => process.kill()));
  }
});

function sameOutput(process: RunningProcess): string {
  return normalized(process.output(), { endpoint: "none", leases: [] });
}

async function nextRevision(): Promise<number> {
  const { etcdctl } = await import("../../support/etcd/etcd.ts");
  const { stdout } = await etcdctl(["get", "a", "-w", "json"], { endpoint: both.endpoints[1] });
  return JSON.parse(stdout).header.revision + 1;
}
