import { hasVariable, variableName } from "../../conf/agent/env-overrides.ts";
import { agentOptions, inlineYaml, type Option, typeText } from "./config-options.ts";

const HEAD = [
  "# yaml-language-server: $schema=../../schemas/agent.schema.json",
  "# Every option of the agent config, with its default. Your own file needs only the options that you change.",
  "# The environment variable in brackets overrides the file. In a variable, separate list items with commas.",
  "# Generated from the schemas in conf/agent by `npm run generate:docs`.",
];
const LINE_COLUMNS_MAX = 120;

/** Generates conf/examples/agent.yaml from the schema: every option with its default and description. */
export function exampleAgentConfig(): string {
  return `${[...HEAD, ...sectionLines(agentOptions(), [])].join("\n")}\n`;
}

function sectionLines(section: Option, parents: readonly string[]): string[] {
  const indent = "  ".repeat(parents.length);
  return Object.entries(section.properties ?? {}).flatMap(([name, option]) => {
    const path = [...parents, name];
    const lead = [...(parents.length === 0 ? [""] : []), ...comment(option.description ?? "", indent)];
    if (option.properties !== undefined) return [...lead, `${indent}${name}:`, ...sectionLines(option, path)];
    return [
      ...lead,
      `${indent}# ${typeText(name, option).replaceAll("`", "")}${hasVariable(path) ? ` [${variableName(path)}]` : ""}`,
      option.default === undefined
        ? `${indent}# ${name}:`
        : `${indent}${name}: ${inlineYaml(option.default)}`,
    ];
  });
}

function comment(text: string, indent: string): string[] {
  const width = LINE_COLUMNS_MAX - `${indent}# `.length;
  const lines = text.match(new RegExp(`\\S.{0,${width - 1}}(?= |$)`, "g")) ?? [];
  return lines.map((line) => `${indent}# ${line}`);
}
