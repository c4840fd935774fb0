import { readFileSync } from "node:fs";
import { errorMessage } from "../../base/errors.ts";
import { readBoolean } from "../schema/coerce.ts";
import { decodeText } from "../schema/decode-text.ts";
import { readYaml } from "../schema/yaml.ts";
import {
  type GivenValues,
  readConfigDocument,
  readEnvironment,
  readFlags,
  UsageError,
} from "./command-line.ts";
import { FLAGS_WITHOUT_EFFECT, OLD_CONFIG_KEYS } from "./etcd-flags.ts";
import { gatesWithoutEffect } from "./feature-gates.ts";
import { COMMAND_FLAGS, storeFlagsSchema } from "./flags.ts";
import { storeHelp } from "./help.ts";
import { idleFlags } from "./idle-flags.ts";
import { type StoreSettings, storeSettings } from "./settings.ts";
import { urlsWithoutTls } from "./tls.ts";

export type StoreCommand =
  | { readonly kind: "version" }
  | { readonly kind: "help"; readonly text: string }
  | { readonly kind: "run"; readonly settings: StoreSettings; readonly warnings: readonly ConfigWarning[] };

/** Settings that were ignored. They are logged once the logger exists. */
export interface ConfigWarning {
  readonly message: string;
  readonly names: readonly string[];
}

const without: ReadonlySet<string> = new Set([...FLAGS_WITHOUT_EFFECT, ...Object.keys(OLD_CONFIG_KEYS)]);

/**
 * Reads flags, `ETCD_*` variables and the config file with etcd's precedence: a flag overrides its variable, and a
 * config file replaces both. Throws UsageError.
 */
export function loadStoreConfig(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): StoreCommand {
  const flags = readFlags(argv);
  if (isTrue(flags, "help")) return { kind: "help", text: storeHelp() };
  if (isTrue(flags, "version")) return { kind: "version" };
  const variables = readEnvironment(environment);
  const warnings: ConfigWarning[] = [];
  const path = flags.get("config-file") ?? variables.given.get("config-file");
  const given =
    path === undefined ? new Map([...variables.given, ...flags]) : readConfigFile(String(path.value));
  if (path !== undefined) {
    const ignored = [...variables.given, ...flags].map(([, { origin }]) => origin);
    warn(
      warnings,
      "ignored flags and environment variables because --config-file is set",
      ignored.filter((origin) => origin !== path.origin),
    );
  }
  warn(warnings, "unknown ETCD_ variables", variables.unknown);
  const idle = [...given].filter(([name]) => without.has(name)).map(([, { origin }]) => origin);
  warn(warnings, "ignored etcd settings that have no effect in logstore", [...idle, ...idleGates(given)]);
  for (const [name, { value, origin }] of given) rejectRemovedFeature(name, value, origin);
  const effective = [...given].filter(([name]) => name in storeFlagsSchema.shape);
  const settings = storeSettings(new Map(effective));
  warn(
    warnings,
    "TLS flags are set, but these URLs do not use TLS because they start with http:// or unix://",
    urlsWithoutTls(settings.flags),
  );
  warn(
    warnings,
    "ignored flags that have no effect in this configuration",
    idleFlags(settings.flags).flatMap((name) => given.get(name)?.origin ?? []),
  );
  return { kind: "run", settings, warnings };
}

/** The given gates that have no effect, formatted as `--feature-gates LeaseCheckpoint`. */
function idleGates(given: GivenValues): readonly string[] {
  const gates = given.get("feature-gates");
  if (gates === undefined) return [];
  return gatesWithoutEffect(String(gates.value)).map((name) => `${gates.origin} ${name}`);
}

function warn(warnings: ConfigWarning[], message: string, names: readonly string[]): void {
  if (names.length > 0) warnings.push({ message, names });
}

function isTrue(given: GivenValues, name: string): boolean {
  const flag = given.get(name);
  if (flag === undefined) return false;
  const result = COMMAND_FLAGS.version.schema.safeParse(flag.value);
  if (!result.success)
    throw new UsageError(`Cannot use --${name} "${String(flag.value)}": expected true or false`);
  return result.data;
}

function readConfigFile(path: string): GivenValues {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw new UsageError(`Cannot use config file ${path}: ${errorMessage(error)}`, { cause: error });
  }
  const decoded = decodeText(bytes);
  const yaml = "problem" in decoded ? decoded : readYaml(decoded.text, { keepsSpelling: false });
  if ("problem" in yaml) throw new UsageError(`Cannot use config file ${path}: ${yaml.problem}`);
  return readConfigDocument(yaml.value, path);
}

/** Rejects a key for a removed feature, unless it is empty or false. */
function rejectRemovedFeature(name: string, value: unknown, origin: string): void {
  const reason = OLD_CONFIG_KEYS[name];
  if (reason === undefined) return;
  const text = typeof value === "object" ? JSON.stringify(value) : String(value);
  const isUnset = text === "" || text === "{}" || readBoolean(text) === false;
  if (!isUnset) throw new UsageError(`Cannot use ${origin}: ${reason}`);
}
