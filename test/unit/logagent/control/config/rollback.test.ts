import assert from "node:assert/strict";
import { test } from "node:test";
import { parseLists } from "../../../../../conf/collect/parse-config.ts";
import { hostKeys, stagedKey, switchKey } from "../../../../../conf/fleet/keys.ts";
import { digestOf } from "../../../../../conf/fleet/staging.ts";
import type { LastGood } from "../../../../../logagent/control/config/last-good.ts";
import { RemoteConfig } from "../../../../../logagent/control/config/remote-config.ts";
import { History } from "../../../../simulation/fleet/store/history.ts";
import { StoreLink } from "../../../../simulation/fleet/store/store-link.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const KEYS = hostKeys("/logagent", "a");
const list = (topic: string) => JSON.stringify([{ path: "/a", topic }]);

for (const restarts of [false, true]) {
  test(`a host that rejects the plain keys reverts when the rollout is rolled back${restarts ? ", even after a restart" : ""}`, async () => {
    const deps = { clock: new SettlingClock(), random: seededRandom(1) };
    const history = new History();
    let onDisk: LastGood | undefined;
    let topics: readonly string[] = [];
    const start = () => {
      const source = new StoreLink({ name: "a", reach: () => history, delayMs: () => 0, ...deps });
      source.check();
      const stop = new AbortController();
      const running = new RemoteConfig({
        source,
        host: { ip: "a", keys: KEYS, groups: [], hasFleet: true },
        parse: ({ lists }) => parseLists(lists),
        lastGood: {
          read: async () => onDisk,
          write: async (content) => {
            onDisk = content;
          },
        },
        apply: (entries) => {
          topics = entries.map(({ topic }) => topic);
        },
        onChange: () => undefined,
        log: recordedLog().log,
        ...deps,
      }).run(stop.signal);
      return () => Promise.all([stop.abort(), running]);
    };
    const after = async (change: () => void) => {
      change();
      await deps.clock.advance(100);
      return topics;
    };
    let stop = start();
    assert.deepEqual(await after(() => history.put(KEYS.list, list("before"))), ["before"]);
    assert.deepEqual(await after(() => history.put(KEYS.list, "[oops")), ["before"]);
    const staged = { rollout: "r", replaces: digestOf("[oops"), value: list("tried") };
    history.put(stagedKey(KEYS.list), JSON.stringify(staged));
    assert.deepEqual(await after(() => history.put(switchKey("/logagent"), '{"id":"r","percent":100}')), [
      "tried",
    ]);
    if (restarts) {
      await stop();
      stop = start();
      await deps.clock.advance(100);
    }
    assert.deepEqual(await after(() => history.delete(switchKey("/logagent"))), ["before"]);
    await stop();
    assert.equal(onDisk?.value, list("before"));
    assert.equal(onDisk?.fallback, undefined);
  });
}
