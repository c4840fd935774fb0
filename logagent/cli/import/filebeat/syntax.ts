// How Filebeat types the values in its config. See elastic/go-ucfg and go-yaml v2.
import type { Scalar } from "yaml";
import type { ConfigFile } from "../source/config-files.ts";
import type { Option } from "../source/options.ts";
import { type Environment, expandOption } from "../source/variables.ts";
import { yamlOptions } from "../source/yaml-options.ts";

/** `${NAME}`, `${NAME:default}` and `${NAME:?message}`. A default may contain one further variable. */
const VARIABLE =
  /\$(?<escaped>\$\{)|\$\{(?<name>[\w.-]+)(?::\?[^}]*|:(?<fallback>(?:\$\{[^}]*\}|[^}])*))?\}/g;
/** An item of a comma-separated list. */
const ITEM = /\s*(?:"([^"]*)"|'([^']*)'|([^,]+))\s*(?:,|$)/g;

/** Filebeat reads YAML 1.1, which has more booleans and octal numbers. */
export function readOptions(file: ConfigFile): Option[] {
  return yamlOptions(file, ({ type, value, source = "" }: Scalar) => {
    if (type !== "PLAIN") return value;
    if (/^(y|Y|yes|Yes|YES|on|On|ON)$/.test(source)) return true;
    if (/^(n|N|no|No|NO|off|Off|OFF)$/.test(source)) return false;
    return octalOf(source) ?? value;
  });
}

/** Filebeat parses a value again after it has expanded a variable, so the result can be a list, number or boolean. */
export function expandVariables(option: Option, variables: Environment): Option {
  const expanded = expandOption(option, VARIABLE, variables);
  const written = [option.value].flat();
  const items = [expanded.value]
    .flat()
    .map((item, index) => (/(?<!\$)\$\{/.test(String(written[index])) ? parseValue(String(item)) : item));
  return { ...expanded, value: Array.isArray(option.value) ? items.flat() : items[0] };
}

function parseValue(text: string): unknown {
  const [, listed] = /^\s*\[(.*)\]\s*$/s.exec(text) ?? [];
  const items = [...(listed ?? text).matchAll(ITEM)].map(
    ([, double, single, plain = ""]) => double ?? single ?? parseScalar(plain.trim()),
  );
  return listed === undefined && items.length <= 1 ? (items[0] ?? text) : items;
}

function parseScalar(text: string): unknown {
  if (/^(t|T|true|True|TRUE|on|ON)$/.test(text)) return true;
  if (/^(f|F|false|False|FALSE|off|OFF)$/.test(text)) return false;
  // Longer numbers would lose digits.
  return octalOf(text) ?? (/^-?\d{1,15}(\.\d{1,15})?$/.test(text) ? Number(text) : text);
}

function octalOf(text: string): number | undefined {
  return /^0[0-7]{1,15}$/.test(text) ? Number.parseInt(text, 8) : undefined;
}
