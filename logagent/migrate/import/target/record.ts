// Other shippers change a record step by step, but an entry has one set of rules. Converters therefore describe each
// change as a Step. RecordModel runs the steps, and derives the rules from where each field ends up.

import { overlaps } from "../../../../conf/collect/common-fields.ts";
import type { RelatedKind } from "../../../../conf/collect/metadata-fields.ts";
import { ENVELOPE_FIELDS, stringsIn } from "../../../../conf/collect/static-fields.ts";
import { isSection } from "../../../../conf/schema/coerce.ts";
import { startsWith } from "../../../pipeline/rules/schemas/layout.ts";
import { type Scope, Unsupported } from "../source/options.ts";
import { isMask, isSecretName, isSecretValue } from "../source/secrets.ts";

/** The keys from the top level down to a field. A key may contain dots. */
export type Path = readonly string[];

/**
 * What a converter can say about the old shipper's record. A field that `isReplaceable` gives way to a line's own field
 * of the same name. `by` is the option that asks for the step, and that may get a verdict later.
 */
export type Step =
  /**
   * Adds a field of the schema. The old shipper has it at `path`, or else under the same dotted name. With `omit`, only
   * logagent has the field, so the entry drops it.
   */
  | ({ kind: "add" | "omit"; name: string; path?: Path; isReplaceable?: boolean } & FieldDetails)
  /** Adds a field that logagent can't provide. If no later step removes it, `by` is unsupported. */
  | { kind: "addMissing"; path: Path; by: Scope }
  /** The record may have fields that the model lacks, for example from a script. By default, their names are arbitrary. */
  | { kind: "addUnknown"; names?: RegExp }
  /** Sets a static value, and merges objects. `overwrite` also discards the line's own value, which it may be meant to mask. */
  | { kind: "set" | "overwrite"; path: Path; value: unknown; isReplaceable?: boolean }
  /** Sets a static value only in the records without the field. */
  | { kind: "setDefault"; path: Path; value: string; by: Scope }
  /** Removes a field. The purpose of a `discard` is to keep the field out of the records, so it may be a secret. */
  | { kind: "remove" | "discard"; path: Path }
  /** Removes a field only if it comes from the parser, or only if it doesn't. */
  | { kind: "removeParsed" | "removeUnparsed"; path: Path }
  /** Removes all other fields. */
  | { kind: "keep"; paths: readonly Path[] }
  | { kind: "copy"; from: Path; to: Path }
  /** With `leavesCopy`, the field also keeps its old name. */
  | { kind: "move"; from: Path; to: Path; leavesCopy?: boolean }
  /** Renames the text of a line that fails to parse. `others` is what happens to `from` in the other records. */
  | { kind: "rename"; from: Path; to: Path; others: "moved" | "removed" | "unchanged" }
  /** Steps whose outcome depends on the line. Conditions on `path` see the first of `sources` that the record had. */
  | { kind: "choose"; path: Path; sources: readonly Path[]; steps: readonly Step[]; by: Scope }
  /** Adds the line's fields below `target`. If their `names` are known, they replace existing fields. */
  | { kind: "parse"; target: Path; names: readonly string[] | undefined; failure: ParseFailure | undefined }
  /** A further parser may add any members to the parsed object at `path`. */
  | { kind: "openParsed"; path: Path }
  /** A further parser reads the line, so the first parser's `failure` no longer holds. */
  | { kind: "parseAgain" }
  /** Removes the line from the records that parse. A parsed field of the same name stays. */
  | { kind: "removeLine" }
  /** A parsed field of the same name replaces the line at `path`. */
  | { kind: "demoteLine"; path: Path; by: Scope }
  /** A parsed field of the same name replaces the field at `path`. */
  | { kind: "demote"; path: Path; by: Scope }
  /** Parsed fields of the same names replace the static fields so far. */
  | { kind: "demoteStatics"; by: Scope }
  /** A condition reads the field. Unsupported if the model can't know the field. */
  | { kind: "test"; path: Path }
  /** A field of the schema has another value than in the old shipper, so conditions on it can't be converted. */
  | { kind: "forbidTests"; name: string };

/** Tells the lines that fail to parse by their text. */
export type ParseFailure = { readonly pattern: string } | { readonly notPattern: string };

type FieldDetails = Omit<SchemaField, "kind" | "name">;
export type SchemaFields = Readonly<Record<string, FieldDetails>>;

/** A field of the entry's schema. */
interface SchemaField {
  readonly kind: "schema";
  readonly name: string;
  /** An object whose members are not known in advance. */
  readonly isOpen?: boolean;
  /** Only some records have the field. */
  readonly isOptional?: boolean;
  /** The field's name in conditions, if they can test it. */
  condition?: string | undefined;
  /** The field's value as a constant or with variables, if `topic` and `key` can use it. */
  readonly text?: string | undefined;
  /** A glob that every value matches. */
  readonly glob?: string;
  /** The further watch that provides the field. */
  readonly needs?: RelatedKind;
}

/** Where a field's value comes from. */
export type Origin =
  | SchemaField
  | { readonly kind: "line"; readonly name: string }
  /** The name "" is the whole parsed object. */
  | { readonly kind: "parsed"; readonly name: string; readonly isOpen?: boolean }
  | { readonly kind: "static"; readonly value: unknown }
  | { readonly kind: "missing"; readonly addedBy: Scope };

type Provided = Extract<Origin, { name: string }>;
type Parsed = Extract<Origin, { kind: "parsed" }>;

interface Field {
  readonly path: Path;
  readonly origin: Origin;
}

/** A value that a condition may see. Only a line that fails to parse has a `failedLine`. */
type Candidate = Origin | { readonly kind: "failedLine" };

/** A field whose origin depends on the line. In the old shipper, it is the first candidate that the record has. */
interface Choice {
  readonly path: Path;
  readonly candidates: readonly Candidate[];
  readonly addedBy: Scope;
}

/** Temporary objects for fields that can't be created under their final names. */
const PARSED_HOLDER = "parsed";
const STATIC_HOLDER = "static";
const DOT_REFUSAL = "logagent cannot rename a field to a name with a literal dot";

export class RecordModel {
  /** What the old shipper's record has after the steps so far. */
  #fields: Field[] = [];
  /** What logagent's record has before it is reshaped. */
  readonly #provided: Provided[] = [];
  /** Where the line is, or was before a parser replaced it. A line that fails to parse is shipped there. */
  #linePath: Path;
  readonly #line: Provided;
  /** Matches the names of fields that the record may have, and the model lacks. */
  #unknownNames: RegExp | undefined;
  #choices: Choice[] = [];
  /** Where the old shipper has a line that failed to parse, if it removes the other lines. */
  #failedLine: Path | undefined;
  /** Whether the lines that parse also keep their text at `#failedLine`, unless they have a field of that name. */
  #keepsReplaceableLine = false;
  /** The fields that a line's own field of the same name replaces, unless a later step moves them. */
  readonly #replaceable: Field[] = [];
  /** Whether the config asks to remove a parsed field, which may then be a secret. */
  #discardsParsed = false;
  readonly #tested = new Map<string, Parsed>();
  #parseFailure: ParseFailure | undefined;

  constructor(line: { readonly name: string; readonly path: Path }) {
    this.#line = { kind: "line", name: line.name };
    this.#linePath = line.path;
    this.#add(line.path, this.#line);
  }

  /** The only way to change the record. Throws Unsupported if an entry can't express the step. */
  apply(step: Step): void {
    switch (step.kind) {
      case "add": {
        const { path, isReplaceable, ...field } = step;
        if (path?.some(hasDot)) throw new Unsupported(DOT_REFUSAL);
        const place = path ?? field.name.split(".");
        // Two steps can add the same field.
        const origin = this.#schemaFields(field.name)[0] ?? { ...field, kind: "schema" };
        if (!this.#isLive(origin)) this.#add(place, origin);
        if (isReplaceable) this.#allowOverwrite(place);
        break;
      }
      case "omit":
        this.#provided.push({ kind: "schema", name: step.name });
        break;
      case "addMissing":
        this.#add(step.path, { kind: "missing", addedBy: step.by });
        break;
      case "addUnknown":
        this.#unknownNames = step.names ?? /^/;
        break;
      case "set":
      case "overwrite":
        if (step.kind === "overwrite") this.#split(step.path);
        if (step.kind === "overwrite" && hidesValue(step))
          this.#discardsParsed ||= this.candidates(step.path).some(({ kind }) => kind === "parsed");
        this.#set(step.path, step.value);
        if (step.isReplaceable) this.#allowOverwrite(step.path);
        break;
      case "setDefault": {
        const { path, value, by } = step;
        const own = this.candidates(path);
        if (!this.has(path)) this.apply({ kind: "set", path, value, isReplaceable: true });
        this.#choose(path, [...own, { kind: "static", value }], by);
        break;
      }
      case "remove":
        this.#remove(step.path);
        break;
      case "discard":
        this.#noteDiscarded(this.#remove(step.path));
        break;
      case "removeParsed":
        this.#split(step.path);
        this.#removeWhere(({ path, origin }) => origin.kind === "parsed" && isSame(path, step.path));
        break;
      case "removeUnparsed":
        this.#removeWhere(({ path, origin }) => origin.kind !== "parsed" && startsWith(path, step.path));
        break;
      case "keep":
        this.#keep(step.paths);
        break;
      case "copy":
        this.#fields.push(...relocated(this.#copiable(step.from, step.to), step));
        break;
      case "move": {
        const copies = step.leavesCopy ? this.#copiable(step.from, step.from) : [];
        this.#move(step);
        this.#fields.push(...copies);
        break;
      }
      case "rename":
        if (this.#hasFailedLine(step.from)) this.#failedLine = this.#linePath = step.to;
        if (step.others === "moved") this.#move(step);
        if (step.others === "removed") this.#remove(step.from);
        break;
      case "choose": {
        const candidates = step.sources.flatMap((path) => this.candidates(path));
        for (const inner of step.steps) this.apply(inner);
        this.#choose(step.path, candidates, step.by);
        break;
      }
      case "parse":
        this.#parseFailure = step.failure;
        this.#parse(step.target, step.names);
        break;
      case "openParsed":
        this.#openParsed(step.path);
        break;
      case "parseAgain":
        this.#parseFailure = undefined;
        break;
      case "removeLine":
        this.#failedLine = this.#linePath;
        this.#removeWhere(({ path, origin }) => origin === this.#line && isSame(path, this.#linePath));
        break;
      case "demoteLine": {
        const line = this.candidates(step.path);
        this.apply({ kind: "removeLine" });
        this.#keepsReplaceableLine = true;
        this.#choose(step.path, [...this.candidates(step.path), ...line], step.by);
        break;
      }
      case "demote":
        for (const field of this.#fields) if (isSame(field.path, step.path)) this.#demote(field, step.by);
        break;
      case "demoteStatics":
        for (const field of this.#fields) if (field.origin.kind === "static") this.#demote(field, step.by);
        break;
      case "test":
        this.find(step.path);
        for (const one of this.candidates(step.path))
          if (one.kind === "parsed") this.#tested.set(one.name, one);
        break;
      case "forbidTests":
        for (const origin of this.#schemaFields(step.name)) origin.condition = undefined;
        break;
      default:
        step satisfies never;
    }
  }

  get fields(): readonly Field[] {
    return this.#fields;
  }

  /** The parsed fields that conditions test, by name. */
  get tested(): ReadonlyMap<string, Parsed> {
    return this.#tested;
  }

  /** Undefined if no regular expression can tell the lines that fail to parse. */
  get parseFailure(): ParseFailure | undefined {
    return this.#parseFailure;
  }

  /** The origin of a value, or undefined if no record has it. Throws Unsupported if the origin can't be known. */
  find(path: Path): Origin | undefined {
    const exact = this.#fields.findLast((field) => isSame(field.path, path));
    if (exact !== undefined) return exact.origin;
    const [members] = this.#partition(path);
    const isOptional = members.every(({ origin }) => origin.kind === "schema" && origin.isOptional);
    if (members.length > 0) return { kind: "schema", name: path.join("."), isOptional };
    const [member, ...others] = this.#membersOfOpen(path);
    if (others.length > 0)
      throw new Unsupported(`${path.join(".")} may come from several places in the line`);
    if (member === undefined) this.#requireComplete(path);
    return member;
  }

  /** The values that the old shipper's field may have, in order of precedence. */
  candidates(path: Path): readonly Candidate[] {
    const choice = this.#choices.findLast((one) => startsWith(path, one.path));
    if (choice !== undefined && isSame(choice.path, path)) return choice.candidates;
    const isParsedObject = (one: Candidate): one is Provided =>
      one.kind === "parsed" && one.name !== "" && isOpen(one);
    if (choice?.candidates.every(isParsedObject) && !this.has(path) && this.#membersOfOpen(path).length > 0)
      return choice.candidates.map((one) => ({
        ...one,
        name: [one.name, ...path.slice(choice.path.length)].join("."),
      }));
    const known = this.has(path) ? this.find(path) : undefined;
    const origins = known === undefined ? this.#membersOfOpen(path) : [known];
    return this.#hasFailedLine(path) ? [...origins, { kind: "failedLine" }] : origins;
  }

  /** The step that makes this field's origin depend on the line, if any. */
  chosenBy(path: Path): Scope | undefined {
    return this.#choices.findLast((one) => isSame(one.path, path))?.addedBy;
  }

  /** The parsed fields that a step has moved or removed, or that are known by name. */
  get parsedNames(): readonly string[] {
    return this.#provided.flatMap(({ kind, name }) => (kind === "parsed" && name !== "" ? name : []));
  }

  /** Where the parsed object is, if its members depend on the line. */
  get parsedRoot(): Path | undefined {
    return this.#fields.find(({ origin }) => origin.kind === "parsed" && origin.name === "")?.path;
  }

  /** Whether a record has the field whatever its line is. */
  hasAlways(path: Path): boolean {
    const [fields] = this.#partition(path);
    return fields.some(
      ({ origin }) => origin.kind !== "parsed" && !(origin.kind === "schema" && origin.isOptional),
    );
  }

  /** Whether a line can put a value of any type at this path. */
  mayBeParsedMember(path: Path): boolean {
    const tracked = this.#fields.flatMap((field) => (isSame(field.path, path) ? field.origin : []));
    return [...tracked, ...this.#membersOfOpen(path)].some((one) => one.kind === "parsed" && one.name !== "");
  }

  /** Whether the model tracks the field or one of its members. */
  has(path: Path): boolean {
    return this.#fields.some((field) => startsWith(field.path, path));
  }

  /** Whether the field has members in every record. */
  isObject(path: Path): boolean {
    return this.hasAlways(path) && !this.#hasExactly(path);
  }

  /** The keys of an object. Throws Unsupported if they depend on the line. */
  keys(path: Path): string[] {
    // A line's objects are not merged with the metadata.
    const isMetadata = path[0] === "kubernetes" && this.has(path);
    const isUnknown = this.#fields.some(
      ({ origin, path: own }) => isOpen(origin) && startsWith(path, own) && !(isMetadata && own.length === 0),
    );
    if (isUnknown || this.#unknownNames !== undefined)
      throw new Unsupported("it selects fields by a pattern, and their names are not known in advance");
    const inside = this.#fields.filter((field) => startsWith(field.path, path));
    return [...new Set(inside.flatMap((field) => field.path[path.length] ?? []))];
  }

  /** Throws Unsupported if a change to this value would also show in a copy. */
  requireUncopied(origin: Origin): void {
    const holders = this.#fields.flatMap((field) =>
      field.origin === origin || isMember(origin, field.origin) ? field.origin : [],
    );
    if (new Set(holders).size < holders.length)
      throw new Unsupported("logagent cannot change a value after copying it");
  }

  /** The entry fields that produce this record. `staticParent` is where the schema puts static fields. */
  rules(staticParent: Path, input: Scope) {
    // A parser that was not converted can leave nothing of the line.
    if (!this.#fields.some(({ origin }) => origin.kind === "line" || origin.kind === "parsed")) {
      this.#add(this.#linePath, this.#line);
      input.mark("unsupported", "later steps remove all of the line, so the entry keeps it instead");
    }
    this.#reportMissing();
    const target = this.#parseTarget();
    const nameOf = ({ kind, name }: Provided) =>
      kind === "parsed" ? [target, name].filter((part) => part !== "").join(".") : name;
    const named = this.#fields.flatMap(({ path, origin }) =>
      "name" in origin ? { from: nameOf(origin), to: path.join(".") } : [],
    );
    const live = named.filter((one) => one === named.find(({ from }) => from === one.from));
    const hasParser = this.#provided.some(({ kind }) => kind === "parsed");
    const hasLine = this.#isLive(this.#line);
    const replaceableLines = this.#keepsReplaceableLine && this.#failedLine ? [this.#failedLine] : [];
    const replaceable = this.#fields.filter((field) =>
      this.#replaceable.some(({ path, origin }) => origin === field.origin && isSame(path, field.path)),
    );
    const dead = this.#provided
      .filter((origin) => !this.#isLive(origin) && !(hasParser && origin === this.#line))
      .map(nameOf);
    const statics = this.#staticFields(staticParent, dead);
    const failedLine = hasLine || !hasParser ? [] : [{ from: this.#line.name, to: this.#linePath.join(".") }];
    const moves = [...live, ...statics.moves, ...failedLine];
    const hasLiveMember = (name: string) =>
      name === "" || live.some(({ from }) => from.startsWith(`${name}.`));
    const stays = ({ from, to }: Move) =>
      from === to && !moves.some((outer) => outer.from !== outer.to && from.startsWith(`${outer.from}.`));
    const keepLine = hasLine || replaceableLines.length > 0 || undefined;
    const removesParsed =
      dead.some(hasLiveMember) || this.#provided.some((one) => one.kind === "parsed" && !this.#isLive(one));
    // The old shipper ships a line that fails to parse too. `check` should warn only if that can expose a field.
    const isHarmless = hasLine || !this.#discardsParsed;
    return {
      fields: statics.fields,
      keepFields: dead.some(hasLiveMember)
        ? [...live, ...statics.moves, ...(replaceableLines.length > 0 ? failedLine : [])].map(
            ({ from }) => from,
          )
        : [],
      dropFields: dead.filter((name) => !hasLiveMember(name)),
      copyFields: named.filter((one) => !live.includes(one)),
      renameFields: Object.fromEntries(
        moves.filter((move) => !stays(move)).map(({ from, to }) => [from, to]),
      ),
      overwriteFields: [...replaceableLines, ...replaceable.map(({ path }) => path)].map((path) =>
        path.join("."),
      ),
      parse: {
        target: target || undefined,
        keepLine,
        omitUnparsed: removesParsed && isHarmless ? false : undefined,
      },
    };
  }

  #add(path: Path, origin: Origin): void {
    if ("name" in origin && !this.#provided.includes(origin)) this.#provided.push(origin);
    this.#fields.push({ path, origin });
  }

  #set(path: Path, value: unknown): void {
    if (isSection(value)) {
      for (const [key, inner] of Object.entries(value)) this.#set([...path, key], inner);
      return;
    }
    refuseSecret(path, value);
    this.#keepCandidates((own) => !startsWith(own, path));
    this.#removeWhere(
      (field) => startsWith(field.path, path) || (startsWith(path, field.path) && !isOpen(field.origin)),
    );
    this.#add(path, { kind: "static", value });
  }

  /** Returns the removed fields. */
  #remove(path: Path): Field[] {
    this.#split(path);
    const [removed, rest] = this.#partition(path);
    if (removed.length === 0) this.#requireComplete(path);
    // `dropFields` covers an object's members even if they are renamed.
    const isParentOf = (outer: Origin, inner: Origin) =>
      outer.kind === "parsed" && inner.kind === "parsed" && inner.name.startsWith(`${outer.name}.`);
    if (removed.some((outer) => rest.some((inner) => isParentOf(outer.origin, inner.origin))))
      throw new Unsupported(`logagent cannot remove ${path.join(".")} after moving one of its members`);
    this.#fields = rest;
    this.#keepCandidates((own) => !startsWith(own, path));
    return removed;
  }

  #removeWhere(isRemoved: (field: Field) => boolean): void {
    this.#fields = this.#fields.filter((field) => !isRemoved(field));
  }

  #keep(paths: readonly Path[]): void {
    if (this.#unknownNames !== undefined)
      throw new Unsupported("it depends on an earlier step that was not converted");
    const isReplaceable = (path: Path) => this.#replaceable.some((field) => isSame(field.path, path));
    for (const path of paths) if (!this.#hasExactly(path) || isReplaceable(path)) this.#split(path);
    const isKept = (own: Path) => paths.some((path) => startsWith(own, path));
    const before = this.#fields;
    this.#removeWhere(({ path }) => !isKept(path));
    this.#noteDiscarded(before);
    this.#keepCandidates(isKept);
  }

  #move(move: Move<Path>): void {
    if (move.to.some(hasDot)) throw new Unsupported(DOT_REFUSAL);
    const [moved, rest] = this.#select(move.from);
    const renamed = relocated(moved, move);
    if (startsWith(this.#linePath, move.from))
      this.#linePath = renamed.find(({ origin }) => origin === this.#line)?.path ?? this.#linePath;
    this.#fields = [...rest, ...renamed];
    this.#choices = relocated(this.#choices, move);
    this.#failedLine &&= pathAfter(this.#failedLine, move);
  }

  #copiable(from: Path, to: Path): Field[] {
    const [copied] = this.#select(from);
    // The agent copies an object as it was before all other steps.
    const isChanged = ({ origin }: Field) =>
      "name" in origin && isOpen(origin) && this.#provided.some((inner) => isMember(inner, origin));
    if (copied.some(isChanged) || to.some(hasDot))
      throw new Unsupported(
        "logagent cannot copy an object after changing it, or to a name with a literal dot",
      );
    return copied;
  }

  /** The fields that a move or copy takes, and the other fields. */
  #select(path: Path): [Field[], Field[]] {
    if (!this.#hasExactly(path)) this.#split(path);
    if (path.length > 0 && !this.has(path)) this.#requireComplete(path);
    return this.#partition(path);
  }

  #parse(target: Path, names: readonly string[] | undefined): void {
    if (names === undefined) this.#add(target, { kind: "parsed", name: "", isOpen: true });
    for (const name of names ?? []) {
      const path = [...target, ...name.split(".")];
      // A line that fails to parse is not replaced.
      if (this.candidates(path)[0]?.kind === "line") this.apply({ kind: "removeLine" });
      if (this.has(path)) this.#remove(path);
      this.#add(path, { kind: "parsed", name });
    }
  }

  /** Stops tracking the parsed fields that no step has changed. */
  #openParsed(root: Path): void {
    for (const origin of this.#provided.filter(({ kind }) => kind === "parsed")) {
      const [field, ...copies] = this.#fields.filter((one) => one.origin === origin);
      if (!field || copies.length > 0 || !isSame(field.path, [...root, ...origin.name.split(".")])) continue;
      // A name such as `log.level` needs its own rule to join the schema's object.
      if (root.length === 0 && this.hasAlways([head(origin.name)])) continue;
      this.#fields.splice(this.#fields.indexOf(field), 1);
      this.#provided.splice(this.#provided.indexOf(origin), 1);
    }
    this.#add(root, { kind: "parsed", name: "", isOpen: true });
  }

  /** A choice affects only conditions. */
  #choose(path: Path, candidates: readonly Candidate[], addedBy: Scope): void {
    const isCertain = ({ kind }: Candidate) => kind === "static" || kind === "line";
    const end = candidates.findIndex(isCertain) + 1 || candidates.length;
    if (end > 1 || candidates[0]?.kind === "failedLine")
      this.#choices.push({ path, candidates: candidates.slice(0, end), addedBy });
  }

  #demote({ path, origin }: Field, by: Scope): void {
    this.#choose(path, [...this.#membersOfOpen(path), origin], by);
    this.#allowOverwrite(path);
  }

  #allowOverwrite(path: Path): void {
    const fields = this.#fields.filter((field) => isSame(field.path, path));
    const own = fields.filter(({ origin }) => origin.kind !== "parsed");
    if (own.length < fields.length || this.#membersOfOpen(path).some(({ kind }) => kind === "parsed"))
      this.#replaceable.push(...own);
  }

  #keepCandidates(isKept: (path: Path) => boolean): void {
    this.#choices = this.#choices.filter(({ path }) => isKept(path));
    if (this.#failedLine && !isKept(this.#failedLine)) this.#failedLine = undefined;
  }

  #noteDiscarded(before: readonly Field[]): void {
    this.#discardsParsed ||= before.some(({ origin }) => origin.kind === "parsed" && !this.#isLive(origin));
  }

  #schemaFields(name: string): SchemaField[] {
    return this.#provided.filter((one): one is SchemaField => one.kind === "schema" && one.name === name);
  }

  #hasFailedLine(path: Path): boolean {
    return this.#failedLine !== undefined && isSame(this.#failedLine, path);
  }

  #hasExactly(path: Path): boolean {
    return this.#fields.some((field) => isSame(field.path, path));
  }

  #isLive(origin: Origin): boolean {
    return this.#fields.some((field) => field.origin === origin);
  }

  #partition(path: Path): [Field[], Field[]] {
    const inside = this.#fields.filter((field) => startsWith(field.path, path));
    return [inside, this.#fields.filter((field) => !inside.includes(field))];
  }

  #requireComplete(path: Path): void {
    if (this.#unknownNames?.test(path.join(".")))
      throw new Unsupported(`the field ${path.join(".")} may come from a step that was not converted`);
  }

  /** The members that open objects may have at this path. There are several after objects were merged. */
  #membersOfOpen(path: Path): Provided[] {
    const parents = this.#fields.filter(
      (field) => isOpen(field.origin) && startsWith(path, field.path) && !isSame(path, field.path),
    );
    const depth = Math.max(...parents.map((parent) => parent.path.length));
    return parents.flatMap((parent) =>
      parent.path.length === depth ? (this.#memberOf(parent, path) ?? []) : [],
    );
  }

  /** Undefined if an earlier step has moved or removed the member. */
  #memberOf(parent: Field, path: Path): Provided | undefined {
    const { origin } = parent;
    if (!("name" in origin)) return undefined;
    const rest = path.slice(parent.path.length).join(".");
    const name = origin.name === "" ? rest : `${origin.name}.${rest}`;
    const isTracked = (other: Provided) =>
      other.kind === origin.kind &&
      other.name.length > origin.name.length &&
      `${name}.`.startsWith(`${other.name}.`);
    if (this.#provided.some(isTracked)) return undefined;
    if (origin.kind !== "schema") return { kind: "parsed", name, isOpen: true };
    const { condition, needs } = origin;
    return {
      kind: "schema",
      name,
      isOptional: true,
      ...(needs && { needs }),
      condition: condition && `${condition}.${rest}`,
      text: condition?.endsWith(".labels") ? `\${labels.${rest}}` : undefined,
    };
  }

  /** Starts to track a member of an open object on its own. */
  #split(path: Path): void {
    for (const member of this.#membersOfOpen(path)) {
      this.requireUncopied(member);
      this.#add(path, member);
    }
  }

  #reportMissing(): void {
    const missing = this.#fields.flatMap(({ path, origin }) =>
      origin.kind === "missing" ? { path, ...origin } : [],
    );
    for (const [addedBy, fields] of Map.groupBy(missing, (field) => field.addedBy)) {
      const names = fields.map(({ path }) => path.join(".")).join(", ");
      addedBy.mark("unsupported", `converted in part: the records lack ${names}`);
    }
  }

  /** Parsed fields go to a holder if a rule for another field would otherwise apply to them too. */
  #parseTarget(): string {
    const parsed = this.#provided.filter(({ kind }) => kind === "parsed");
    const own = this.#provided.filter(({ kind }) => kind !== "parsed");
    const taken = new Set([...own.map(({ name }) => head(name)), "fields"]);
    const root = this.#fields.find(({ origin }) => origin.kind === "parsed" && origin.name === "");
    if (root !== undefined && root.path.length > 0)
      return taken.has(root.path[0] ?? "") ? PARSED_HOLDER : root.path.join(".");
    // `keepFields` would also keep the line's own fields that have the name of a kept field.
    const isRootRemoved = root === undefined && parsed.some(({ name }) => name === "");
    if (isRootRemoved) return PARSED_HOLDER;
    const isUnchanged = (origin: Provided) =>
      origin === this.#line
        ? this.#linePath.join(".") === origin.name &&
          this.#fields.every((field) => field.origin !== origin || isSame(field.path, this.#linePath))
        : this.#fields.some((field) => field.origin === origin && field.path.join(".") === origin.name);
    const statics = this.#fields.filter(({ origin }) => origin.kind === "static").map(({ path }) => path[0]);
    const mayCollide = ({ name }: Provided) =>
      name === "" ? !own.every(isUnchanged) : taken.has(head(name)) || statics.includes(head(name));
    return parsed.some(mayCollide) ? PARSED_HOLDER : "";
  }

  #staticFields(
    parent: Path,
    dropped: readonly string[],
  ): { readonly fields: Record<string, unknown>; readonly moves: Move[] } {
    const fields: Record<string, unknown> = {};
    const taken = [
      ...ENVELOPE_FIELDS,
      ...(parent.length > 0 ? [] : this.#provided.map(({ name }) => head(name))),
    ];
    const used: Path[] = [];
    const moves = this.#fields.flatMap(({ path, origin }): Move | Move[] => {
      if (origin.kind !== "static") return [];
      const wanted = startsWith(path, parent) && !isSame(path, parent) ? path.slice(parent.length) : path;
      const [name = ""] = wanted;
      const isAllowed =
        /^[\w.@-]{1,64}$/.test(name) &&
        !taken.includes(name) &&
        !dropped.some((one) => startsWith([...parent, ...wanted], one.split("."))) &&
        // In the agent's conditions, a static field hides a parsed one.
        !this.#tested.keys().some((tested) => overlaps(tested, wanted.join("."))) &&
        !used.some((other) => startsWith(other, wanted) || startsWith(wanted, other)) &&
        (wanted.length > 1 || typeof origin.value === "string" || Array.isArray(origin.value));
      const place = isAllowed ? wanted : [STATIC_HOLDER, ...path];
      used.push(place);
      setAt(fields, place, origin.value);
      return { from: [...parent, ...place].join("."), to: path.join(".") };
    });
    return { fields, moves };
  }
}

export type Move<Name = string> = Readonly<Record<"from" | "to", Name>>;

/** Fields and headers have no references to secrets, and the collect config is no place for a copy. */
export function refuseSecret(path: Path, value: unknown): void {
  if (isMask(value)) return;
  if (path.some(isSecretName) || stringsIn(value).some(isSecretValue))
    throw new Unsupported(`${path.join(".")} looks like a secret, so it is not copied`);
}

/** Whether an assignment seems meant to keep the field's own value out of the records. */
export function hidesValue({ path, value }: { readonly path: Path; readonly value: unknown }): boolean {
  return path.some(isSecretName) || stringsIn(value).some(isMask);
}

function setAt(object: Record<string, unknown>, [key = "", ...rest]: Path, value: unknown): void {
  if (key === "__proto__") throw new Unsupported("__proto__ is not a valid field name");
  if (rest.length === 0) {
    object[key] = value;
    return;
  }
  const known = Object.hasOwn(object, key) ? object[key] : undefined;
  const inner: Record<string, unknown> = isSection(known) ? { ...known } : {};
  object[key] = inner;
  setAt(inner, rest, value);
}

function relocated<One extends { readonly path: Path }>(all: readonly One[], move: Move<Path>): One[] {
  return all.map((one) => ({ ...one, path: pathAfter(one.path, move) }));
}

function pathAfter(path: Path, { from, to }: Move<Path>): Path {
  return startsWith(path, from) ? [...to, ...path.slice(from.length)] : path;
}

function hasDot(key: string): boolean {
  return key.includes(".");
}

function isMember(inner: Origin, outer: Origin): boolean {
  if (inner === outer || inner.kind !== outer.kind || !("name" in inner && "name" in outer)) return false;
  return outer.name === "" || inner.name.startsWith(`${outer.name}.`);
}

function isOpen(origin: Origin): boolean {
  return "isOpen" in origin && origin.isOpen === true;
}

function head(name: string): string {
  return name.split(".")[0] ?? "";
}

function isSame(a: Path, b: Path): boolean {
  return a.length === b.length && startsWith(a, b);
}
