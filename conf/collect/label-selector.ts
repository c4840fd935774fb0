// Kubernetes label selectors, in the syntax of `kubectl --selector`.

export type Labels = Readonly<Record<string, string>>;

const KEY = String.raw`(?:[a-z0-9][a-z0-9.-]*/)?[A-Za-z0-9][\w.-]*`;
const VALUE = String.raw`[\w.-]*`;
const EXISTENCE = new RegExp(`^(?<not>!?) *(?<key>${KEY})$`);
const EQUALITY = new RegExp(`^(?<key>${KEY}) *(?:(?<not>!=)|==?) *(?<values>${VALUE})$`);
const SET = new RegExp(String.raw`^(?<key>${KEY}) +(?<not>not)?in *\((?<values>[\w., -]*)\)$`);

/** Undefined if the text is not a selector. As in Kubernetes, `!=` and `notin` also match if the label is absent. */
export function compileSelector(text: string): ((labels: Labels) => boolean) | undefined {
  const tests: ((labels: Labels) => boolean)[] = [];
  // A comma inside parentheses separates values, not requirements.
  for (const requirement of text.split(/,(?![^(]*\))/).map((one) => one.trim())) {
    const groups = (EXISTENCE.exec(requirement) ?? EQUALITY.exec(requirement) ?? SET.exec(requirement))
      ?.groups;
    if (groups === undefined) return undefined;
    const { key = "", not } = groups;
    const values = groups.values?.split(",").map((value) => value.trim());
    const has = (labels: Labels) =>
      Object.hasOwn(labels, key) && (values?.includes(labels[key] ?? "") ?? true);
    tests.push(not ? (labels) => !has(labels) : has);
  }
  return (labels) => tests.every((test) => test(labels));
}
