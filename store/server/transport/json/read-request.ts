import { isUtf8 } from "node:buffer";
import { type DescField, type DescMessage, fromJsonString, ScalarType, toBinary } from "@bufbuild/protobuf";
import { errorMessage } from "../../../../base/errors.ts";
import { GRPC_CODE } from "../../../proto/errors.ts";
import { CallError } from "../../rpc/service.ts";

/** Limit for the error message, which may quote the request. */
const PROBLEM_CHARACTERS_MAX = 300;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
/** Integers this long may lose precision in JSON.parse(). */
const LONG_INTEGER = /^-?\d{16,}$/;
const INTEGER = /^-?(?:0|[1-9]\d*)$/;

/**
 * Converts a request from protobuf JSON to binary. As in etcd, both proto and camelCase field names work, and unknown
 * fields and enum names are ignored. Throws CallError INVALID_ARGUMENT.
 */
export function readRequest(type: DescMessage, json: Buffer): Uint8Array {
  try {
    if (!isUtf8(json)) throw new Error("the request is not UTF-8");
    const text = json.toString();
    const parsed: unknown = JSON.parse(text);
    const message = fromJsonString(type, withExactIntegers(text), { ignoreUnknownFields: true });
    checkValues(type, parsed);
    return toBinary(type, message);
  } catch (error) {
    const problem = errorMessage(error).slice(0, PROBLEM_CHARACTERS_MAX);
    throw new CallError(GRPC_CODE.invalidArgument, `logstore: cannot read the JSON: ${problem}`);
  }
}

/** Python clients send lease IDs as JSON numbers. Rounding one would refer to a different lease. */
function withExactIntegers(text: string): string {
  if (!/\d{16}/.test(text)) return text;
  return text.replace(STRING_OR_NUMBER, (token) => (LONG_INTEGER.test(token) ? `"${token}"` : token));
}

/**
 * Rejects values that the library accepts but etcd doesn't, such as "my text" for base64 or "0x10" for an integer. The
 * library has already validated the shape and depth of `json`.
 */
function checkValues(type: DescMessage, json: unknown): void {
  if (typeof json !== "object" || json === null) return;
  const values = json as Readonly<Record<string, unknown>>;
  for (const field of type.fields) {
    const value = values[field.name] ?? values[field.jsonName];
    for (const item of Array.isArray(value) ? value : [value]) {
      if (field.message !== undefined) checkValues(field.message, item);
      else checkValue(field, item);
    }
  }
}

function checkValue({ name, scalar }: DescField, value: unknown): void {
  const isLong = scalar === ScalarType.INT64 || scalar === ScalarType.UINT64;
  // withExactIntegers() quoted this number, so the library accepted it as a string.
  if (typeof value === "number" && !isLong && Math.abs(value) >= 1e15)
    throw new Error(`${name} cannot be ${value}`);
  if (typeof value !== "string") return;
  if (scalar === ScalarType.BYTES && !isBase64(value)) throw new Error(`${name} is not base64`);
  if (isLong && !INTEGER.test(value)) throw new Error(`${name} is not a decimal integer`);
}

/** Standard or URL-safe base64. As in Go's protojson, the length including newlines decides whether it is padded. */
function isBase64(text: string): boolean {
  const bare = text.replace(/[\r\n]/g, "");
  if (!/^[A-Za-z0-9+/]*={0,2}$/.test(bare) && !/^[\w-]*={0,2}$/.test(bare)) return false;
  return text.length % 4 === 0 ? bare.length % 4 === 0 : !bare.endsWith("=") && bare.length % 4 !== 1;
}
