import assert from "node:assert/strict";
import { test } from "node:test";
import { hostKeys } from "../../../../../conf/fleet/keys.ts";
import { HostFollower } from "../../../../../logagent/control/config/host-follower.ts";
import { History } from "../../../../simulation/fleet/store/history.ts";
import { StoreLink } from "../../../../simulation/fleet/store/store-link.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";

test("HostFollower discards a deletion if the store that reported it has been replaced", async () => {
  const host = { ip: "a", keys: hostKeys("/logagent", "a"), groups: [], hasFleet: true };
  const deps = { clock: new SettlingClock(), random: { next: () => 0, uint64: () => 0n } };
  let history = new History();
  const store = new StoreLink({ name: "a", reach: () => history, delayMs: () => 0, ...deps });
  const deletions: number[] = [];
  const onRead = async ({ deleted }: { readonly deleted: ReadonlySet<string> }) =>
    void deletions.push(deleted.size);
  const stop = new AbortController();
  store.check();
  const running = new HostFollower({ store, host, onRead, onFailure: assert.ifError, ...deps }).run(
    stop.signal,
  );
  for (const isReplaced of [false, true]) {
    history.put(host.keys.list, "[]");
    await deps.clock.advance(0);
    history.delete(host.keys.list);
    if (isReplaced) history = new History();
    await deps.clock.advance(0);
    assert.equal(deletions.at(-1), isReplaced ? 0 : 1);
  }
  stop.abort();
  await running;
});
