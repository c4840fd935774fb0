import type { Option } from "commander";
import { variableText, withoutLineEnd } from "../../conf/schema/env-values.ts";
import { isOneEditAway } from "../../conf/schema/suggestions.ts";
import { UsageError } from "../errors.ts";
import { parseBoolean } from "../format/go-text.ts";
import type { Io } from "./io.ts";

const PREFIX = "ETCDCTL_";
/** Variables without a matching global option. */
const OTHERS = ["ETCDCTL_API", "ETCDCTL_CLUSTER", "ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"];
/** Spaces and quotes are significant in these values. */
const SECRETS = ["--user", "--password"];

/** `ETCDCTL_DIAL_TIMEOUT` for `--dial-timeout`. */
export function variableOf(option: Option): string {
  return `${PREFIX}${option.long?.slice(2).toUpperCase().replaceAll("-", "_")}`;
}

/** Parses a variable's value, stripping a trailing newline and surrounding quotes. Throws UsageError. */
export function valueOfVariable(option: Option, raw: string): string | boolean {
  if (SECRETS.includes(option.long ?? "")) return withoutLineEnd(raw);
  const text = variableText(raw);
  if (!option.isBoolean()) return text;
  try {
    return parseBoolean(text);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(
      `invalid argument ${JSON.stringify(raw)} for ${variableOf(option)}: expected true or false`,
    );
  }
}

/** Warns of unknown variables that look like a typo, such as `ETCDCTL_ENDPOINT`. */
export function warnOfMistypedVariables(
  options: readonly Option[],
  { env, err }: Pick<Io, "env" | "err">,
): void {
  const known = [...options.filter((option) => !option.negate).map(variableOf), ...OTHERS];
  for (const name of Object.keys(env)) {
    if (!name.startsWith(PREFIX) || known.includes(name)) continue;
    const meant = known.find((one) => isOneEditAway(one.replaceAll("_", ""), name.replaceAll("_", "")));
    if (meant !== undefined) err(`Warning: unknown environment variable ${name}, did you mean ${meant}?\n`);
  }
}
