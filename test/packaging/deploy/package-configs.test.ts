import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAgentConfig } from "../../../conf/agent/load.ts";
import { loadStoreConfig } from "../../../conf/store/load.ts";
import { storeConfig } from "../../../scripts/package/service-files.ts";
import { read, variablesOf } from "./deployed-files.ts";

test("the package's agent.yaml sets only defaults, and stays valid with its examples uncommented", () => {
  const path = "/etc/logagent/agent.yaml";
  const parsed = (text: string) => parseAgentConfig({ path, text }, {});
  const text = read("scripts/package/config/agent.yaml");
  assert.deepEqual(parsed(text), parsed("ip: auto"));
  const { config, warnings } = parsed(text.replaceAll(/^ {2}# (?=[a-z]+: )/gm, "  "));
  assert.deepEqual([config.store.username, config.sink.sasl.mechanism], ["web1", "scram-sha-512"]);
  assert.deepEqual(warnings, []);
});

test("the package's logstore.env only protects the console, and its examples configure a cluster member", () => {
  const text = storeConfig();
  assert.deepEqual(variablesOf(text), { ETCD_CONSOLE_REQUIRE_SECRET: "true" });
  const command = loadStoreConfig(
    ["--data-dir=/var/lib/logstore"],
    variablesOf(text.replaceAll(/^#(?=ETCD_)/gm, "")),
  );
  assert.ok(command.kind === "run");
  assert.deepEqual([command.settings.name, command.warnings], ["store1", []]);
});
