// The transforms that aren't scripts. Current versions of Vector have only `throttle` of these.
import { mapStrings } from "../../../../conf/collect/static-fields.ts";
import { REASONS, type Scope, Unsupported } from "../source/options.ts";
import type { Draft } from "../target/draft.ts";
import { NOT_JSON } from "../target/parsing.ts";
import type { Path } from "../target/record.ts";

type Transform = (transform: Scope, draft: Draft, line: Path) => void;

const TRANSFORMS: ReadonlyMap<string, Transform> = new Map(
  Object.entries<Transform>({
    add_fields: addFields,
    remove_fields: removeFields,
    json_parser: parseJson,
    throttle,
  }),
);

/** Why a transform can't be converted, or undefined if it can. */
export function refusalOf(transform: Scope): string | undefined {
  const type = transform.peek("type") ?? "";
  if (TRANSFORMS.has(type)) return undefined;
  if (type === "sample") return "set `sample` in the entries by hand";
  return /^(remap|lua|filter|(exclusive_)?route)$/.test(type)
    ? REASONS.script
    : "logagent has no equivalent of this transform";
}

/** `line` is the field in which the source puts the line. */
export function convertTransform(transform: Scope, draft: Draft, line: Path): void {
  draft.step(transform, () => TRANSFORMS.get(transform.required("type"))?.(transform, draft, line));
}

/** Throws Unsupported unless the text is the same for all records of a file. */
export function expandTemplate(template: string, draft: Draft): string {
  if (template.includes("%")) throw new Unsupported("logagent's topics and fields cannot contain a date");
  return template.replace(/\{\{\s*(.*?)\s*\}\}/g, (_, name: string) => {
    const text = draft.textOf(pathOf(name));
    if (text === undefined) throw new Unsupported(`the records have no field ${name}`);
    return text;
  });
}

/** A dot inside a key is quoted, or escaped in old versions. */
export function pathOf(name: string): Path {
  const keys = name.match(/"[^"]*"|(?:\\.|[^.])+/g) ?? [];
  return keys.map((key) => key.replace(/^"|"$|\\(?=\.)/g, ""));
}

function addFields(transform: Scope, draft: Draft): void {
  if (!transform.flag("overwrite", true)) throw new Unsupported("a static field cannot be a default");
  const fields = transform.at("fields");
  for (const option of fields.options) {
    const name = fields.nameOf(option);
    if (/\[|\.\d+\./.test(name)) throw new Unsupported("a static field cannot be an element of a list");
    fields.values(name);
    const value = mapStrings(option.value, (text) => expandTemplate(text, draft));
    draft.record.apply({ kind: "overwrite", path: pathOf(name), value });
  }
}

function removeFields(transform: Scope, { record }: Draft): void {
  for (const name of transform.list("fields")) {
    if (/[[\\]/.test(name)) throw new Unsupported("the importer converts only plain field names");
    record.apply({ kind: "discard", path: pathOf(name) });
  }
}

function parseJson(transform: Scope, draft: Draft, line: Path): void {
  const { parsing, record } = draft;
  const [field, target] = [transform.text("field"), transform.text("target_field")];
  parsing.requireUnparsedLine(field ? pathOf(field) : line);
  const replacesLine =
    transform.flag("overwrite_target") && target && record.find(pathOf(target))?.kind === "line";
  if (target && record.has(pathOf(target)) && !replacesLine)
    throw new Unsupported("its target_field exists already");
  if (transform.flag("drop_field", true) || replacesLine) record.apply({ kind: "removeLine" });
  parsing.parseLine({ preset: "json" }, target ? pathOf(target) : []);
  if (!target) record.apply({ kind: "demoteStatics", by: transform });
  transform.at("type").mark("differs", REASONS.collision);
  const dropInvalid = transform.at("drop_invalid");
  if (dropInvalid.flag()) {
    draft.drop({ kind: "line", pattern: NOT_JSON }, dropInvalid);
    dropInvalid.mark("differs", "a malformed object in braces is shipped, with `parse_error`");
  } else transform.at("type").mark("differs", REASONS.notJson);
}

function throttle(transform: Scope, draft: Draft): void {
  if (transform.either("key_field", "exclude").exists)
    throw new Unsupported("`rateLimit` is per entry, file, pod or namespace: set it by hand");
  draft.limitRate(
    Number(transform.required("threshold")) / Number(transform.required("window_secs")),
    transform.at("threshold"),
  );
}
