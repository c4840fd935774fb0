import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { agentConfigSchema } from "../../../conf/agent/config.ts";
import { parseAgentConfig } from "../../../conf/agent/load.ts";
import { listChecks } from "../../../conf/collect/list-checks.ts";
import { parseCollectConfig } from "../../../conf/collect/parse-config.ts";
import { leafFields } from "../../../conf/schema/schema-fields.ts";

const folder = path.resolve(import.meta.dirname, "../../../conf/examples");
const read = (name: string): string => readFileSync(path.join(folder, name), "utf8");

suite("conf/examples", () => {
  test("agent.yaml holds every option with its default", () => {
    const text = read("agent.yaml");
    assert.deepEqual(parseAgentConfig({ path: "agent.yaml", text }, {}).config, agentConfigSchema.parse({}));
    for (const { path: names, description } of leafFields(agentConfigSchema)) {
      assert.notEqual(description, "", `${names.join(".")} has a doc`);
      assert.match(text, new RegExp(`^ *(# )?${names.at(-1)}:`, "m"));
    }
  });

  for (const name of readdirSync(folder).filter((one) => /^agent.*\.yaml$/.test(one))) {
    test(`${name} is valid`, () => {
      assert.deepEqual(parseAgentConfig({ path: name, text: read(name) }, {}).warnings, []);
    });
  }

  test("collect-config.json is valid with the default allow", () => {
    const checks = listChecks({ allow: agentConfigSchema.parse({}).allow, variables: new Map() });
    assert.ok(parseCollectConfig(Buffer.from(read("collect-config.json")), { checks }).entries.length > 1);
  });
});
