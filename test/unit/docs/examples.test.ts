import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { parseAgentConfig } from "../../../conf/agent/load.ts";
import { parseCollectConfig } from "../../../conf/collect/parse-config.ts";
import { entryChecks } from "../../../logagent/control/config/entry-checks.ts";

const document = path.resolve(import.meta.dirname, "../../../docs/guides/collect-files.md");

/** The examples of docs/guides/collect-files.md in one language, as they are written. */
function examples(language: string): readonly string[] {
  const blocks = readFileSync(document, "utf8").matchAll(/^```(\w+)\n(.*?)^```/gms);
  return [...blocks].flatMap(([, name, text = ""]) => (name === language ? [text] : []));
}

/** An agent with the variables of the examples, and the default for all else but `allow`. */
function agentConfig() {
  const text = ['allow: ["/var/**"]', ...examples("yaml")].join("\n");
  return parseAgentConfig({ path: "/etc/logagent/agent.yaml", text }, {}).config;
}

suite("docs/guides/collect-files.md", () => {
  const lists = examples("json");

  test("has examples", () => {
    assert.ok(lists.length > 5, `${lists.length} examples`);
  });

  for (const list of lists) {
    test(`an agent takes ${list.trim()} without a warning`, () => {
      const { warnings } = parseCollectConfig(Buffer.from(list), { checks: entryChecks(agentConfig()) });
      assert.deepEqual(warnings, []);
    });
  }
});
