import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  hostKeys,
  keyOfSetting,
  prefixOfTemplate,
  type Setting,
  seenKey,
  settingOfKey,
  stagedKey,
  switchKey,
} from "../../../../conf/fleet/keys.ts";

suite("fleet keys", () => {
  const settings: readonly (readonly [string, Setting])[] = [
    ["/p/groups/web/collect_config", { kind: "group list", group: "web" }],
    ["/p/groups/a.next/collect_config", { kind: "group list", group: "a.next" }],
    ["/p/groups/groups/collect_config", { kind: "group list", group: "groups" }],
    ["/p/fd00::7/collect_config", { kind: "host list", ip: "fd00::7" }],
    ["/p/10.0.0.1/groups", { kind: "host groups", ip: "10.0.0.1" }],
  ];
  for (const [key, setting] of settings) {
    test(`keyOfSetting() and settingOfKey() agree on ${key}`, () => {
      assert.equal(keyOfSetting("/p", setting), key);
      assert.deepEqual(settingOfKey("/p", key), { ...setting, isStaged: false });
      assert.deepEqual(settingOfKey("/p", `${key}.next`), { ...setting, isStaged: true });
    });
  }

  test("settingOfKey() returns undefined for every other key", () => {
    const { list, queries } = hostKeys("/p", "a");
    const others = [switchKey("/p"), seenKey(list), stagedKey(stagedKey(list)), `${queries}collect_config`];
    others.push("/p/a/status", "/p2/a/groups", "/p//groups", "/p/groups", "/p/groups/a/b/collect_config");
    for (const key of others) assert.equal(settingOfKey("/p", key), undefined, key);
  });

  test("prefixOfTemplate() finds a prefix only if the identity is a whole folder name", () => {
    assert.equal(prefixOfTemplate("/logagent/%s/collect_config"), "/logagent");
    assert.equal(prefixOfTemplate("/team/a/%s/logs/list"), "/team/a");
    assert.equal(prefixOfTemplate("/%s/list"), "");
    assert.equal(prefixOfTemplate("/lists/%s"), undefined);
    assert.equal(prefixOfTemplate("/lists/host-%s/list"), undefined);
  });
});
