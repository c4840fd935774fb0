import { redactName } from "../../base/text/redact.ts";
import { coerceValue, splitList } from "../schema/coerce.ts";
import { isQuoted, variableText, withoutLineEnd } from "../schema/env-values.ts";
import { isSecretField } from "../schema/field-issues.ts";
import { legacyDataDir } from "../schema/legacy-data-dir.ts";
import { type LeafField, leafFields } from "../schema/schema-fields.ts";
import { agentConfigSchema } from "./config.ts";

const PREFIX = "LOGAGENT_";
/** `LOGAGENT_*` variables that are not config options. */
const OTHER_VARIABLES: ReadonlySet<string> = new Set(["LOGAGENT_CONFIG"]);

export interface Override {
  readonly variable: string;
  readonly path: readonly string[];
  readonly value: unknown;
}

/** The environment variable for an option: `["sink", "createTopics"]` → `LOGAGENT_SINK_CREATE_TOPICS`. */
export function variableName(path: readonly string[]): string {
  return (
    PREFIX + path.map((name) => name.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()).join("_")
  );
}

/** These options hold objects, which a variable can't express. */
export function hasVariable([name]: readonly string[]): boolean {
  return name !== "collect" && name !== "sinks";
}

/**
 * Reads the `LOGAGENT_*` overrides, leaving validation to the schema. Lists are comma-separated. `unknown` has the
 * variables that match no option, which is only a warning because container platforms inject some. `quoted` has the
 * passwords in quotes, which are kept as part of the value.
 */
export function readOverrides(env: Readonly<Record<string, string | undefined>>): {
  readonly overrides: readonly Override[];
  readonly unknown: readonly string[];
  readonly quoted: readonly string[];
} {
  const fields = new Map(
    leafFields(agentConfigSchema)
      .filter(({ path }) => hasVariable(path))
      .map((field) => [variableName(field.path), field]),
  );
  const overrides: Override[] = [];
  const unknown: string[] = [];
  const quoted: string[] = [];
  for (const [variable, text] of Object.entries(env)) {
    if (text === undefined || !variable.startsWith(PREFIX) || OTHER_VARIABLES.has(variable)) continue;
    const field = fields.get(variable);
    if (field === undefined) {
      unknown.push(redactName(variable));
      continue;
    }
    if (isSecretField(field.path) && isQuoted(text)) quoted.push(variable);
    overrides.push({ variable, path: field.path, value: cleanValue(field, text) });
  }
  return { overrides, unknown, quoted };
}

function cleanValue(field: LeafField, text: string): unknown {
  if (isSecretField(field.path)) return withoutLineEnd(text);
  const meant = variableText(text);
  if (field.path[0] === "dataDir") return legacyDataDir(text, meant);
  return field.kind === "list" ? listOf(meant) : coerceValue(field, meant);
}

/** Accepts `a,b`, `["a","b"]` and `[a, b]`. */
function listOf(text: string): unknown {
  if (/^\[\s*".*"\s*\]$/s.test(text)) {
    try {
      return JSON.parse(text);
    } catch {
      // Not JSON: parse it as a plain list, and let the schema reject it.
    }
  }
  const [, inner = text] = /^\[([^[\]]*[,/:][^[\]]*)\]$/s.exec(text) ?? [];
  return splitList(inner).map((item) => variableText(item.replace(/^-\s+/, "")));
}
