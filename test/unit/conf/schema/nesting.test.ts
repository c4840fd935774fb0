import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";
import { parseGroupNames } from "../../../../conf/fleet/group-names.ts";
import { findJsonError } from "../../../../conf/schema/json-syntax.ts";
import { NESTING_MAX, TOO_DEEP } from "../../../../conf/schema/nesting.ts";
import { readYaml } from "../../../../conf/schema/yaml.ts";
import { readDraft } from "../../../../console/server/change/draft.ts";
import { parseFleetFile } from "../../../../ctl/fleet/plan/fleet-file.ts";

const brackets = (levels: number) => `${"[".repeat(levels)}1${"]".repeat(levels)}`;
const SHAPES: Readonly<Record<string, (levels: number) => string>> = {
  brackets,
  braces: (levels) => `${"{a: ".repeat(levels)}1${"}".repeat(levels)}`,
  dashes: (levels) => `${"- ".repeat(levels)}1`,
  indentation: (levels) => Array.from({ length: levels }, (_, level) => `${" ".repeat(level)}a:`).join("\n"),
  aliases: (levels) => `- &a ${brackets(40)}\n- ${brackets(levels - 41).replace("1", "*a")}`,
};
const tooDeep = { message: new RegExp(TOO_DEEP) };

for (const [name, shape] of Object.entries(SHAPES)) {
  test(`YAML nested by ${name} is read up to the limit, and no further`, () => {
    for (const options of [{ keepsSpelling: true }, { keepsSpelling: true, valuesMax: 10_000 }]) {
      assert.ok("value" in readYaml(shape(NESTING_MAX), options));
      for (const levels of [NESTING_MAX + 1, 3_000])
        assert.match(JSON.stringify(readYaml(shape(levels), options)), tooDeep.message);
    }
  });
}

test("JSON is read up to the limit, and no further", () => {
  assert.equal(findJsonError(brackets(NESTING_MAX)), undefined);
  assert.equal(findJsonError(brackets(NESTING_MAX + 1))?.column, NESTING_MAX + 1);
});

test("every parser reports the nesting limit", () => {
  const text = brackets(60_000);
  const agentFile = (text: string) => parseAgentConfig({ path: "agent.yaml", text }, {});
  assert.throws(() => parseCollectConfig(Buffer.from(text)), tooDeep);
  assert.throws(() => parseGroupNames(Buffer.from(text)), tooDeep);
  assert.throws(() => parseFleetFile("fleet.yaml", Buffer.from(`groups: ${text}`)), tooDeep);
  assert.throws(() => agentFile(`allow: ${text}`), tooDeep);
  assert.throws(() => agentFile("variables: &self {a: *self}"), tooDeep);
  const draft = readDraft({ target: { kind: "group", name: "all" }, text });
  assert.deepEqual(draft, { error: { line: 1, text: TOO_DEEP } });
});
