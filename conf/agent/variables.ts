import { z } from "zod";
import { BUILT_IN_VARIABLES } from "../collect/variables.ts";

export const VARIABLES_MAX = 256;
const VALUE_CHARACTERS_MAX = 1024;
const NAME = /^[A-Za-z_]\w{0,63}$/;
const NAME_EXPECTED = "a name of 1 to 64 characters (a-z A-Z 0-9 _) that does not start with a digit";
/** One item of `env=prod,region=eu`. */
const PAIR = /^\s*(\w+)\s*=(.*)$/s;

const value = z
  .custom<string>((given) => typeof given === "string", "a string")
  .refine((text) => text.length <= VALUE_CHARACTERS_MAX, `at most ${VALUE_CHARACTERS_MAX} characters`)
  .refine((text) => !/\p{Cc}/u.test(text), "a string without line breaks or other control characters");

const variables = z.record(z.string(), value).superRefine((given, context) => {
  const names = Object.keys(given);
  if (names.length > VARIABLES_MAX) {
    context.addIssue({ code: "custom", message: `at most ${VARIABLES_MAX} variables` });
  }
  const seen = new Map<string, string>();
  for (const name of names) {
    const refuse = (message: string) => context.addIssue({ code: "custom", path: [name], message });
    const other = seen.get(name.toLowerCase());
    if (!NAME.test(name)) refuse(NAME_EXPECTED);
    else if (BUILT_IN_VARIABLES.includes(name.toLowerCase())) {
      refuse(`a name other than ${BUILT_IN_VARIABLES.join(" and ")}, which are built in`);
    } else if (other !== undefined)
      refuse(`a name other than "${other}", because names are case-insensitive`);
    seen.set(name.toLowerCase(), name);
  }
});

/** Warns about values that contain another `name=value`, which suggests a separator other than a comma. */
export function mergedVariables(config: {
  readonly variables: Readonly<Record<string, string>>;
}): readonly string[] {
  return Object.entries(config.variables)
    .filter(([, text]) => /[;\s]\s*[A-Za-z_]\w*=/.test(text))
    .map(([name]) => `Variable ${name} has another name=value pair in its value: separate pairs with commas`);
}

/** A map of names to strings, or `name=text,name=text` from an environment variable. */
export const variablesField = z.preprocess((given, context) => {
  const found = typeof given === "string" ? fromPairs(given) : (given ?? {});
  if (typeof found === "object" && !Array.isArray(found)) return found;
  context.addIssue({
    code: "custom",
    message: "names and values, as {env: prod} or env=prod,region=eu",
  });
  return z.NEVER;
}, variables);

/** Undefined if `text` is not a list of pairs. */
function fromPairs(text: string): object | undefined {
  if (text.trim() === "") return {};
  const pairs = text.split(",").map((part) => PAIR.exec(part));
  if (pairs.includes(null)) return undefined;
  return Object.fromEntries(pairs.map((pair) => [pair?.[1], pair?.[2]?.trim()]));
}
