// Encodes values as OpenTelemetry's `AnyValue`.
import { type JsonNode, jsonTree } from "../../parse/json-scanner.ts";
import { membersOf, nodeText } from "../../parse/json-tree.ts";

export function anyValue(value: unknown): string {
  if (typeof value === "string") return `{"stringValue":${JSON.stringify(value)}}`;
  if (typeof value === "boolean") return `{"boolValue":${value}}`;
  if (typeof value === "number") return numberValue(String(value));
  if (typeof value !== "object" || value === null) return "{}";
  if (Array.isArray(value)) return arrayValue(value.map(anyValue));
  return listValue(Object.entries(value).map(([key, inner]) => [JSON.stringify(key), anyValue(inner)]));
}

/** For the text of a JSON literal, array or object. */
export function anyValueOfJson(json: string): string {
  const bytes = Buffer.from(json);
  const tree = jsonTree({ bytes, start: 0, end: bytes.length });
  return tree === undefined ? literalValue(json) : anyValueOfNode(bytes, tree.root);
}

/** Numbers keep their digits. OTLP forbids duplicate keys, so the last one wins. */
export function anyValueOfNode(bytes: Buffer, root: JsonNode): string {
  // Decoding each token by itself takes twice as long.
  const whole = bytes.toString("utf8", root.start, root.end);
  const isAscii = whole.length === root.end - root.start;
  const textOf = ({ start, end }: JsonNode) =>
    isAscii ? whole.slice(start - root.start, end - root.start) : bytes.toString("utf8", start, end);
  const stringOf = (node: JsonNode) => {
    const text = textOf(node);
    return text.includes("\\") ? JSON.stringify(nodeText(bytes, node)) : text;
  };
  const encoded = (node: JsonNode): string => {
    switch (node.kind) {
      case "string":
        return `{"stringValue":${stringOf(node)}}`;
      case "opaque":
        return anyValue(textOf(node));
      case "number":
        return numberValue(textOf(node));
      case "literal":
        return literalValue(textOf(node));
      case "array":
        return arrayValue(node.children.map(encoded));
      case "object":
        return listValue([
          ...new Map(membersOf(node).map(([key, value]) => [stringOf(key), encoded(value)])),
        ]);
      default:
        return node.kind satisfies never;
    }
  };
  return encoded(root);
}

function literalValue(literal: string): string {
  return anyValue(literal === "null" ? null : literal === "true");
}

function arrayValue(values: readonly string[]): string {
  return `{"arrayValue":{"values":[${values.join()}]}}`;
}

/** The keys are JSON strings. */
function listValue(members: readonly (readonly [key: string, value: string])[]): string {
  const values = members.map(([key, value]) => `{"key":${key},"value":${value}}`);
  return `{"kvlistValue":{"values":[${values.join()}]}}`;
}

/** OTLP/JSON encodes 64-bit integers as strings. A larger integer becomes a string value, so it keeps all its digits. */
export function numberValue(digits: string): string {
  if (!/^-?\d+$/.test(digits)) return `{"doubleValue":${digits}}`;
  const integer = BigInt(digits);
  return BigInt.asIntN(64, integer) === integer ? `{"intValue":"${integer}"}` : anyValue(digits);
}
