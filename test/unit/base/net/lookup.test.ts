import assert from "node:assert/strict";
import dns from "node:dns";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { demoteAddress, inDialOrder, LOOKUP_TIMEOUT_MS, lookupHost } from "../../../../base/net/lookup.ts";

const forever = { signal: new AbortController().signal };

/** Replaces getaddrinfo with one that returns when the test says so. */
function manualResolver(t: TestContext) {
  const calls: string[] = [];
  const pending = new Map<string, PromiseWithResolvers<unknown>>();
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(dns.promises, "lookup", (host: string) => {
    const result = Promise.withResolvers();
    calls.push(host);
    pending.set(host, result);
    return result.promise;
  });
  const resolveTo = async (host: string, ...addresses: string[]) => {
    pending.get(host)?.resolve(addresses.map((address) => ({ address })));
    await nextTurn();
  };
  const fail = (host: string, code: string) =>
    pending.get(host)?.reject(Object.assign(new Error(code), { code }));
  return { calls, resolveTo, fail };
}

test("lookupHost() shares one lookup per name, runs two at a time, and drops a queued one that nobody waits for", async (t) => {
  const { calls, resolveTo } = manualResolver(t);
  const leaving = new AbortController();
  const results = ["a.test", "a.test", "b.test"].map((host) => lookupHost(host, forever));
  const dropped = lookupHost("c.test", leaving);
  results.push(lookupHost("d.test", forever));
  assert.deepEqual(await lookupHost("::1", forever), ["::1"]);
  assert.deepEqual(calls, ["a.test", "b.test"]);
  leaving.abort(new Error("left"));
  await assert.rejects(dropped, /left/);
  for (const [at, host] of ["a.test", "b.test", "d.test"].entries())
    await resolveTo(host, `127.0.0.${at + 1}`);
  assert.deepEqual((await Promise.all(results)).flat(), ["127.0.0.1", "127.0.0.1", "127.0.0.2", "127.0.0.3"]);
  assert.deepEqual(calls, ["a.test", "b.test", "d.test"]);
});

test("lookupHost() gives a retry the result of a lookup that timed out, and refreshes it", async (t) => {
  const { resolveTo } = manualResolver(t);
  const first = lookupHost("slow.test", forever);
  t.mock.timers.tick(LOOKUP_TIMEOUT_MS);
  await assert.rejects(first, { code: "EAI_AGAIN" });
  await resolveTo("slow.test", "127.0.0.1");
  for (const address of ["127.0.0.1", "127.0.0.2"]) {
    const retry = lookupHost("slow.test", forever);
    t.mock.timers.tick(1_000);
    assert.deepEqual(await retry, [address]);
    await resolveTo("slow.test", "127.0.0.2");
  }
});

test("lookupHost() prefers a fresh result, survives a DNS outage, and forgets a name that no longer exists", async (t) => {
  const { resolveTo, fail } = manualResolver(t);
  const lookUp = (respond: () => unknown) => {
    const result = lookupHost("moving.test", forever);
    respond();
    return result;
  };
  await lookUp(() => resolveTo("moving.test", "127.0.0.1"));
  assert.deepEqual(await lookUp(() => resolveTo("moving.test", "127.0.0.2")), ["127.0.0.2"]);
  assert.deepEqual(await lookUp(() => fail("moving.test", "EAI_AGAIN")), ["127.0.0.2"]);
  for (const code of ["ENOTFOUND", "EAI_AGAIN"])
    await assert.rejects(
      lookUp(() => fail("moving.test", code)),
      { code },
    );
});

test("inDialOrder() alternates between IPv6 and IPv4, and puts failed addresses last", async (t) => {
  const { resolveTo } = manualResolver(t);
  const found = lookupHost("dual.test", forever);
  await resolveTo("dual.test", "fd00::1", "fd00::2", "127.0.0.1", "127.0.0.2");
  assert.deepEqual(inDialOrder("dual.test", await found), ["fd00::1", "127.0.0.1", "fd00::2", "127.0.0.2"]);
  for (const address of ["127.0.0.1", "fd00::1"]) demoteAddress("dual.test", address);
  assert.deepEqual(inDialOrder("dual.test", await found), ["fd00::2", "127.0.0.2", "127.0.0.1", "fd00::1"]);
});
