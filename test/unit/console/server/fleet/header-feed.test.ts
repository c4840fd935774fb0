import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { pino } from "pino";
import { type FleetCache, UPDATE_INTERVAL_MS } from "../../../../../console/server/fleet/fleet-cache.ts";
import { headerFeed, WARN_AGAIN_MS } from "../../../../../console/server/fleet/header-feed.ts";
import type { RequestContext } from "../../../../../console/server/http/module.ts";
import { MEASURE_EVERY_MS } from "../../../../../console/server/http/store-quota.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";

/** Two pages of one user, with a fleet of one host. */
function twoPages(failure?: Error) {
  const [clock, closing] = [new SettlingClock(), new AbortController()];
  const world = { percentInUse: 0, renewals: 0, logged: [] as string[] };
  const context = {
    ...{ clock, signal: closing.signal, endpoints: ["member"], storeOutage: () => undefined },
    log: pino({}, { write: (line) => world.logged.push(line) }),
    client: { status: async () => ({ dbSizeInUse: world.percentInUse, dbSizeQuota: 100 }) },
    fleet: async () => (failure ? Promise.reject(failure) : { current: { prefix: "/p", keys: new Map() } }),
  } as unknown as RequestContext;
  const cache = {
    snapshot: () => ({ rows: new Map([["a", {}]]), counts: { down: 0, failing: 0 } }),
    statsRequester: { maintain: async () => world.renewals++ },
  } as unknown as FleetCache;
  const pages = [1, 2].map(() => Readable.from(headerFeed(context, cache)).toArray());
  const close = async () => {
    closing.abort(new Error("the pages have gone"));
    await Promise.all(pages);
  };
  return { clock, world, [Symbol.asyncDispose]: close };
}

test("headerFeed() requests no fresh stats while half of the store's quota is in use", async () => {
  await using pages = twoPages();
  const { clock, world } = pages;
  const requestsAt = async (percentInUse: number) => {
    world.percentInUse = percentInUse;
    await clock.advance(MEASURE_EVERY_MS + 2 * UPDATE_INTERVAL_MS);
    world.renewals = 0;
    await clock.advance(4 * UPDATE_INTERVAL_MS);
    return world.renewals > 0;
  };
  assert.deepEqual([await requestsAt(49), await requestsAt(50), await requestsAt(10)], [true, false, true]);
});

test("headerFeed() rate-limits the log of a persistent error across all pages of a user", async () => {
  await using pages = twoPages(new Error("unforeseen"));
  const { clock, world } = pages;
  await clock.advance(WARN_AGAIN_MS / 2);
  assert.equal(world.logged.length, 1);
  await clock.advance(WARN_AGAIN_MS);
  assert.equal(world.logged.length, 2);
});
