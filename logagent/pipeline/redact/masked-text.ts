// Applies masks to a text. JSON stays valid, also where it is embedded in a string.
import { isNumberText, type JsonNode, jsonTree } from "../parse/json-scanner.ts";
import { membersOf, valueSpan } from "../parse/json-tree.ts";
import type { Span } from "../parse/span.ts";
import { LEVELS_MAX } from "./forms.ts";
import { isInside, type Mask, type Masks } from "./masks.ts";

const NO_TEXT = Buffer.alloc(0);

/** What a mask may do if it extends over several tokens of a JSON text, as one for `"token":"[^"]*",` does. */
export type Restructuring =
  /** Nothing in the agent reads the JSON. Like `valid`, but a match that starts outside a token may break the JSON. */
  | { readonly kind: "any" }
  /** The mask is inserted unchanged if the result is valid. Otherwise each token is masked by itself. */
  | { readonly kind: "valid" }
  /** The entry removes fields by name. No value may move to another name, where it would escape that. */
  | { readonly kind: "none"; readonly isNamed: (key: string) => boolean };

export class MaskedText {
  readonly masks: Masks;
  readonly #restructuring: Restructuring;

  constructor(masks: Masks, restructuring: Restructuring) {
    this.masks = masks;
    this.#restructuring = restructuring;
  }

  /** Undefined if nothing changes. */
  of(span: Span, level = 0): Buffer | undefined {
    const { masks } = this;
    const touching = masks.touching(span);
    if (touching.length === 0) return undefined;
    const tree = level < LEVELS_MAX ? jsonTree(span) : undefined;
    if (tree === undefined || masks.cover(span.slice(tree.root.start, tree.root.end)))
      return masks.apply(span);
    const { root } = tree;
    const loose = new Set(touching);
    const pieces = [span.bytes.subarray(span.start, root.start)];
    const writing = { json: span, level, loose, pieces, hasOverrun: false };
    this.#write(writing, root);
    pieces.push(span.bytes.subarray(root.end, span.end));
    const { kind } = this.#restructuring;
    const literal = loose.size > 0 && kind !== "none" ? masks.apply(span) : undefined;
    if (literal === undefined) return Buffer.concat(pieces);
    if (kind === "any" && level === 0 && !writing.hasOverrun) return literal;
    const result = jsonTree({ bytes: literal, start: 0, end: literal.length });
    const isValid =
      result?.root.kind === root.kind &&
      (result.isPortable || !tree.isPortable) &&
      result.repairs.length <= tree.repairs.length;
    return isValid ? literal : Buffer.concat(pieces);
  }

  /** The masked key. Undefined if a rule removes the key, or if its value must not be shipped under another name. */
  keyOf(key: Span): string | undefined {
    const original = key.toString();
    const masked = this.masks.apply(key)?.toString() ?? original;
    const restructuring = this.#restructuring;
    if (masked === original) return masked;
    if (masked === "") return undefined;
    if (restructuring.kind !== "none") return masked;
    return restructuring.isNamed(original) || restructuring.isNamed(masked) ? undefined : masked;
  }

  #write(writing: Writing, node: JsonNode): void {
    const { json, level, pieces } = writing;
    const { kind, start, end } = node;
    const touching = this.masks.touching(json.slice(start, end));
    const value = touching.length === 0 ? undefined : valueSpan(json, node);
    if (value !== undefined && (kind === "object" || kind === "array") && !this.masks.cover(value)) {
      this.#writeChildren(writing, node);
      return;
    }
    if (value !== undefined) noteTouching(writing, value, touching);
    const masked = value && (kind === "string" ? this.of(value, level + 1) : this.masks.apply(value));
    if (masked === undefined) pieces.push(json.bytes.subarray(start, end));
    else pieces.push(kind === "number" && isNumberText(masked) ? masked : quoted(masked.toString()));
  }

  /** Keeps the whitespace. Omits the members that lie in a mask which began before them. */
  #writeChildren(writing: Writing, node: JsonNode): void {
    const { json, pieces } = writing;
    const { children } = node;
    const copy = (start: number, end: number) => pieces.push(json.bytes.subarray(start, end));
    const members = node.kind === "object" ? membersOf(node) : children.map((item) => [item, item] as const);
    const keyOf = this.#uniqueKeys();
    let previousEnd = children[0]?.start ?? node.end;
    let hasMember = false;
    copy(node.start, previousEnd);
    for (const [first, value] of members) {
      const separatorStart = previousEnd;
      previousEnd = value.end;
      if (this.masks.cover(json.slice(first.start - 1, value.end - (value.kind === "string" ? 1 : 0))))
        continue;
      const key = first === value ? NO_TEXT : this.#keyText(writing, first, keyOf);
      if (key === undefined) continue;
      if (hasMember) copy(separatorStart, first.start);
      hasMember = true;
      pieces.push(key);
      if (first !== value) copy(first.end, value.start);
      this.#write(writing, value);
    }
    copy(previousEnd, node.end);
  }

  /** The key with its quotes, or undefined if the member is omitted. */
  #keyText(writing: Writing, node: JsonNode, keyOf: (key: Span) => string | undefined): Buffer | undefined {
    const { json } = writing;
    const key = valueSpan(json, node);
    const touching = this.masks.touching(key);
    if (touching.length === 0) return json.bytes.subarray(node.start, node.end);
    const name = keyOf(key);
    if (name === undefined) return undefined;
    noteTouching(writing, key, touching);
    return quoted(name);
  }

  /** Like {@link keyOf}, but it numbers equal results, because some consumers reject duplicate keys. */
  #uniqueKeys(): (key: Span) => string | undefined {
    const counts = new Map<string, number>();
    return (key) => {
      const name = this.keyOf(key);
      if (name === undefined) return undefined;
      const count = (counts.get(name) ?? 0) + 1;
      counts.set(name, count);
      return count === 1 ? name : `${name}_${count}`;
    };
  }
}

/** The state of masking one JSON text token by token. */
interface Writing {
  readonly json: Span;
  readonly level: number;
  /** The masks that have not been found inside one token. */
  readonly loose: Set<Mask>;
  readonly pieces: Buffer[];
  /** A mask starts in a token and runs past its end, as one for `password=\S+` does. */
  hasOverrun: boolean;
}

function noteTouching(writing: Writing, token: Span, masks: readonly Mask[]): void {
  for (const mask of masks) {
    if (isInside(mask, token)) writing.loose.delete(mask);
    else
      writing.hasOverrun ||=
        mask.start >= token.offsetAt(token.start) && mask.start < token.offsetAt(token.end);
  }
}

function quoted(text: string): Buffer {
  return Buffer.from(JSON.stringify(text));
}
