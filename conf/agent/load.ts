import { readFile } from "node:fs/promises";
import { CodedError, fileProblem } from "../../base/errors.ts";
import { allowWarnings } from "../collect/warnings.ts";
import { prefixOfTemplate, reservedIdentity } from "../fleet/keys.ts";
import { coerceValue, isSection } from "../schema/coerce.ts";
import { decodeText } from "../schema/decode-text.ts";
import { type FieldIssue, parseFields } from "../schema/field-issues.ts";
import { fieldNamesAt, leafFields } from "../schema/schema-fields.ts";
import { missingSpaceHint } from "../schema/syntax-hints.ts";
import { readYaml, type YamlText } from "../schema/yaml.ts";
import {
  controlCharacters,
  loginIssues,
  misplacedCredentials,
  missingPassword,
  sharedIdentity,
  unverifiedBrokers,
} from "./checks.ts";
import { readCloudVariables } from "./cloud-variables.ts";
import { type AgentConfig, agentConfigSchema, isStandalone } from "./config.ts";
import { type Override, readOverrides } from "./env-overrides.ts";
import { ownPathWarnings, withAbsolutePaths } from "./paths.ts";
import { mergedVariables } from "./variables.ts";

/** An additional check on a config that has passed the schema. */
export type AgentConfigCheck = (config: AgentConfig) => readonly FieldIssue[];

export interface LoadedAgentConfig {
  readonly config: AgentConfig;
  /** Messages for the log. */
  readonly warnings: readonly string[];
  /** The subset of `warnings` about variables. */
  readonly variableWarnings: readonly string[];
}

export const FILE_BYTES_MAX = 1024 * 1024;
/** Keyed by dotted path. */
const OPTIONS = new Map(leafFields(agentConfigSchema).map((field) => [field.path.join("."), field]));

/**
 * Loads the agent's YAML file, applies the `LOGAGENT_*` overrides and reads the cloud variables. Throws CodedError
 * "EBADCONFIG" with the file, line, column and field of every error, or the variable that caused it.
 */
export async function loadAgentConfig(
  path: string,
  env: Readonly<Record<string, string | undefined>>,
  check?: AgentConfigCheck,
): Promise<LoadedAgentConfig> {
  const loaded = parseAgentConfig({ path, text: await readText(path) }, env, check);
  const { variables, warnings } = await readCloudVariables(loaded.config);
  const config = variables.size === 0 ? loaded.config : { ...loaded.config, cloudVariables: variables };
  return { ...loaded, config, warnings: [...loaded.warnings, ...warnings] };
}

/** Like {@link loadAgentConfig}, given the file's text, and without cloud variables. */
export function parseAgentConfig(
  file: { readonly path: string; readonly text: string },
  env: Readonly<Record<string, string | undefined>>,
  check: AgentConfigCheck = () => [],
): LoadedAgentConfig {
  const yaml = readYaml(file.text, { keepsSpelling: true });
  if ("problem" in yaml) throw badFile(file.path, [yaml.problem]);
  const source = { name: `config file ${file.path}`, path: file.path, placeOf: yaml.placeOf };
  return validate(toObject(file.path, yaml), source, env, check);
}

/** Like {@link loadAgentConfig}, for options that are in no file. Paths are relative to the working directory. */
export function loadOptions(
  options: Record<string, unknown>,
  env: Readonly<Record<string, string | undefined>>,
  check: AgentConfigCheck,
  place = "command line",
): LoadedAgentConfig {
  const source = { name: "these options", path: "agent.yaml", placeOf: () => place };
  return validate(options, source, env, check);
}

/** `path` is the base of relative paths. */
function validate(
  options: Record<string, unknown>,
  source: { readonly name: string; readonly path: string } & Pick<YamlText, "placeOf">,
  env: Readonly<Record<string, string | undefined>>,
  check: AgentConfigCheck,
): LoadedAgentConfig {
  const { overrides, unknown, quoted } = readOverrides(env);
  const written = coerceOptions(options);
  const input = withOverrides(written, overrides);
  const parsed = parseFields(agentConfigSchema, input, { hasSecrets: true });
  const badFields = (issues: readonly FieldIssue[]) =>
    badConfig(
      source.name,
      issues.map((issue) => `${placeOf(issue, source, overrides)}: ${issue.sentence}`),
      issues.map((issue) => variableOf(issue, overrides)).find((variable) => variable !== undefined),
    );
  // Entries have their own checks: a delimiter may be a tab, and a pattern may contain "password=".
  const withoutEntries = ({ collect: _, ...rest }: Record<string, unknown>) => rest;
  const misplaced = misplacedCredentials(withoutEntries(input));
  if (misplaced.length > 0) throw badFields(misplaced);
  if (parsed.kind === "invalid") throw badFields(parsed.issues);
  const config = withAbsolutePaths(parsed.value, source.path);
  const issues = [
    ...controlCharacters(withoutEntries(written)),
    ...groupsUnsupportedByKey(config),
    ...needlessStore(config, input),
    ...loginIssues(config),
    ...check(config),
  ];
  if (issues.length > 0) throw badFields(issues);
  const reserved = reservedIdentity(config.ip);
  const variableWarnings = [
    ...unknown.map((name) => `Environment variable ${name} is ignored: it matches no option`),
    ...quoted.map(
      (name) =>
        `Environment variable ${name} has quotes around its value, and they are used as part of the value`,
    ),
    ...mergedVariables(config),
  ];
  return {
    config,
    variableWarnings,
    warnings: [
      ...variableWarnings,
      ...sharedIdentity(config),
      ...(reserved === undefined ? [] : [`Choose another ip: ${reserved}`]),
      ...missingPassword(config),
      ...unverifiedBrokers(config),
      ...allowWarnings(config),
      ...ownPathWarnings(config),
    ],
  };
}

function groupsUnsupportedByKey({ groups, store }: AgentConfig): readonly FieldIssue[] {
  if (groups.length === 0 || prefixOfTemplate(store.key) !== undefined) return [];
  const sentence = `field "groups" requires a store.key that contains "/%s/", because group keys are stored under the same prefix as agent keys`;
  return [{ path: ["groups"], sentence }];
}

/** Otherwise an operator could believe that changes in the store reach this agent. */
function needlessStore(config: AgentConfig, input: Record<string, unknown>): readonly FieldIssue[] {
  const [option] = isSection(input.store) ? Object.keys(input.store) : [];
  if (!isStandalone(config) || option === undefined) return [];
  const local = config.collect === undefined ? "collectFile" : "collect";
  const sentence = `field "store.${option}" cannot be used with "${local}": the collect config comes from one or the other`;
  return [{ path: ["store", option], sentence }];
}

async function readText(path: string): Promise<string> {
  let bytes: Uint8Array;
  try {
    bytes = await readFile(path);
  } catch (error) {
    throw new CodedError("EBADCONFIG", `Cannot read config file ${path}: ${fileProblem(error)}`, {
      cause: error,
    });
  }
  if (bytes.byteLength > FILE_BYTES_MAX) {
    throw badFile(path, [`the file has ${bytes.byteLength} bytes, expected at most ${FILE_BYTES_MAX}`]);
  }
  const decoded = decodeText(bytes);
  if ("problem" in decoded) throw badFile(path, [decoded.problem]);
  return decoded.text;
}

function toObject(path: string, { value, placeOf: place }: YamlText): Record<string, unknown> {
  const object = value ?? {};
  if (isSection(object)) return object;
  const hint = typeof value === "string" ? missingSpaceHint(value) : undefined;
  if (hint !== undefined) throw badFile(path, [`${place([])}: ${hint}`]);
  // Don't echo the value: this may be the wrong file, such as a password file.
  const found = Array.isArray(value) ? "a list" : "a single value";
  throw badFile(path, [`the file contains ${found}, expected fields such as "store:" and "sink:"`]);
}

/** Coerces each option to its type. A section whose options are all commented out is null in YAML, and gets its defaults. */
function coerceOptions(
  object: Record<string, unknown>,
  path: readonly string[] = [],
): Record<string, unknown> {
  const options = Object.entries(object).map(([name, value]): [string, unknown] => {
    const at = [...path, name];
    if (at.join(".") === "sinks") return [name, coerceSinks(value)];
    if (fieldNamesAt(agentConfigSchema, at).length === 0) {
      const field = OPTIONS.get(at.join("."));
      return [name, field === undefined ? value : coerceValue(field, value)];
    }
    if (value === null) return [name, {}];
    return [name, isSection(value) ? coerceOptions(value, at) : value];
  });
  return Object.fromEntries(options);
}

function coerceSinks(sinks: unknown): unknown {
  if (!isSection(sinks)) return sinks ?? {};
  const coerced = (sink: unknown) => (isSection(sink) ? coerceOptions(sink, ["sink"]) : sink);
  return Object.fromEntries(Object.entries(sinks).map(([name, sink]) => [name, coerced(sink)]));
}

function withOverrides(
  input: Record<string, unknown>,
  overrides: readonly Override[],
): Record<string, unknown> {
  return overrides.reduce((object, { path, value }) => withValueAt(object, path, value), input);
}

function withValueAt(object: unknown, path: readonly string[], value: unknown): Record<string, unknown> {
  const fields = isSection(object) ? object : {};
  const [name = "", ...rest] = path;
  return { ...fields, [name]: rest.length === 0 ? value : withValueAt(fields[name], rest, value) };
}

function placeOf(issue: FieldIssue, yaml: Pick<YamlText, "placeOf">, overrides: readonly Override[]): string {
  const variable = variableOf(issue, overrides);
  return variable === undefined ? (yaml.placeOf(issue.path) ?? "the file") : `variable ${variable}`;
}

function variableOf(issue: FieldIssue, overrides: readonly Override[]): string | undefined {
  return overrides.find(({ path }) => path.every((name, depth) => issue.path[depth] === name))?.variable;
}

function badFile(path: string, problems: readonly string[]): CodedError<"EBADCONFIG"> {
  return badConfig(`config file ${path}`, problems);
}

function badConfig(name: string, problems: readonly string[], variable?: string): CodedError<"EBADCONFIG"> {
  return new CodedError("EBADCONFIG", `Cannot use ${name}: ${problems.join("; ")}`, { option: variable });
}
