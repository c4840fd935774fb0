import { overlaps } from "../../../../conf/collect/common-fields.ts";
import type { FieldType } from "../../../../conf/collect/parse/expressions.ts";
import { REASONS, type Scope, Unsupported } from "../source/options.ts";
import type { Draft } from "../target/draft.ts";
import { addDockerMetadata, hasDockerLayout, isDockerLog } from "../target/metadata.ts";
import { matchesPattern, not, type Predicate } from "../target/predicates.ts";
import type { Path, RecordModel, Step } from "../target/record.ts";
import { dissect } from "./dissect.ts";
import { AlwaysFails, isAbsent } from "./failures.ts";
import { isGuard } from "./guards.ts";
import { hostMetadata, isCloudHost, utcOffset } from "./host.ts";
import { addKubernetesMetadata } from "./kubernetes.ts";
import { replace } from "./replace.ts";
import { timestamp } from "./timestamp.ts";
import { claimUnknownOfProcessor } from "./unknown-options.ts";
import { addFields, addTags, convertCondition, pathOf } from "./values.ts";

type Processor = (options: Scope, draft: Draft) => void;

/** Filebeat adds these fields when it encodes an event, so no processor removes them. */
const PROTECTED = ["@timestamp", "@metadata", "type"];
const COLLISION_NOTE =
  "a key that the record has already gets a leading underscore, unless it is in `overwriteFields`";
const CONVERT_TYPES: ReadonlyMap<string, FieldType> = new Map([
  ["string", "string"],
  ["integer", "integer"],
  ["long", "integer"],
  ["float", "float"],
  ["double", "float"],
  ["boolean", "boolean"],
]);

const PROCESSORS: ReadonlyMap<string, Processor> = new Map(
  Object.entries<Processor>({
    add_fields: (options, { record }) =>
      addFields(options.at("fields"), record, pathOf(options.text("target") ?? "fields"), "overwrite"),
    add_labels: addLabels,
    add_tags: (options, { record }) =>
      addTags(options.list("tags"), record, pathOf(options.text("target") ?? "tags")),
    drop_fields: dropFields,
    include_fields: (options, { record }) =>
      record.apply({ kind: "keep", paths: [...options.list("fields"), ...PROTECTED].map(pathOf) }),
    rename: renameOrCopy,
    copy_fields: renameOrCopy,
    convert: convertFields,
    decode_json_fields: decodeJsonFields,
    dissect,
    replace,
    timestamp,
    add_host_metadata: addHostMetadata,
    add_locale: (options, { record }) => {
      if ((options.text("format") ?? "offset") !== "offset")
        throw new Unsupported("put the time zone's abbreviation in `fields`");
      record.apply({ kind: "set", path: ["event", "timezone"], value: utcOffset() });
      options.mark("differs", "`fields` has this host's offset as of now, without daylight saving changes");
    },
    add_cloud_metadata: (options) => {
      if (isCloudHost())
        throw new Unsupported("logagent doesn't query cloud metadata: put the values in `fields`");
      options.mark("unnecessary", "this host's firmware names no cloud provider, so it adds nothing here");
    },
    add_docker_metadata: (options, draft) => {
      // Filebeat takes the container's ID from this component of the path.
      const idIndex = Number(options.peek("match_source_index") ?? 4);
      const hasId = hasDockerLayout(draft) && draft.settings.path?.split("/").length === idIndex + 3;
      if (!isDockerLog(draft) && !hasId) {
        options.mark("unnecessary", "it adds nothing to a file outside Docker's directory");
        return;
      }
      // Claiming the processor replaces the verdict from an input outside that directory.
      options.values();
      if (draft.record.has(["docker", "container", "labels"]))
        options.mark("differs", "the labels are in the record only once");
      else addDockerMetadata(draft);
      if (options.isOn("labels.dedot")) options.text("labels.dedot");
      options.markRest(
        "unnecessary",
        "logagent reads the metadata from the file beside the log",
        /^(host|ssl\.|cleanup_timeout|system\.hostfs|match_(source|short_id|pids|fields))/,
      );
    },
    add_kubernetes_metadata: addKubernetesMetadata,
    rate_limit: (options, draft) => {
      const [, count, unit] = /^([\d.]+)\/([smh])$/.exec(options.required("limit")) ?? [];
      if (unit === undefined || options.at("fields").exists)
        throw new Unsupported("`rateLimit` is per entry, file, pod or namespace: set it by hand");
      draft.limitRate(Number(count) / 60 ** "smh".indexOf(unit), options.at("limit"));
    },
    script: () => {
      throw new Unsupported(REASONS.script);
    },
  }),
);

export function convertProcessors(list: Scope, draft: Draft): void {
  list.values();
  for (const item of list.children()) draft.step(item, () => convertItem(item, draft));
}

/** Parses the line as JSON. `options` has the keys that all of Filebeat's JSON decoders share. */
export function parseJson(
  options: Scope,
  draft: Draft,
  { target, keepsLine }: { readonly target: Path; readonly keepsLine: boolean },
): void {
  const { record } = draft;
  draft.parsing.requireUnparsedLine(["message"]);
  const overwrites = options.flag("overwrite_keys") && target.length === 0;
  if (!keepsLine) record.apply({ kind: "removeLine" });
  draft.parsing.parseLine(
    { preset: "json", ...(options.flag("expand_keys") && { expandKeys: true }) },
    target,
  );
  // An input decodes before Filebeat adds `fields`, and a processor afterwards.
  if (keepsLine && overwrites) {
    options
      .at("overwrite_keys")
      .mark(
        "differs",
        "a later step that copies or parses `message` skips the lines whose JSON has no `message`",
      );
    record.apply({ kind: "demoteStatics", by: options.at("overwrite_keys") });
    record.apply({ kind: "demoteLine", path: ["message"], by: options });
  }
  options.mark("differs", "a line that is not JSON gets `logagent.parse_error`, not `error`");
  if (target.length === 0) {
    if (overwrites) draft.settings.timeField = "@timestamp";
    // Filebeat never copies these two, and keeps its own `message` unless it may overwrite it.
    for (const name of ["@timestamp", "@metadata", ...(keepsLine && !overwrites ? ["message"] : [])])
      record.apply({ kind: "removeParsed", path: [name] });
    options.mark("differs", COLLISION_NOTE);
  }
  claimDecoderOptions(options);
}

/** With `isFollowed`, the item is in a branch of an `if`, and its failure would skip the rest of that branch. */
function convertItem(item: Scope, draft: Draft, isFollowed = false): void {
  if (item.at("if").exists) convertIf(item, draft, isFollowed);
  else
    for (const options of item.children())
      convertProcessor(options, draft, { when: options.at("when"), isFollowed });
}

function convertIf(item: Scope, draft: Draft, isFollowed: boolean): void {
  const [when, ifTrue, ifFalse] = [item.at("if"), item.at("then"), item.at("else")];
  const only = onlyProcessorOf(ifTrue);
  if (only !== undefined && !ifFalse.exists) {
    convertProcessor(only, draft, { when, isFollowed });
    return;
  }
  const matches = convertCondition(when, draft.record);
  const dropping = [ifTrue, ifFalse].find((branch) => onlyProcessorOf(branch)?.name === "drop_event");
  const skipped = dropping ?? (constantOf(matches, draft) ? ifFalse : ifTrue);
  if (dropping === undefined) skipped.mark("unnecessary", "its branch applies to no input");
  else {
    dropping.mark("converted");
    draft.filter(dropping === ifTrue ? matches : not(matches), when);
  }
  const steps = itemsOf(skipped === ifTrue ? ifFalse : ifTrue);
  for (const step of steps)
    draft.step(step, () => convertItem(step, draft, isFollowed || step !== steps.at(-1)));
}

/** A branch is a list of processors, or just one. */
function itemsOf(branch: Scope): Scope[] {
  return branch.at("0").exists ? branch.children() : [branch];
}

/** Undefined if the branch has several processors, or a further condition. */
function onlyProcessorOf(branch: Scope): Scope | undefined {
  const [first, ...others] = itemsOf(branch).flatMap((item) => item.children());
  return others.length > 0 || first?.at("when").exists ? undefined : first;
}

function convertProcessor(
  options: Scope,
  draft: Draft,
  { when, isFollowed }: { readonly when: Scope; readonly isFollowed: boolean },
): void {
  if (options.name === "drop_event") {
    options.values();
    draft.filter(convertCondition(when, draft.record), options);
    return;
  }
  if (!isGuard(when, options, draft) && !constantOf(convertCondition(when, draft.record), draft)) {
    options.markRest("unnecessary", "its condition is true for no input");
    return;
  }
  const convert = PROCESSORS.get(options.name);
  if (convert === undefined) throw new Unsupported("logagent has no equivalent of this processor");
  try {
    convert(options, draft);
  } catch (error) {
    if (!(error instanceof AlwaysFails)) throw error;
    const failure = `it fails for every line in Filebeat, because ${error.message}`;
    if (isFollowed)
      throw new Unsupported(`${failure}, so the rest of its branch never runs: remove those steps`);
    options.mark("differs", `${failure}, so it is left out, and the records get no error or flag`);
  }
  options.markRest("converted", undefined, /^$/);
  options.markRest(
    "converted",
    "logagent skips missing fields and keeps failed lines",
    /^(ignore_missing|ignore_failure|fail_on_error)$/,
  );
  options.markRest("unnecessary", "it only names the processor in Filebeat's log", /^(id|tag)$/);
  claimUnknownOfProcessor(options);
}

function constantOf(predicate: Predicate, draft: Draft): boolean {
  if (typeof predicate === "boolean") return predicate;
  if (draft.hasDropped(predicate)) return false;
  if (draft.hasDropped(not(predicate))) return true;
  throw new Unsupported(REASONS.lineCondition);
}

/** Filebeat turns each label into a string. */
function addLabels(options: Scope, { record }: Draft): void {
  const labels = options.at("labels");
  for (const option of labels.options) {
    const name = labels.nameOf(option);
    const texts = labels.list(name);
    const isList = Array.isArray(option.value);
    const value = isList ? texts : texts[0];
    if (texts.length > 0) record.apply({ kind: "overwrite", path: ["labels", ...pathOf(name)], value });
    if (isList || name.includes("."))
      labels.at(name).mark("differs", "a list or object is not flattened into keys with dots");
  }
}

function dropFields(options: Scope, { record }: Draft): void {
  const pathsBelow = (parent: Path): Path[] =>
    record.keys(parent).flatMap((key) => [[...parent, key], ...pathsBelow([...parent, key])]);
  for (const name of options.list("fields")) {
    const [, pattern] = /^\/(.+)\/$/.exec(name) ?? [];
    if (pattern !== undefined) {
      const matching = pathsBelow([]).filter(
        (path) => !path[0]?.startsWith("@") && matchesPattern(pattern, path.join(".")),
      );
      for (const path of matching) record.apply({ kind: "discard", path });
    } else if (!PROTECTED.includes(name)) record.apply({ kind: "discard", path: pathOf(name) });
  }
}

function renameOrCopy(options: Scope, { record }: Draft): void {
  const failure = certainFailure(options, record);
  if (failure !== undefined) throw new AlwaysFails(failure);
  const pairs = options.at("fields").children();
  const canRollBack =
    pairs.length > 1 && options.isOn("fail_on_error", true) && !options.isOn("ignore_missing");
  for (const pair of pairs) {
    const [from, to] = [pathOf(pair.required("from")), pathOf(pair.required("to"))];
    const isMissing = record.find(from) === undefined;
    if (canRollBack && record.find(from)?.kind === "parsed")
      pair.mark("differs", "if a line lacks this field, the other pairs still apply to it");
    const isTaken = record.has(to);
    if (options.isOn("fail_on_error", true) && (isTaken || (isMissing && !options.isOn("ignore_missing")))) {
      const cause = isTaken ? `${to.join(".")} exists already` : `${from.join(".")} doesn't exist`;
      throw new Unsupported(`${cause}, so it fails in Filebeat`);
    }
    const step: Step =
      options.name === "rename" ? { kind: "rename", from, to, others: "moved" } : { kind: "copy", from, to };
    const steps = isMissing || isTaken ? [] : [step];
    record.apply({ kind: "choose", path: to, sources: [to, from], steps, by: pair });
  }
}

/** With fail_on_error, one failing pair rolls back the others. */
function certainFailure(options: Scope, record: RecordModel): string | undefined {
  if (!options.isOn("fail_on_error", true)) return undefined;
  const changed: string[] = [];
  const isUnchanged = (name: string) => !changed.some((other) => overlaps(name, other));
  for (const pair of options.at("fields").children()) {
    const [from, to] = [pair.required("from"), pair.required("to")];
    if (isUnchanged(to) && record.hasAlways(pathOf(to))) return `${to} exists already`;
    if (isUnchanged(from) && !options.isOn("ignore_missing") && isAbsent(pathOf(from), record))
      return `${from} doesn't exist`;
    changed.push(from, to);
  }
  return undefined;
}

function convertFields(options: Scope, draft: Draft): void {
  const { record } = draft;
  const renames = options.text("mode") === "rename";
  for (const item of options.at("fields").children()) {
    const from = pathOf(item.required("from"));
    const [target, written] = [item.text("to"), item.text("type")];
    const origin = record.find(from);
    if (origin === undefined) {
      if (options.isOn("ignore_missing") || !options.isOn("fail_on_error", true)) continue;
      throw new Unsupported(`${from.join(".")} doesn't exist, so the conversion fails in Filebeat`);
    }
    const type = CONVERT_TYPES.get(written ?? "");
    const isText =
      origin.kind === "line" ||
      (origin.kind === "static" && typeof origin.value === "string") ||
      (origin.kind === "schema" && origin.text !== undefined);
    if (type !== undefined && origin.kind === "parsed") {
      if (!renames && target !== undefined && target !== from.join("."))
        throw new Unsupported("a copy has the same type as its original in logagent");
      record.requireUncopied(origin);
      draft.parsing.setType(origin.name, type);
      item.mark("differs", "`-` becomes null, and a line with another invalid value fails to parse");
    } else if (written !== undefined && !(written === "string" && isText))
      throw new Unsupported("logagent converts only parsed fields, and doesn't validate IP addresses");
    if (target === undefined || target === from.join(".")) continue;
    const to = pathOf(target);
    const steps: Step[] = record.has(to) ? [{ kind: "remove", path: to }] : [];
    steps.push({ kind: renames ? "move" : "copy", from, to });
    record.apply({ kind: "choose", path: to, sources: [from, to], steps, by: item });
  }
}

function decodeJsonFields(options: Scope, draft: Draft): void {
  const { record } = draft;
  // Filebeat decodes only strings, and `@timestamp` is a time.
  const names = options
    .list("fields")
    .filter((one) => one !== "@timestamp" && record.find(pathOf(one)) !== undefined);
  if (names.length === 0) {
    options.markRest("unnecessary", "the records have none of these fields");
    return;
  }
  for (const name of names) {
    const target = options.text("target") ?? name;
    if (record.find(pathOf(name))?.kind === "line" && name === "message" && !draft.isParsed)
      parseJson(options, draft, { target: pathOf(target), keepsLine: target !== name });
    else decodeField(options, draft, { path: pathOf(name), target: pathOf(target) });
  }
  if ((options.integer("max_depth") ?? 1) > 1)
    options.at("max_depth").mark("differs", "a string that contains JSON stays a string");
  if (options.flag("process_array"))
    options.at("process_array").mark("differs", "a line that is a JSON list is not parsed");
}

function decodeField(options: Scope, draft: Draft, { path, target }: Record<"path" | "target", Path>): void {
  const overwritesKeys = options.flag("overwrite_keys");
  const keepsMessage = !overwritesKeys && target.length === 0 && draft.record.has(["message"]);
  draft.parsing.decode(path, {
    target,
    overwrite: overwritesKeys || target.length > 0,
    expandKeys: options.flag("expand_keys"),
    discarded: keepsMessage ? ["message"] : [],
  });
  if (target.length === 0) {
    if (overwritesKeys) {
      draft.settings.timeField = "@timestamp";
      draft.record.apply({ kind: "demoteStatics", by: options.at("overwrite_keys") });
    }
    for (const name of ["@timestamp", "@metadata"])
      draft.record.apply({ kind: "removeParsed", path: [name] });
    options.mark("differs", COLLISION_NOTE);
  }
  options.mark("differs", "a string that is not a JSON object stays as it is, without `error`");
  claimDecoderOptions(options);
}

function claimDecoderOptions(options: Scope): void {
  options.at("document_id").mark("unsupported", "logagent doesn't set `@metadata._id`");
}

function addHostMetadata(options: Scope, { record }: Draft): void {
  const metadata = hostMetadata({ hasAddresses: options.flag("netinfo.enabled", true) });
  record.apply({ kind: "set", path: ["host"], value: metadata });
  addFields(options.at("geo"), record, ["host", "geo"]);
  options.markRest("unnecessary", "the values are static", /^(cache\.ttl|expire_update_timeout)$/);
  options.mark(
    "differs",
    "`fields` has this host's values as of now: import on each host, and again after they change",
  );
}
