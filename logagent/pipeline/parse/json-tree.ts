// Reads values from the tree that the JSON scanner makes.
import { JSON_ESCAPES, unescapeJson } from "./escapes.ts";
import type { JsonNode } from "./json-scanner.ts";
import type { Span } from "./span.ts";

const BACKSLASH = 0x5c;

/** An object's keys and values, in the order of the text. */
export function membersOf({ children }: JsonNode): readonly (readonly [key: JsonNode, value: JsonNode])[] {
  const members: [JsonNode, JsonNode][] = [];
  for (let i = 0; i < children.length; i += 2) members.push([children[i]!, children[i + 1]!]);
  return members;
}

/** A string's value, or the text of any other node. */
export function nodeText(bytes: Buffer, { kind, start, end }: JsonNode): string {
  return kind === "string" ? unescapeJson(bytes, start + 1, end - 1) : bytes.toString("utf8", start, end);
}

/** Like {@link nodeText}, as a span. */
export function valueSpan(json: Span, { kind, start, end }: JsonNode): Span {
  return kind === "string" ? json.slice(start + 1, end - 1).unescaped(JSON_ESCAPES) : json.slice(start, end);
}

/** Looks up a dotted name. A key that equals the whole name wins over a nested field. */
export function nodeAt(bytes: Buffer, node: JsonNode, name: string): JsonNode | undefined {
  const whole = childAt(bytes, node, name);
  const dot = whole === undefined ? name.indexOf(".") : -1;
  if (dot === -1) return whole;
  const parent = childAt(bytes, node, name.slice(0, dot));
  return parent && nodeAt(bytes, parent, name.slice(dot + 1));
}

export function hasDuplicateKeys(bytes: Buffer, { kind, children }: JsonNode): boolean {
  if (kind === "object") {
    const keys = children.filter((_, index) => index % 2 === 0);
    const hashes = new Set(keys.map((key) => asciiHash(bytes, key)));
    const mayRepeat = hashes.size < keys.length || hashes.has(-1);
    if (mayRepeat && new Set(keys.map((key) => nodeText(bytes, key))).size < keys.length) return true;
  }
  return children.some((child) => hasDuplicateKeys(bytes, child));
}

/** Of duplicate keys the last one wins, as in most consumers. */
function childAt(bytes: Buffer, { kind, children }: JsonNode, name: string): JsonNode | undefined {
  if (kind !== "object") return String(Number(name)) === name ? children[Number(name)] : undefined;
  for (let i = children.length - 2; i >= 0; i -= 2)
    if (isKey(bytes, children[i]!, name)) return children[i + 1];
  return undefined;
}

function isKey(bytes: Buffer, key: JsonNode, name: string): boolean {
  const length = key.end - key.start - 2;
  for (let i = 0; i < length; i++) {
    const byte = bytes[key.start + 1 + i]!;
    if (byte === BACKSLASH || byte >= 0x80) return nodeText(bytes, key) === name;
    if (byte !== name.charCodeAt(i)) return false;
  }
  return length === name.length;
}

/** A hash of a string, which is much cheaper than decoding it. -1 if it has an escape or is not ASCII. */
function asciiHash(bytes: Buffer, { start, end }: JsonNode): number {
  let hash = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at]!;
    if (byte === BACKSLASH || byte >= 0x80) return -1;
    hash = (Math.imul(hash, 31) + byte) & 0x3fff_ffff;
  }
  return hash;
}
