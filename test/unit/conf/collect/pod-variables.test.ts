import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { checkConfig } from "../../../../ctl/fleet/lists/check-config.ts";
import { listRules, readLists } from "../../../../logagent/control/config/entry-checks.ts";
import { publishedRules } from "../../../../logagent/control/status/build-status.ts";
import { textsOfFile } from "../../../../logagent/pipeline/rules/path-variables.ts";
import { keyOfAll, recordKeys } from "../../../../logagent/pipeline/rules/record-key.ts";
import { alive, planOf } from "../../ctl/fleet/plan/plan-fixture.ts";
import { ownList } from "../../logagent/control/config/own-list.ts";

const AGENT = { allow: ["/**"], ip: "node-1", variables: {} };
const PODS = "/var/log/pods/*/*/*.log";
const LINKS = "/var/log/containers/*.log";
const FILE = "/var/log/pods/shop_web-7d9f-x2_5b1c0c52-8f0e-4c57-9d1b-3f6f0a7c2e11/nginx/0.log";
const ID = "0123456789abcdef".repeat(4);
const ALL = { format: "json", fields: { all: "#namespace #pod #container" } };

/** Turns `#pod` into a config variable. The linter flags a dollar and a brace in a plain string. */
const v = (text: string) => text.replaceAll(/#(\w+)/g, (_, name: string) => `$\{${name}}`);
const listOf = (entry: object) => Buffer.from(v(JSON.stringify([{ path: PODS, topic: "t", ...entry }])));

function read(entry: object, variables: Record<string, string> = {}) {
  const { entries, warnings } = readLists(ownList(listOf(entry)), { ...AGENT, variables }, AGENT);
  return { entry: entries[0] ?? assert.fail(), warnings };
}

function textsOf(entry: object, file: string, variables: Record<string, string> = {}) {
  const found = textsOfFile(read(entry, variables).entry, file);
  return "texts" in found ? { topic: found.texts.topic, ...found.texts.fields } : found;
}

test("the variable hostname is the agent's machineName, if it has one", () => {
  const config = { ...AGENT, machineName: "node-7" };
  assert.equal(readLists(ownList(listOf({ topic: "#hostname" })), config, AGENT).entries[0]?.topic, "node-7");
});

suite("pod variables", () => {
  test("are interpolated in topic, key and fields, case-insensitively", () => {
    const written = { topic: "logs-#Namespace", key: "#ip/#POD", ...ALL };
    assert.deepEqual(textsOf(written, FILE), { topic: "logs-shop", all: "shop web-7d9f-x2 nginx" });
    const { entry, warnings } = read(written);
    assert.equal(String(keyOfAll(recordKeys(entry), { path: FILE, fields: {} }).keys), "node-1/web-7d9f-x2");
    assert.deepEqual(warnings, []);
  });

  test("are parsed from every file name that the kubelet uses", () => {
    const long = "p".repeat(200);
    const cases = [
      [PODS, `${FILE}.20300102-030405`, "shop web-7d9f-x2 nginx"],
      [PODS, `${FILE}.20300102-030405.gz`, "shop web-7d9f-x2 nginx"],
      [
        PODS,
        `/var/log/pods/kube-system_etcd-a.b.c_${ID.slice(32)}/etcd/104.log`,
        "kube-system etcd-a.b.c etcd",
      ],
      [`/host${PODS}`, `/host${FILE}`, "shop web-7d9f-x2 nginx"],
      [LINKS, `/var/log/containers/web-0_shop_side-car-2-${ID}.log`, "shop web-0 side-car-2"],
      [LINKS, `/var/log/containers/${`${long}_shop_app-${ID}`.slice(0, 251)}.log`, `shop ${long} app`],
    ] as const;
    for (const [path, file, all] of cases)
      assert.deepEqual(textsOf({ path, ...ALL }, file), { topic: "t", all }, file);
  });

  test("hold back a non-pod file only if its topic needs them", () => {
    const stray = "/var/log/pods/notes/old/a.log";
    assert.deepEqual(textsOf(ALL, stray), { topic: "t", all: v(ALL.fields.all) });
    assert.deepEqual(textsOf({ topic: "#namespace" }, stray), {
      problem: "its topic uses pod metadata, but the path is not a pod log path",
    });
  });

  test("are overridden by an agent variable of the same name", () => {
    assert.deepEqual(textsOf(ALL, FILE, { Namespace: "prod" }), {
      topic: "t",
      all: "prod web-7d9f-x2 nginx",
    });
    assert.equal(read({ topic: "#pod" }, { pod: "eu1" }).entry.pathPattern, undefined);
  });

  test("do not affect an entry that has a pathPattern, matches other files, or does not use them", () => {
    const own = { ...ALL, pathPattern: "/pods/[^_]+_(?P<pod>[a-z]+)" };
    assert.deepEqual(textsOf(own, FILE), { topic: "t", all: v("#namespace web #container") });
    const other = read({ ...ALL, path: "/var/log/**" });
    assert.deepEqual(textsOfFile(other.entry, FILE), { texts: other.entry });
    assert.equal(other.entry.fields.all, v(ALL.fields.all));
    assert.match(other.warnings.join(), /for a path in \/var\/log\/pods\/ or .* is not expanded/);
    assert.equal(read({ key: "field:#pod" }).entry.pathPattern, undefined);
  });

  test("leave unknown and escaped variables in fields unchanged", () => {
    const fields = { a: "#pod #other $#pod" };
    assert.deepEqual(textsOf({ format: "json", fields }, FILE), {
      topic: "t",
      a: v("web-7d9f-x2 #other #pod"),
    });
  });

  test("are rejected in a path, and in the topic of other files", () => {
    assert.throws(
      () => read({ path: "/var/log/pods/#namespace/*" }),
      /field "path" has the unknown variable/,
    );
    assert.throws(
      () => read({ path: "/var/log/a", topic: "#pod" }),
      /field "topic" has the unknown variable/,
    );
  });

  test("pass logctl's check for this agent, but not for an older one", () => {
    const older = { allow: AGENT.allow, variables: { hostname: "a", ip: "a" } };
    for (const entry of [{ topic: "#pod" }, { key: "#pod" }, ALL]) {
      assert.deepEqual(checkConfig(listOf(entry), publishedRules(listRules(AGENT))), []);
      assert.throws(() => checkConfig(listOf(entry), older), /the agent is too old to extract .*pod/);
    }
    const withOwn = { ...older, variables: { ...older.variables, pod: "eu1" } };
    assert.deepEqual(checkConfig(listOf({ topic: "#pod" }), withOwn), []);
  });

  test("make a plan list the hosts that are too old for them", () => {
    const keys = { ...alive("new", { accepts: publishedRules(listRules(AGENT)) }), ...alive("older") };
    const file = { groups: { all: { collect: [{ path: PODS, topic: "logs-#namespace" }] } } };
    const { refusals } = planOf(v(JSON.stringify(file)), keys);
    assert.equal(refusals.length, 1);
    assert.match(refusals.join(), /^1 host \(older\) would reject the config: .*too old to extract/);
  });
});
