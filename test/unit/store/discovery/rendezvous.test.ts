import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../../base/async/clock.ts";
import { systemRandom } from "../../../../base/random.ts";
import { unreachable } from "../../../../store/discovery/errors.ts";
import { rendezvous, WAIT_MS_MAX } from "../../../../store/discovery/rendezvous.ts";
import type { Registration } from "../../../../store/discovery/roster.ts";
import type { Registry } from "../../../../store/discovery/types.ts";
import { recordedLog } from "../../../support/fakes/recorded-log.ts";

const OWN = { id: "a", text: "a=http://a:2380" };
const OTHER = { id: "b", text: "b=http://b:2380", order: 2 };
const BOTH = `${OWN.text},${OTHER.text}`;

/** An in-memory registry of size two whose changed() never resolves. Sleeps are instant, and call `onSleep`. */
function fixture(onSleep: (ms: number) => void) {
  const registrations: Registration[] = [];
  const registry: Registry = {
    location: "memory",
    read: async () => ({ sizeText: "2", registrations, position: registrations.length }),
    add: async (registration) => void registrations.push({ ...registration, order: 1 }),
    changed: () => new Promise(() => undefined),
    [Symbol.dispose]: () => undefined,
  };
  const sleep: typeof systemClock.sleep = (ms, options) => {
    onSleep(ms);
    return systemClock.sleep(0, options);
  };
  const { log: logger, lines } = recordedLog();
  const stop = new AbortController();
  return {
    registrations,
    registry,
    lines,
    stop,
    deps: { clock: { sleep }, random: systemRandom, logger, signal: stop.signal },
  };
}

test("rendezvous() rereads after a wait times out, and registers again if its key is gone", async () => {
  const events = [() => registrations.splice(0), () => registrations.push(OTHER)];
  const { registrations, registry, deps } = fixture((ms) => void (ms === WAIT_MS_MAX && events.shift()?.()));
  assert.deepEqual(await rendezvous(registry, OWN, deps), { initialCluster: BOTH, wasComplete: false });
});

test("rendezvous() continues if the response to its registration is lost", async () => {
  const { registrations, registry, deps, lines } = fixture(() => undefined);
  registrations.push(OTHER);
  const add: Registry["add"] = async (...given) => {
    await registry.add(...given);
    throw unreachable("the connection broke");
  };
  assert.deepEqual(await rendezvous({ ...registry, add }, OWN, deps), {
    initialCluster: BOTH,
    wasComplete: false,
  });
  assert.deepEqual(
    lines.map(({ level, reason }) => [level, reason]),
    [["warn", "the connection broke"]],
  );
  assert.deepEqual(await rendezvous(registry, OWN, deps), { initialCluster: BOTH, wasComplete: true });
});

test("rendezvous() rejects with the signal's reason while the service is unreachable", async () => {
  const { registry, deps, stop } = fixture(() => stop.abort(new Error("stop")));
  const read = () => Promise.reject(unreachable("down"));
  await assert.rejects(rendezvous({ ...registry, read }, OWN, deps), { message: "stop" });
});
