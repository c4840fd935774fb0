// Runs every config example in the manual through the real parser and the JSON Schema. Examples are recognized by their
// fields, so one that is incomplete or wrong on purpose belongs in a `text` block.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { agentConfigSchema } from "../../../conf/agent/config.ts";
import { parseAgentConfig } from "../../../conf/agent/load.ts";
import { parseCollectConfig } from "../../../conf/collect/parse-config.ts";
import { entryChecks } from "../../../logagent/control/config/entry-checks.ts";
import { compileAllowList } from "../../../logagent/files/open.ts";
import { root } from "../../../scripts/build/dependency-cache.js";
import { collectConfigsIn, FILE_KINDS, type FileKind, schemaError } from "../scripts/generate/validators.ts";

interface Example {
  readonly kind: FileKind;
  readonly text: string;
}

const BLOCK = /^( *)```(\w+)\n(.*?)^\1```/gms;
const ENTRY = /^\s*\[.*"(?:path|journal|syslog)":/s;
const PUT = /collect_config[\s\\]+'(\[.*?\])'/gs;
const FLEET_FIELD = /^(?:hosts:|groups:\n +[\w.-]+:)/m;
const AGENT_FIELD = new RegExp(`^(?:${Object.keys(agentConfigSchema.shape).join("|")}):`, "m");

const pages = ["README.md", ...globSync("docs/**/*.md", { cwd: root }).sort()]
  .map((page) => ({ page, examples: examplesIn(readFileSync(path.join(root, page), "utf8")) }))
  .filter(({ examples }) => examples.length > 0);

test("the manual has examples of each config file", () => {
  const examples = pages.flatMap((one) => one.examples);
  for (const kind of FILE_KINDS) assert.ok(examples.filter((one) => one.kind === kind).length > 1, kind);
});

for (const page of ["README.md", "docs/guides/rollouts.md"])
  test(`the agent of the tutorial in ${page} may read the rotated files of its log`, () => {
    const text = readFileSync(path.join(root, page), "utf8");
    const [, names] = /allow: \[["']\$PWD.*\/(.+?)["']\]/.exec(text) ?? [];
    assert.ok(names !== undefined);
    const { allows } = compileAllowList([`/logs/${names}`]);
    for (const name of ["app.log", "app.log.1", "app.log.2.gz", "app.log-20270101"])
      assert.ok(allows(`/logs/${name}`), name);
  });

for (const { page, examples } of pages)
  test(`the config examples in ${page} are valid, and cause no warnings`, () => {
    const agents = examples.flatMap(({ kind, text }) => (kind === "agent" ? loadAgent(text) : []));
    assert.deepEqual(
      agents.flatMap(({ warnings }) => warnings),
      [],
    );
    // An example may read any path, and use the variables and sinks that its page defines.
    const agent = {
      ...agentConfigSchema.parse({ allow: ["/**"] }),
      variables: Object.assign({}, ...agents.map(({ config }) => config.variables)),
      sinks: Object.assign({}, ...agents.map(({ config }) => config.sinks)),
    };
    for (const { kind, text } of examples) {
      assert.equal(schemaError(kind, text), undefined, text);
      for (const list of kind === "agent" ? [] : collectConfigsIn(kind, text))
        assert.deepEqual(
          parseCollectConfig(Buffer.from(list), { checks: entryChecks(agent) }).warnings,
          [],
          text,
        );
    }
  });

function loadAgent(text: string) {
  return parseAgentConfig({ path: "/etc/logagent/agent.yaml", text }, {});
}

function examplesIn(page: string): Example[] {
  return [...page.matchAll(BLOCK)].flatMap(([, indent = "", language, indented = ""]): Example[] => {
    const text = indented.replace(new RegExp(`^${indent}`, "gm"), "");
    if (language === "sh")
      return [...text.matchAll(PUT)].map(([, list = ""]) => ({ kind: "collect-config", text: list }));
    if (language === "json")
      return ENTRY.test(text) && /"(?:topic|off)":/.test(text) ? [{ kind: "collect-config", text }] : [];
    if (language !== "yaml") return [];
    if (FLEET_FIELD.test(text)) return [{ kind: "fleet", text }];
    return AGENT_FIELD.test(text) ? [{ kind: "agent", text }] : [];
  });
}
