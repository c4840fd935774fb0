import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";

const variablesOf = (text: string, env: Record<string, string> = {}) =>
  parseAgentConfig({ path: "agent.yaml", text }, env).config.variables;
const AN_OBJECT = "names and values, as {env: prod} or env=prod,region=eu";

suite("variables of the agent's config", () => {
  test("are empty by default", () => {
    assert.deepEqual(variablesOf(""), {});
    assert.deepEqual(variablesOf("variables:\n  # env: prod\n"), {});
  });

  test("map names to strings", () => {
    assert.deepEqual(variablesOf("variables: {env: prod, shard: 007}"), { env: "prod", shard: "007" });
  });

  test("can be set by LOGAGENT_VARIABLES, which overrides the file", () => {
    const env = { LOGAGENT_VARIABLES: "env=test, region = eu=1" };
    assert.deepEqual(variablesOf("variables: {env: prod}", env), { env: "test", region: "eu=1" });
    assert.deepEqual(variablesOf("variables: {env: prod}", { LOGAGENT_VARIABLES: "" }), {});
  });

  const refused: [what: string, text: string, sentence: string][] = [
    ["no text", "{env: [a]}", 'field "variables.env" is a list, expected a string'],
    ["a list", "[a]", `field "variables" is a list, expected ${AN_OBJECT}`],
    ["a word", "prod", `field "variables" is a string, expected ${AN_OBJECT}`],
    ["a name with a hyphen", "{a-b: c}", 'field "variables.a-b" is a string, expected a name of 1 to 64'],
    ["the name of a built-in one", "{Hostname: c}", "expected a name other than hostname and ip"],
    [
      "names that differ by case",
      "{Env: a, env: b}",
      'expected a name other than "Env", because names are case-insensitive',
    ],
    [
      "a line end in a text",
      '{env: "a\\nb"}',
      "expected a string without line breaks or other control characters",
    ],
  ];
  for (const [what, text, sentence] of refused) {
    test(`reject ${what}`, () => {
      assert.throws(
        () => variablesOf(`variables: ${text}`),
        (error: Error) => error.message.includes(sentence),
      );
    });
  }
});
