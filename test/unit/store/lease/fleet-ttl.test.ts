import assert from "node:assert/strict";
import { test } from "node:test";
import { fleetTtlSeconds } from "../../../../store/lease/fleet-ttl.ts";

test("fleetTtlSeconds() leaves a small fleet its 30 s, and gives a large one 90 s at most", () => {
  assert.deepEqual(
    [0, 900, 1_800, 2_700, 100_000].map((leases) => fleetTtlSeconds({ ttlSeconds: 30, leases })),
    [30, 30, 60, 90, 90],
  );
});

test("fleetTtlSeconds() never shortens a lease", () => {
  assert.equal(fleetTtlSeconds({ ttlSeconds: 600, leases: 100_000 }), 600);
});
