import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { isConfigKey, statusKeyOf } from "../../../../../ctl/fleet/key-names.ts";
import { checkKnownFields } from "../../../../../ctl/fleet/lists/check-config.ts";

suite("collect config checks", () => {
  test("isConfigKey() and statusKeyOf() use the last segment of the key", () => {
    assert.equal(isConfigKey("/logagent/10.0.0.1/collect_config"), true);
    assert.equal(isConfigKey("/logagent/10.0.0.1/collect_config/x"), false);
    assert.equal(isConfigKey("collect_config"), false);
    assert.equal(statusKeyOf("/logagent/a/collect_config"), "/logagent/a/status");
  });

  test("checkKnownFields() rejects a field that the agent does not know, and suggests the nearest", () => {
    const agent = { ip: "10.0.0.1", version: "0.1.0", knownFields: ["path", "topic", "from"] };
    const value = (entry: object) => Buffer.from(JSON.stringify([{ path: "/a", topic: "t" }, entry]));
    checkKnownFields(value({ path: "/b", topic: "t", from: "end" }), agent);
    assert.throws(() => checkKnownFields(value({ path: "/b", topic: "t", form: "end" }), agent), {
      message:
        'entry 2 has the field "form", which agent 10.0.0.1 (version 0.1.0) does not support, did you mean "from"?',
    });
  });
});
