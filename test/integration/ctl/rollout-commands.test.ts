import assert from "node:assert/strict";
import { hostname } from "node:os";
import { after, before, test } from "node:test";
import type { StoreClient } from "../../../store/client/client.ts";
import { type HarnessStore, openClient, startLogstore } from "../../support/harness.ts";
import { Fixture, list } from "../../unit/ctl/fleet/rollout/fixture.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const WEB = "groups/web/collect_config";

let store: HarnessStore;
let client: StoreClient;
before(async () => {
  store = await startLogstore();
  client = openClient(store.endpoint);
});
after(async () => {
  client.close();
  await store[Symbol.asyncDispose]();
});

function newFleet() {
  const fixture = new Fixture(client);
  const run = async (words: string, stdin = "") => {
    const { code, stdout, stderr } = await logctl([...words.split(" "), "--prefix", fixture.prefix], {
      endpoint: store.endpoint,
      stdin,
    });
    return { code, text: String(stdout) + stderr };
  };
  const ok = async (words: string, stdin = "") => {
    const { code, text } = await run(words, stdin);
    assert.equal(code, 0, text);
    return text;
  };
  const apply = async (groups: object, flags = "") =>
    Number(
      /Revision (\d+) applied/.exec(await ok(`apply -f - ${flags}`.trim(), JSON.stringify({ groups })))?.[1],
    );
  return { fixture, run, ok, apply };
}

function group(topic: string, members: readonly string[] = []) {
  return { members, collect: JSON.parse(list(topic)) };
}

test("rollout history lists the revision, time, user and reason of each change, including manual puts", async () => {
  const { fixture, ok, apply } = newFleet();
  const first = await apply({ web: group("a", ["h1"]) }, "--message=first\x1b[2J");
  const hand = await fixture.put(WEB, list("hand"));
  await apply({ eu: group("a") });
  const third = await apply({ web: group("b", ["h1"]) }, "--overwrite");
  await fixture.delete(WEB);
  const changes = JSON.parse(await ok("rollout history web -w json"));
  assert.partialDeepStrictEqual(changes, [
    { revision: first, outcome: "applied", reason: "first\x1b[2J", what: "group web; host h1" },
    { revision: hand, outcome: "by hand", user: null },
    { revision: third, outcome: "applied", keys: [`${fixture.prefix}/${WEB}`] },
    { revision: null, outcome: "by hand" },
  ]);
  assert.equal(changes.length, 4);
  assert.ok(changes[0].user.endsWith(`@${hostname()}`));
  assert.match(
    await ok("rollout history"),
    /^REVISION +TIME.*\n\d+ +20\S+Z .* applied +group web; host h1 +first\\u001b\[2J\n(.*\n){4}$/,
  );
  assert.equal(JSON.parse(await ok("rollout history --host h1 -w json")).length, 1);
  assert.partialDeepStrictEqual(JSON.parse(await ok("rollout status -w json")), {
    rollout: null,
    last: { revision: third },
  });
});

test("rollout undo rolls back a group's list and members, and keeps their other groups", async () => {
  const { fixture, ok, apply } = newFleet();
  const first = await apply({ web: group("a", ["h1"]) });
  await apply({ web: group("b", ["h1"]) });
  await apply({ web: group("c", ["h2"]), eu: { members: ["h1", "h2"] } });
  assert.equal(
    await ok(`rollout diff web --to ${first}`),
    `From revision ${first} to now:\ngroup web\n    ~ /var/log/a.log\n        ~ topic: "a" → "c"\ngroups of h1\n    - web\ngroups of h2\n    + web\n`,
  );
  await ok("rollout undo web -m oops");
  assert.deepEqual(await fixture.values(), {
    [WEB]: list("b"),
    "h1/groups": '["web","eu"]',
    "h2/groups": '["eu"]',
  });
  assert.match(await ok("rollout history web"), /undo to before revision \d+: oops\n$/);
  await ok(`rollout undo web --to ${first}`);
  assert.equal((await fixture.values())[WEB], list("a"));
  assert.match(await ok(`rollout undo web --to ${first}`), /^Nothing to undo/);
});

test("rollout undo reverts a manual put, and can restore it", async () => {
  const { fixture, ok } = newFleet();
  await ok("apply -f -", `hosts: {h1: {collect: ${list("a")}}}`);
  const hand = await fixture.put("h1/collect_config", list("hand"));
  await ok("rollout undo --host h1");
  assert.deepEqual(await fixture.values(), { "h1/collect_config": list("a") });
  await ok(`rollout undo --host h1 --to ${hand}`);
  assert.deepEqual(await fixture.values(), { "h1/collect_config": list("hand") });
});

test("rollout undo does not delete a list whose previous value is not in the history", async () => {
  const { fixture, run, apply } = newFleet();
  await fixture.put("h1/collect_config", list("old"));
  await apply({ web: group("a") });
  await fixture.put("h1/collect_config", list("hand"));
  const { code, text } = await run("rollout undo --host h1");
  assert.equal(code, 1);
  assert.match(text, /does not have the value of \S+h1\/collect_config from before/);
  assert.equal((await fixture.values())["h1/collect_config"], list("hand"));
});

test("rollout undo restores an invalid value only with --force", async () => {
  const { fixture, run, ok, apply } = newFleet();
  await fixture.put(WEB, "[oops");
  await apply({ web: group("a") });
  assert.match((await run("rollout undo web")).text, /the old value of \S+ is invalid: invalid JSON/);
  assert.equal((await fixture.values())[WEB], list("a"));
  await ok("rollout undo web --force");
  assert.equal((await fixture.values())[WEB], "[oops");
});

test("apply ignores a file's revision if the store has not reached it", async () => {
  const { fixture, run } = newFleet();
  await fixture.put(WEB, list("hand"));
  const { text } = await run(
    "apply -f -",
    JSON.stringify({ revision: 999_999, groups: { web: group("a") } }),
  );
  assert.match(text, /manual change to \S+ \(revision \d+\)/);
});

test("apply stops at a refused plan unless forced, and --wait names offline hosts", async () => {
  const { fixture, run } = newFleet();
  const file = "groups: {web: {members: [h1], collect: [{path: /var/log/a.log}]}}";
  const refused = await run("apply -f -", file);
  assert.equal(refused.code, 1);
  assert.match(refused.text, /Error: .*topic.*nothing was changed/s);
  assert.deepEqual(await fixture.values(), {});
  const forced = await run("apply -f - --force --wait", file);
  assert.equal(forced.code, 1);
  assert.match(forced.text, /Revision \d+ applied.*offline: h1/s);
});

test("apply and rollout explain invalid arguments", async () => {
  const { run, apply } = newFleet();
  await apply({ web: group("a") });
  for (const [words, code, expected] of [
    ["apply -f - --steps 10%,5%", 2, /increasing percentages/],
    ["apply -f - --steps 0%", 2, /increasing percentages/],
    ["apply -f - --steps 10", 2, /increasing percentages/],
    ["apply -f - --steps 1% --max-dead 101%", 2, /a number of hosts, or a percentage/],
    ["apply -f - --bake 2m", 2, /require --steps/],
    ["apply -f - --timeout 2m", 2, /requires --wait/],
    ["apply -f - -w fields", 2, /not supported/],
    ["rollout undo --to 3", 2, /requires a group/],
    ["rollout diff", 2, /requires a group/],
    ["rollout history web --host h1", 2, /cannot be used together/],
    ["rollout undo web --to 1", 1, /revision 1 is not an applied change to group web, expected one of \d+/],
    ["rollout undo wep", 1, /group wep not found .*, did you mean web/],
    ["rollout undo", 1, /no rollout is running/],
    ["rollout pause", 1, /no rollout is running/],
    ["rollout resume", 1, /no rollout is running/],
  ] as const) {
    const result = await run(words);
    assert.equal(result.code, code, words);
    assert.match(result.text, expected);
  }
});

// Must be the last test, because it enables authentication.
test("the history records the authenticated store user", async () => {
  for (const words of ["user add root:secret", "auth enable"])
    assert.equal((await logctl(words.split(" "), { endpoint: store.endpoint })).code, 0);
  const { ok, apply } = newFleet();
  await apply({ web: group("a") }, "--user=root:secret");
  assert.partialDeepStrictEqual(JSON.parse(await ok("rollout history -w json --user=root:secret")), [
    { user: "root" },
  ]);
});
