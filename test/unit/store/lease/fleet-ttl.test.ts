import assert from "node:assert/strict";
import { test } from "node:test";
import { fleetTtlSeconds } from "../../../../store/lease/fleet-ttl.ts";

test("fleetTtlSeconds() keeps 30 s for a small fleet, and grows to at most 90 s for a large one", () => {
  assert.deepEqual(
    [0, 900, 1_800, 2_700, 100_000].map((leases) => fleetTtlSeconds({ ttlSeconds: 30, leases })),
    [30, 30, 60, 90, 90],
  );
});

test("fleetTtlSeconds() never shortens a lease", () => {
  assert.equal(fleetTtlSeconds({ ttlSeconds: 600, leases: 100_000 }), 600);
});
