import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { nearMiss, nearMissOfConfig } from "../../../ctl/fleet/guards/near-miss.ts";
import { type RunningStore, STORES } from "../../support/etcd/stores.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const KEY = "/logagent/10.0.0.7/collect_config";
const VALUE = '[{"path": "/var/log/a.log", "topic": "t"}]';

suite("nearMiss()", () => {
  const MISSED = [
    "logagent/10.0.0.7/collect_config",
    "//logagent/10.0.0.7/collect_config",
    "/logagent/10.0.0.7/collect_config/",
    "/logagent/10.0.0.7/collect_config ",
    "/logagent/10.0.0.7\r/collect_config",
    "/logagent/10.0.0.7/collect-config",
    "/logagent/10.0.0.7/collectconfig",
    "/logagent/10.0.0.7/collectConfig",
    "/logagent/10.0.0.7/collect_confg",
    "/logagent/10.0.0.7/collect_configs",
    "/logagent/10.0.0.7/config",
    "/logagnt/10.0.0.7/collect_config",
    "/log-agent/10.0.0.7/config",
    "/Logagent/10.0.0.7/collect_config",
    "/10.0.0.7/collect_config",
    "10.0.0.7/collect_config",
    "/logagent/collect_config/10.0.0.7",
    "/logagent/10.0.0.7/collect_config.json",
    "/logagent/10.0.0.7/collector_config",
    "\\logagent\\10.0.0.7\\collect_config",
    '"/logagent/10.0.0.7/collect_config"',
    "http://127.0.0.1:2379/logagent/10.0.0.7/collect_config",
  ];
  for (const key of MISSED) {
    test(`${JSON.stringify(key)} is a near miss of the agent's key`, () =>
      assert.equal(nearMiss(key)?.meant, KEY));
  }

  test("a key without the agent's name, as an empty shell variable produces, gets an <ip> placeholder", () => {
    for (const key of [
      "/logagent//collect_config",
      "/logagent/collect_config",
      "collect_config",
      "/logagent/%s/collect_config",
    ]) {
      assert.equal(nearMiss(key)?.meant, "/logagent/<ip>/collect_config");
    }
  });

  test("group keys have near misses too", () => {
    const meant = {
      "/logagent/groups/web/collect_config": [
        "/logagent/group/web/collect_config",
        "logagent/groups/web/collect_config",
        "/logagent/Groups/web/config",
        "/logagent/groups/web/collect-config",
      ],
      "/logagent/groups/<name>/collect_config": [
        "/logagent/groups//collect_config",
        "/logagent/groups/<name>/collect-config",
      ],
      "/logagent/10.0.0.7/groups": ["/logagent/10.0.0.7/group", "logagent/10.0.0.7/groups/"],
      "/logagent/<ip>/groups": ["/logagent//groups", "/logagent/$IP/groups"],
    };
    for (const [right, keys] of Object.entries(meant)) {
      for (const key of keys) assert.equal(nearMiss(key)?.meant, right, key);
    }
    const inFolder = nearMissOfConfig("/logagent/groups/web", Buffer.from(VALUE));
    assert.equal(inFolder?.meant, "/logagent/groups/web/collect_config");
  });

  const OTHERS = [
    "/logagent/groups/web/collect_config",
    "/logagent/groups/config/collect_config",
    "/logagent/groups/web/collect_config.next",
    "/logagent/groups/all/rollout",
    "/logagent/groups/web",
    "/logagent/10.0.0.7/groups",
    "/logagent/10.0.0.7/groups.next",
    "/logagent/group/collect_config",
    "/app/group/web/config",
    KEY,
    "/logagent/web-1/collect_config",
    "/logagent/10.0.0.7/status",
    "/logagent/10.0.0.7/notes",
    "/logagent/10.0.0.7/collect_config.bak",
    "/logagent/10.0.0.7/collect_config_old",
    "/logagent/10.0.0.7/a/config",
    "/logagent/config/status",
    "/logagent/fe80::1/collect_config",
    "/logagent",
    "/fleet/10.0.0.7/collect_config",
    "/management/10.0.0.7/config",
    "/app/config",
    "config",
    "",
    "/",
  ];
  for (const key of OTHERS) {
    test(`${JSON.stringify(key)} is not a near miss`, () => assert.equal(nearMiss(key), undefined));
  }
});

suite("nearMissOfConfig()", () => {
  const meant = (key: string, value = VALUE) => nearMissOfConfig(key, Buffer.from(value))?.meant;

  test("a collect config put at an agent's key prefix is a near miss of its config key", () => {
    for (const key of ["/logagent/10.0.0.7", "/logagent/10.0.0.7/", "logagent/10.0.0.7", "/logagnt/10.0.0.7"])
      assert.equal(meant(key), KEY, key);
    for (const key of ["/logagent", "/logagent/", "/logagent/%s"])
      assert.equal(meant(key), "/logagent/<ip>/collect_config", key);
  });

  test("an empty or invalid list still counts as a collect config", () => {
    for (const value of ["[]\n", '[{"path": "/a.log" "topic": "t"}]', '[\n  {"topic": "t"}]'])
      assert.equal(meant("/logagent/10.0.0.7", value), KEY, value);
  });

  test("other values and other keys are not near misses", () => {
    for (const value of ["", "web server", '{"path": "/a.log"}', '["path"]', '[{"owner": "ann"}]'])
      assert.equal(meant("/logagent/10.0.0.7", value), undefined, value);
    for (const key of ["/logagent/10.0.0.7/notes", "/app/10.0.0.7", "", KEY])
      assert.equal(meant(key), undefined, key);
  });
});

suite("a near miss of an agent's key", () => {
  let store: RunningStore;
  before(async () => {
    store = await (STORES[1] ?? assert.fail("no store")).start();
  });
  after(() => store[Symbol.asyncDispose]());
  const run = async (args: readonly string[], stdin = "") => {
    const { code, stdout, stderr } = await logctl(args, { endpoint: store.endpoint, stdin });
    return { code, stdout: stdout.toString(), stderr };
  };

  test("put rejects it and suggests the intended key, unless --force is given", async () => {
    const key = "logagent/10.0.0.7/collect_config";
    const refused = await run(["put", key, VALUE]);
    assert.deepEqual([refused.code, refused.stdout], [1, ""]);
    assert.match(
      refused.stderr,
      /did you mean \/logagent\/10\.0\.0\.7\/collect_config\? \(use --force to put it/,
    );
    assert.equal((await run(["get", key])).stdout, "");
    assert.deepEqual(await run(["put", "--force", key, VALUE]), { code: 0, stdout: "OK\n", stderr: "" });
  });

  test("put and txn reject a collect config at an agent's key prefix", async () => {
    const key = "/logagent/10.0.0.7";
    const message =
      /^Error: cannot put \/logagent\/10\.0\.0\.7: .* did you mean \/logagent\/10\.0\.0\.7\/collect_config\?/;
    for (const refused of [
      await run(["put", key], VALUE),
      await run(["txn"], `\nput ${key} '${VALUE}'\n\n\n`),
    ]) {
      assert.deepEqual([refused.code, refused.stdout], [1, ""]);
      assert.match(refused.stderr, message);
    }
    assert.deepEqual(await run(["put", key, "web server"]), { code: 0, stdout: "OK\n", stderr: "" });
    await run(["del", key]);
  });

  test("put only warns if the store already has keys of that form, since a fleet may use custom keys", async () => {
    await run(["put", "--force", "/logagent/10.0.0.1/config", VALUE]);
    const put = await run(["put", "/logagent/10.0.0.2/config", VALUE]);
    assert.deepEqual([put.code, put.stdout], [0, "OK\n"]);
    assert.match(put.stderr, /^Warning: .*did you mean \/logagent\/10\.0\.0\.2\/collect_config\?\n$/);
  });

  test("put warns about a likely mistake in a config, and writes it", async () => {
    const value = JSON.stringify([{ path: "/logs\new.log", topic: "t" }]);
    const { code, stdout, stderr } = await run(["put", KEY, value]);
    assert.deepEqual([code, stdout], [0, "OK\n"]);
    assert.match(stderr, /^Warning: entry 1 .*"path" contains a control character.*\n$/);
  });

  test("txn rejects it, unless --force is given", async () => {
    const stdin = "\nput /logagnt/10.0.0.7/collect_config x\n\n\n";
    const refused = await run(["txn"], stdin);
    assert.deepEqual([refused.code, refused.stdout], [1, ""]);
    assert.match(refused.stderr, /^Error: cannot put \/logagnt\/10\.0\.0\.7\/collect_config: /);
    assert.deepEqual(await run(["txn", "--force"], stdin), {
      code: 0,
      stdout: "SUCCESS\n\nOK\n",
      stderr: "",
    });
  });

  test("get and del suggest the intended key when they find nothing", async () => {
    for (const [verb, stdout] of [
      ["get", ""],
      ["del", "0\n"],
    ] as const) {
      const stderr = `Warning: key not found, did you mean ${KEY}?\n`;
      assert.deepEqual(await run([verb, "/logagent/10.0.0.7/collect-config"]), { code: 0, stdout, stderr });
    }
  });
});
