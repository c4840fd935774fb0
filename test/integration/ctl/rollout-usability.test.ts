/** Tests `plan`, `apply` and `rollout` as CI pipelines and kubectl users would call them. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { applyChanges } from "../../../ctl/fleet/rollout/engine.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { type HarnessStore, openClient, startLogstore } from "../../support/harness.ts";
import { Fixture, HOUR_MS, list, paceOf } from "../../unit/ctl/fleet/rollout/fixture.ts";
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
  const run = (words: string, stdin = "") =>
    logctl([...words.split(" "), "--prefix", fixture.prefix], { endpoint: store.endpoint, stdin });
  const prints = async (words: string, [code, pattern]: readonly [number, RegExp], stdin = "") => {
    const result = await run(words, stdin);
    const text = String(result.stdout) + result.stderr;
    assert.match(text, pattern);
    assert.equal(result.code, code, text);
  };
  const json = async (words: string, stdin = "") =>
    JSON.parse(String((await run(`${words} -w json`, stdin)).stdout));
  return { fixture, prints, json };
}

function file(topic: string, revision?: number): string {
  return JSON.stringify({ revision, groups: { web: { members: ["h1"], collect: JSON.parse(list(topic)) } } });
}

test("plan and apply both refuse to overwrite a manual put, and their advice works", async () => {
  const { fixture, prints } = newFleet();
  await prints("apply -f -", [0, /Revision \d+ applied/], file("a"));
  const hand = await fixture.put(WEB, list("hand"));
  const advice = new RegExp(`manual change to.*"revision: ${hand}"`);
  await prints("plan -f - --ask 0", [1, advice], file("b"));
  await prints("apply -f - --force", [1, advice], file("b"));
  await prints("apply -f -", [1, /the store is only at.*manual change to/s], file("b", hand + 1000));
  await prints("plan -f - --ask 0 --overwrite", [0, /1 to change/], file("b"));
  await prints("apply -f -", [0, /Revision \d+ applied/], file("b", hand));
});

test("plan and apply warn when an export predates another user's change", async () => {
  const { fixture, prints, json } = newFleet();
  const { revision } = await json("apply -f -", file("a"));
  await applyChanges(fixture.context(), await fixture.request({ [WEB]: list("ann") }));
  for (const verb of ["plan --ask 0", "apply"])
    await prints(
      `${verb} -f -`,
      [0, /Warning: .*overwrites later changes: revision \d+ by ann/],
      file("b", revision),
    );
  assert.deepEqual((await json("plan -f - --ask 0", file("c", revision))).warnings, []);
});

test("-w json prints one object with the outcome, even for a failed change", async () => {
  const { fixture, json } = newFleet();
  const first = await json("apply -f - --wait", file("a"));
  assert.partialDeepStrictEqual(first, { outcome: "applied", error: null, hosts: { away: ["h1"] } });
  assert.equal(first.plan.changes.length, 2);
  assert.partialDeepStrictEqual(await json("apply -f -", file("a")), { outcome: "unchanged", error: null });
  const refused = await json("apply -f -", file("no topic"));
  assert.equal(refused.outcome, "unchanged");
  assert.match(refused.error, /the plan has errors/);
  await json("apply -f -", file("b"));
  assert.deepEqual(await json("rollout diff web"), [
    { key: `${fixture.prefix}/${WEB}`, before: list("a"), after: list("b") },
  ]);
  assert.equal((await json("rollout undo web")).outcome, "applied");
  assert.equal((await json(`rollout history web --to ${first.revision}`)).length, 1);
});

test("during a rollout, plan reports the conflict, and each rollout command accepts a group", async () => {
  const { fixture, prints, json } = newFleet();
  await json("apply -f -", file("a"));
  await fixture.put("groups/eu/collect_config", "[]");
  const request = await fixture.request({ [WEB]: list("b") }, { pace: paceOf([1, 100], HOUR_MS) });
  const rolling = applyChanges(fixture.context(), request).catch(() => undefined);
  await fixture.waitForOutput(/Step 1/);
  for (const topic of ["a", "c"])
    await prints("plan -f - --ask 0", [1, /Error: rollout \w+ by ann has been running/], file(topic));
  await prints("plan -f - --ask 0", [0, /1 key to add/], "groups: {db: {collect: []}}");
  await prints("rollout status web", [0, /Driven by ann/]);
  await prints("rollout status eu", [0, /No rollout is running for group eu/]);
  await prints("rollout pause eu", [1, /no rollout is running for group eu/]);
  await prints("rollout history web", [0, /Note: rollout \w+ by ann is changing group web/]);
  await prints("rollout undo web", [1, /^Error: nothing was changed.*without a group/]);
  assert.equal((await json("rollout pause web")).outcome, "paused");
  assert.equal((await json("rollout undo")).outcome, "taken back");
  await rolling;
});

test("a command-line mistake changes nothing, and a misspelled name gets a hint", async () => {
  const { fixture, prints, json } = newFleet();
  await json("apply -f -", file("a"));
  await fixture.put("2001:db8::7/groups", "web");
  for (const [words, ...expected] of [
    ["apply -f a.yaml -f - --prune", 2, /expected only one file/],
    ["plan -f a.yaml -f -", 2, /expected only one file/],
    ["apply -f - --steps 1% --steps 50%", 2, /in one list/],
    ["apply -f - -m --steps=1%", 2, /this looks like a flag/],
    ["apply -f - --dry-run=server", 2, /logctl plan -f/],
    ["rollout history wbe", 1, /did you mean web\?/],
    ["rollout undo group/web", 1, /did you mean web\?/],
    ["rollout diff h1", 1, /did you mean --host h1\?/],
    ["agents web", 1, /web is a group/],
    ["explain web", 1, /web is a group/],
    ["explain [2001:DB8:0::7]", 1, /did you mean 2001:db8::7\?/],
  ] as const)
    await prints(words, expected, file("b"));
  await prints(
    "plan -f - --ask 0",
    [0, /write 2001:db8::7 for 2001:db8:0::7/],
    "groups: {eu: {members: ['2001:db8:0::7']}}",
  );
});

test("put warns about group keys that reach no host", async () => {
  const { fixture, json } = newFleet();
  await json("apply -f -", file("a"));
  const put = async (key: string) => (await logctl(["put", key, "[]"], { endpoint: store.endpoint })).stderr;
  assert.match(
    await put(`${fixture.prefix}/groups/wbe/collect_config`),
    /no host is in group wbe, did you mean web/,
  );
  assert.equal(await put(`${fixture.prefix}/groups/db/collect_config`), "");
  assert.match(await put("/logagent/groups/web/members"), /Warning: .*<ip>\/groups/);
});

test("agents escapes the control characters of an identity", async () => {
  const { fixture, prints } = newFleet();
  await fixture.put("a\x1b[2Jb/collect_config", "[]");
  await prints("agents", [0, /a\\u001b\[2Jb/]);
  await prints("agents --check", [1, /a\\u001b\[2Jb/]);
  await prints("agents a\x1b[2Jb", [0, /a\\u001b\[2Jb/]);
});

// Must be the last test, because it enables authentication.
test("a user without enough permissions is told which are needed, and no rollout is mentioned", async () => {
  const { fixture, prints } = newFleet();
  const reader = (name: string, folder: string) => [
    `user add ${name}:secret`,
    `role add ${name}`,
    `role grant-permission ${name} read ${folder} --prefix`,
    `user grant-role ${name} ${name}`,
  ];
  for (const words of [
    ...reader("fleet", `${fixture.prefix}/`),
    ...reader("all", "/"),
    "user add root:secret",
    "auth enable",
  ])
    assert.equal((await logctl(words.split(" "), { endpoint: store.endpoint })).code, 0);
  await prints(
    "plan -f - --ask 0 --user=fleet:secret",
    [0, /Warning: this user has no permission to read \/\.logagent/],
    file("a"),
  );
  await prints("rollout history --user=fleet:secret", [
    1,
    /requires permission to read \/fleet-\d+\/ and \/\.logagent\/rollouts\/fleet-\d+\//,
  ]);
  await prints(
    "apply -f - --user=all:secret",
    [1, /offline\.\nError: .*requires permission to read and write/],
    file("a"),
  );
});
