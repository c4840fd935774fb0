// Encodes values as OpenTelemetry's `AnyValue`.
import { type JsonNode, jsonTree } from "../../parse/json-scanner.ts";
import { membersOf, nodeText } from "../../parse/json-tree.ts";

export function anyValue(value: unknown): string {
  if (typeof value === "string") return `{"stringValue":${JSON.stringify(value)}}`;
  if (typeof value === "boolean") return `{"boolValue":${value}}`;
  if (typeof value === "number") return numberValue(String(value));
  if (typeof value !== "object" || value === null) return "{}";
  if (Array.isArray(value)) return arrayValue(value.map(anyValue));
  return listValue(Object.entries(value).map(([key, inner]) => [key, anyValue(inner)]));
}

/** For the text of a JSON literal, array or object. */
export function anyValueOfJson(json: string): string {
  const bytes = Buffer.from(json);
  const tree = jsonTree({ bytes, start: 0, end: bytes.length });
  return tree === undefined ? literalValue(json) : anyValueOfNode(bytes, tree.root);
}

/** Numbers keep their digits. OTLP forbids duplicate keys, so the last one wins. */
export function anyValueOfNode(bytes: Buffer, node: JsonNode): string {
  switch (node.kind) {
    case "string":
    case "opaque":
      return anyValue(nodeText(bytes, node));
    case "number":
      return numberValue(nodeText(bytes, node));
    case "literal":
      return literalValue(nodeText(bytes, node));
    case "array":
      return arrayValue(node.children.map((item) => anyValueOfNode(bytes, item)));
    case "object":
      return listValue([
        ...new Map(
          membersOf(node).map(([key, value]) => [nodeText(bytes, key), anyValueOfNode(bytes, value)]),
        ),
      ]);
    default:
      return node.kind satisfies never;
  }
}

function literalValue(literal: string): string {
  return anyValue(literal === "null" ? null : literal === "true");
}

function arrayValue(values: readonly string[]): string {
  return `{"arrayValue":{"values":[${values.join()}]}}`;
}

function listValue(members: readonly (readonly [key: string, value: string])[]): string {
  const values = members.map(([key, value]) => `{"key":${JSON.stringify(key)},"value":${value}}`);
  return `{"kvlistValue":{"values":[${values.join()}]}}`;
}

/** OTLP/JSON encodes 64-bit integers as strings. A larger integer becomes a string value, so it keeps all its digits. */
export function numberValue(digits: string): string {
  if (!/^-?\d+$/.test(digits)) return `{"doubleValue":${digits}}`;
  const integer = BigInt(digits);
  return BigInt.asIntN(64, integer) === integer ? `{"intValue":"${integer}"}` : anyValue(digits);
}
