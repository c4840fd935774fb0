// The members of a JSON record as a list, which is reshaped and then serialized. None of this runs for each record.

import type { FieldRules } from "../../../../conf/collect/field-rules.ts";
import { type CoreField, OTEL_CORE_FIELDS } from "../../../../conf/collect/normalized-names.ts";
import type { Piece } from "./template.ts";
import { type JsonValue, joinedJson, type Value } from "./values.ts";

/** A value at a path of nested objects. A key in the path may itself contain dots. */
export interface Member {
  readonly path: readonly string[];
  /** Undefined if this record has no such value. The member then only reserves its name. */
  readonly value: Value | undefined;
  /** `keepFields` and `dropFields` can't remove the member. */
  readonly isRequired?: boolean;
  /** The objects that it must not join if a rename moves its object to the top level. */
  readonly reserved?: ReadonlySet<string | undefined>;

  // Set by `normalize`.
  /** The parser's name for the field that the value comes from. */
  readonly field?: string;
  /** Where that field would be without `normalize`. `keepFields` and `dropFields` also accept these names. */
  readonly formerPaths?: readonly (readonly string[])[];
  /** Other members have taken its place, so it is only there to be copied. */
  readonly isReplaced?: boolean;
  /** The schema has a place for the value outside of its members. */
  readonly core?: CoreField;
}

type Rename = readonly [from: string, to: string];

type Tree = Map<string, Tree | Member>;

/** A member at a dotted path. */
export function member(name: string, value: Value | undefined): Member {
  return { path: name.split("."), value };
}

/** Resolves collisions, and then applies `copyFields`, `keepFields`, `dropFields` and `renameFields`. */
export function reshape(all: readonly Member[], rules: FieldRules): readonly Member[] {
  const { keepFields, dropFields = [], copyFields = [] } = rules;
  const renames = renamesOf(rules);
  const [staying, moved]: [Member[], Member[]] = [[], []];
  const members = all.filter(({ isReplaced }) => !isReplaced);
  const replaced = all.flatMap((one) =>
    one.isReplaced ? { ...one, path: one.formerPaths?.at(-1) ?? one.path } : [],
  );
  const copiesOf = (one: Member, copies: typeof copyFields) =>
    copies.flatMap(({ from, to }) => {
      const below = pathBelow(one.path, from);
      return below === undefined ? [] : { ...one, path: [...to.split("."), ...below] };
    });
  moved.push(...replaced.flatMap((one) => copiesOf(one, copyFields)));
  const otherCopies = copyFields.filter(({ from }) => !replaced.some(({ path }) => path.join(".") === from));
  for (const [index, one] of withoutCollisions(members).entries()) {
    moved.push(...copiesOf(one, otherCopies));
    const isIn = (name: string) => pathBelow(one.path, name) !== undefined;
    const rename = renames.find(([name]) => isIn(name));
    // A name also covers the members that lost it in a collision, unless they are renamed by their new name.
    const wasIn = (name: string) => pathBelow(members[index]!.path, name) !== undefined;
    const { formerPaths = [] } = one;
    const isRenamedByFormerName = renames.some(
      ([name]) => pathBelow(formerPaths.at(-1) ?? [], name) !== undefined,
    );
    const wasFormerlyIn = (name: string) =>
      formerPaths.slice(isRenamedByFormerName ? -1 : 0).some((path) => pathBelow(path, name) !== undefined);
    const isCore = (name: string) => one.core !== undefined && OTEL_CORE_FIELDS[one.core].includes(name);
    const covers = (name: string) =>
      isIn(name) ||
      isCore(name) ||
      wasFormerlyIn(name) ||
      (wasIn(name) && (rename === undefined || wasIn(rename[0])));
    const isKept = (keepFields?.some(covers) ?? true) || rename !== undefined || isRenamedByFormerName;
    if (!one.isRequired && (!isKept || dropFields.some(covers))) continue;
    const path = rename && renamedPath(one, rename);
    if (path === undefined) staying.push(one);
    else moved.push({ ...one, path });
  }
  return moved.length === 0 ? staying : withoutCollisions([...staying, ...moved]);
}

/** Removes the members that `overwriteFields` lets a parsed one replace. */
export function withoutOverwritten(
  { own, parsed }: Readonly<Record<"own" | "parsed", readonly Member[]>>,
  rules: FieldRules,
): readonly Member[] {
  if (rules.overwriteFields === undefined) return own;
  const renames = renamesOf(rules);
  // The parsed members that are left after the other rules, under their final names.
  const shipped = reshape(parsed, rules);
  const replaced = rules.overwriteFields
    .map((name) => name.split("."))
    .filter((keys) => shipped.some(({ path }) => startsWith(path, keys)));
  return own.filter((one) => {
    const rename = renames.find(([name]) => pathBelow(one.path, name) !== undefined);
    const path = (rename && renamedPath(one, rename)) ?? one.path;
    return one.isRequired || !replaced.some((keys) => startsWith(path, keys));
  });
}

/** The path, with a leading underscore if its first key is reserved. */
export function avoiding(reserved: Member["reserved"], path: readonly string[]): readonly string[] {
  return reserved?.has(path[0]) ? path.with(0, `_${path[0]}`) : path;
}

/** Serializes the members as a JSON object. */
export function jsonObject(members: readonly Member[]): readonly Piece[] {
  const object = (tree: Tree): readonly Piece[] => {
    const values: [key: string, value: JsonValue][] = [];
    for (const [key, node] of tree) {
      const value = node instanceof Map ? { json: object(node) } : (node.value ?? { json: [] });
      const last = values.at(-1);
      const joined = last && joinedJson(last[1], key, value);
      if (last !== undefined && joined !== undefined) last[1] = joined;
      else values.push([key, value]);
    }
    const pairs = values.map(([key, { json }]) => [`${JSON.stringify(key)}:`, ...json]);
    return ["{", ...commaSeparated(pairs), "}"];
  };
  return object(treeOf(members));
}

/** Serializes the members as an OTLP list of `KeyValue`. */
export function otlpKeyValues(members: readonly Member[]): readonly Piece[] {
  const list = (tree: Tree): readonly Piece[] => {
    const pairs = [...tree].map(([key, node]) => [
      `{"key":${JSON.stringify(key)},"value":`,
      ...(node instanceof Map
        ? ['{"kvlistValue":{"values":', ...list(node), "}}"]
        : (node.value?.otlp ?? [])),
      "}",
    ]);
    return ["[", ...commaSeparated(pairs), "]"];
  };
  return list(treeOf(members));
}

/** The most specific name comes first. */
function renamesOf({ renameFields = {} }: FieldRules): readonly Rename[] {
  return Object.entries(renameFields).sort(([a], [b]) => b.length - a.length);
}

/** Undefined for a value that is not an object and is renamed to the top level. */
function renamedPath({ path, reserved }: Member, [from, to]: Rename): readonly string[] | undefined {
  const below = pathBelow(path, from) ?? [];
  if (to !== "") return [...to.split("."), ...below];
  return below.length > 1 ? avoiding(reserved, below) : below.length === 1 ? below : undefined;
}

export function startsWith(path: readonly string[], prefix: readonly string[]): boolean {
  return prefix.every((key, depth) => path[depth] === key);
}

/**
 * The collision rule: the earlier member keeps its name, and the later one gets a leading underscore. If that is taken
 * too, it also gets a number. Objects with the same name are merged.
 */
export function withoutCollisions(members: readonly Member[]): readonly Member[] {
  const root: Tree = new Map();
  // Elasticsearch treats {"a.b": 1} and {"a": {"b": 1}} as the same field.
  const leafNames = new Set<string>();
  /** How many alternatives of each name are known to be taken. */
  const skipped = new Map<string, number>();
  return members.map((one) => {
    const path: string[] = [];
    let tree = root;
    for (const [depth, wanted] of one.path.entries()) {
      const isLeaf = depth === one.path.length - 1;
      const isTaken = (key: string) =>
        isLeaf
          ? tree.has(key) || leafNames.has([...path, key].join("."))
          : tree.has(key) && !(tree.get(key) instanceof Map);
      const id = JSON.stringify([isLeaf, ...path, wanted]);
      let attempt = skipped.get(id) ?? 0;
      while (isTaken(alternative(wanted, attempt))) attempt += 1;
      skipped.set(id, attempt);
      const key = alternative(wanted, attempt);
      path.push(key);
      if (isLeaf) tree.set(key, one);
      else tree = branch(tree, key);
    }
    leafNames.add(path.join("."));
    return { ...one, path };
  });
}

function alternative(key: string, attempt: number): string {
  return attempt === 0 ? key : attempt === 1 ? `_${key}` : `_${key}_${attempt}`;
}

/** The rest of `path` below a dotted name, which is empty if they are equal. Undefined if the path is elsewhere. */
export function pathBelow(path: readonly string[], name: string): readonly string[] | undefined {
  let joined = "";
  for (const [depth, key] of path.entries()) {
    joined += depth === 0 ? key : `.${key}`;
    if (joined === name) return path.slice(depth + 1);
    if (joined.startsWith(`${name}.`)) return [joined.slice(name.length + 1), ...path.slice(depth + 1)];
  }
  return undefined;
}

/** Nests the members that have a value. An object stands where its first member does. */
function treeOf(members: readonly Member[]): Tree {
  const root: Tree = new Map();
  for (const one of members)
    if (one.value !== undefined)
      one.path
        .slice(0, -1)
        .reduce(branch, root)
        .set(one.path.at(-1) ?? "", one);
  return root;
}

function branch(tree: Tree, key: string): Tree {
  const known = tree.get(key);
  const inner: Tree = known instanceof Map ? known : new Map();
  tree.set(key, inner);
  return inner;
}

function commaSeparated(items: readonly (readonly Piece[])[]): readonly Piece[] {
  return items.flatMap((item, index) => (index === 0 ? item : [",", ...item]));
}
