// Current versions of Vector have only `remap` and `throttle` of these transforms.
import { mapStrings } from "../../../../conf/collect/static-fields.ts";
import { isSection } from "../../../../conf/schema/coerce.ts";
import { startsWith } from "../../../pipeline/rules/schemas/layout.ts";
import { REASONS, type Scope, Unsupported } from "../source/options.ts";
import type { Draft } from "../target/draft.ts";
import { NOT_JSON } from "../target/parsing.ts";
import { hidesValue, type Path } from "../target/record.ts";
import { parseVrl, type Statement } from "./vrl.ts";

type Transform = (transform: Scope, draft: Draft, line: Path) => void;

const TRANSFORMS: ReadonlyMap<string, Transform> = new Map(
  Object.entries<Transform>({
    add_fields: addFields,
    remove_fields: removeFields,
    json_parser: parseJson,
    remap,
    throttle,
  }),
);

/** Why a transform can't be converted, or undefined if it can. */
export function refusalOf(transform: Scope): string | undefined {
  const type = transform.peek("type") ?? "";
  if (type === "remap") return refusalOfRemap(transform);
  if (TRANSFORMS.has(type)) return undefined;
  if (type === "sample") return "set `sample` in the entries by hand";
  return /^(lua|filter|(exclusive_)?route)$/.test(type)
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
  convertInvalidJson(transform, draft, transform.at("drop_invalid"));
}

function convertInvalidJson(transform: Scope, draft: Draft, dropInvalid: Scope): void {
  if (dropInvalid.flag()) {
    draft.drop({ kind: "line", pattern: NOT_JSON }, dropInvalid);
    dropInvalid.mark("differs", "a malformed object in braces is shipped, with `parse_error`");
  } else transform.at("type").mark("differs", REASONS.notJson);
}

function refusalOfRemap(transform: Scope): string | undefined {
  const source = transform.peek("source");
  if (source === undefined) return "the importer reads VRL only from `source`";
  if (transform.isOn("reroute_dropped")) return "the importer does not convert the output `dropped`";
  try {
    parseVrl(source);
    return undefined;
  } catch (error) {
    if (error instanceof Unsupported) return error.message;
    throw error;
  }
}

function remap(transform: Scope, draft: Draft): void {
  for (const [index, statement] of parseVrl(transform.text("source") ?? "").entries()) {
    try {
      applyStatement(statement, transform, draft);
    } catch (error) {
      if (!(error instanceof Unsupported)) throw error;
      reportPartial(transform, `statement ${index + 1} is left out (${error.message})`);
      draft.record.apply({ kind: "addUnknown" });
    }
  }
  transform.markRest(
    "unnecessary",
    "it does not affect these statements",
    /^(drop_on_(error|abort)|reroute_dropped|timezone|metric_tag_values)$/,
  );
}

function applyStatement(statement: Statement, transform: Scope, draft: Draft): void {
  const { record } = draft;
  switch (statement.kind) {
    case "set": {
      const { path, value } = statement;
      // VRL replaces an object, whereas `overwrite` merges.
      reportParsedParent(path, transform, draft);
      clearField(path, draft, hidesValue(statement) ? "discard" : "remove");
      if (hasEmptyObject(value)) transform.at("source").mark("differs", "an empty object is omitted");
      record.apply({ kind: "overwrite", path, value });
      return;
    }
    case "delete":
      record.apply({ kind: "discard", path: statement.path });
      return;
    case "move":
    case "copy": {
      const { kind, from, to } = statement;
      if (startsWith(from, to) && startsWith(to, from)) return;
      if (startsWith(from, to) || startsWith(to, from))
        throw new Unsupported("the importer does not move a field into or out of itself");
      if (!record.hasAlways(from))
        transform.at("source").mark("differs", "a field that is set from a missing one is absent, not null");
      const isMovedLine = kind === "move" && record.candidates(from).some((one) => one.kind === "line");
      if (record.chosenBy(from) !== undefined && !isMovedLine)
        throw new Unsupported(`${from.join(".")} may or may not come from the merged JSON`);
      reportParsedParent(to, transform, draft);
      clearField(to, draft);
      record.apply(kind === "move" ? { kind: "rename", from, to, others: "moved" } : { kind, from, to });
      return;
    }
    case "parse":
    case "merge":
      draft.parsing.requireUnparsedLine(statement.from);
      if (statement.kind === "merge") mergeJson(statement.from, transform, draft);
      else assignJson(statement, draft);
      convertInvalidJson(transform, draft, transform.at("drop_on_error"));
      if (!transform.isOn("drop_on_error"))
        transform.at("source").mark("differs", "the other statements also apply to a line that is not JSON");
      return;
    default:
      statement satisfies never;
  }
}

/** VRL replaces a parent that is not an object, and only the line decides that. */
function reportParsedParent(path: Path, transform: Scope, { record }: Draft): void {
  const parent = path.slice(0, -1);
  if (record.mayBeParsedMember(parent))
    reportPartial(transform, `a line's own ${parent.join(".")} stays if it is not an object`);
}

/** Removes what an assignment replaces: the field, and any scalar in place of one of its parents. */
function clearField(path: Path, { record }: Draft, kind: "remove" | "discard" = "remove"): void {
  const scalar = record.fields.find(
    ({ path: own, origin }) => startsWith(path, own) && !("isOpen" in origin && origin.isOpen),
  );
  const replaced = scalar?.path ?? path;
  if (record.candidates(replaced).length > 0) record.apply({ kind, path: replaced });
}

function assignJson({ from, to }: Readonly<Record<"from" | "to", Path>>, draft: Draft): void {
  const { record, parsing } = draft;
  if (to.length === 0 && !draft.hasState)
    throw new Unsupported("the importer cannot replace all fields of a journal or syslog message");
  if (to.length === 0) record.apply({ kind: "keep", paths: [from] });
  if (startsWith(from, to)) record.apply({ kind: "removeLine" });
  if (to.length > 0) clearField(to, draft);
  parsing.parseLine({ preset: "json" }, to);
}

function mergeJson(line: Path, transform: Scope, { record, parsing }: Draft): void {
  const origins = record.fields.map(({ origin }) => origin).filter(({ kind }) => kind !== "static");
  const hasCopy = new Set(origins).size < origins.length;
  if (hasCopy) reportPartial(transform, "merged JSON cannot replace only one of a field and its copy");
  parsing.parseLine({ preset: "json" }, []);
  record.apply({ kind: "demoteLine", path: line, by: transform });
  for (const { path, origin } of record.fields) {
    if (origin.kind === "parsed") continue;
    const isSourceMetadata = path.length === 0 || path[0] === "kubernetes";
    if (isSourceMetadata) transform.at("type").mark("differs", REASONS.collision);
    else if (path.length === 1) record.apply({ kind: "demote", path, by: transform });
    else reportPartial(transform, `a line's own ${path[0]} does not replace that object`);
  }
}

/** Unlike throwing Unsupported, this still converts the statements, which may mask or delete a secret. */
function reportPartial(transform: Scope, reason: string): void {
  transform.at("source").mark("unsupported", `converted in part: ${reason}`);
}

function hasEmptyObject(value: unknown): boolean {
  return isSection(value) && (Object.keys(value).length === 0 || Object.values(value).some(hasEmptyObject));
}

function throttle(transform: Scope, draft: Draft): void {
  if (transform.either("key_field", "exclude").exists)
    throw new Unsupported("`rateLimit` is per entry, file, pod or namespace: set it by hand");
  draft.limitRate(
    Number(transform.required("threshold")) / Number(transform.required("window_secs")),
    transform.at("threshold"),
  );
}
