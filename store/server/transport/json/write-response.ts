import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { invariant } from "../../../../base/invariant.ts";
import { BinaryReader } from "../../../proto/binary-reader.ts";

/** Default values by type, which protobuf JSON omits. */
const ZERO: Readonly<Record<number, string>> = {
  [ScalarType.INT64]: '"0"',
  [ScalarType.UINT64]: '"0"',
  [ScalarType.UINT32]: "0",
  [ScalarType.BOOL]: "false",
  [ScalarType.STRING]: '""',
  [ScalarType.BYTES]: '""',
};

/**
 * Converts a marshalled response to protobuf JSON with the proto field names, yielding after each list item. The
 * library's toJson() can't yield and encodes base64 slowly, so a large range would stall Raft heartbeats.
 */
export function* writeResponse(type: DescMessage, bytes: Uint8Array): Generator<undefined, string> {
  const reader = new BinaryReader(bytes);
  const texts: (string | undefined)[] = [];
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    const index = type.fields.findIndex(({ number }) => number === tag >>> 3);
    const field = type.fields[index];
    invariant(field !== undefined, "a response has only the fields of its type");
    const text =
      field.message === undefined
        ? plainText(field, reader)
        : yield* writeResponse(field.message, reader.bytes());
    if (field.fieldKind === "list") {
      texts[index] = texts[index] === undefined ? text : `${texts[index]},${text}`;
      yield;
    } else texts[index] = text === zeroOf(field) ? undefined : text;
  }
  let members = "";
  for (const [index, { name, fieldKind }] of type.fields.entries()) {
    const text = texts[index];
    if (text !== undefined)
      members += `${members === "" ? "" : ","}"${name}":${fieldKind === "list" ? `[${text}]` : text}`;
  }
  return `{${members}}`;
}

/** Responses use no other scalar types and no repeated numbers. A test enforces that. */
function plainText(field: DescField, reader: BinaryReader): string {
  if (field.enum !== undefined) {
    const number = reader.int32();
    return JSON.stringify(field.enum.value[number]?.name ?? number);
  }
  switch (field.scalar) {
    case ScalarType.INT64:
      return `"${reader.int64()}"`;
    case ScalarType.UINT64:
      return `"${reader.uint64()}"`;
    case ScalarType.UINT32:
      return String(reader.uint32());
    case ScalarType.BOOL:
      return String(reader.bool());
    case ScalarType.STRING:
      return JSON.stringify(reader.string());
    default:
      invariant(field.scalar === ScalarType.BYTES, "a response has only supported field types");
      return `"${reader.bytes().toString("base64")}"`;
  }
}

/** Undefined if the field has explicit presence, and so is written whenever it is set. */
function zeroOf(field: DescField): string | undefined {
  if (field.oneof !== undefined || field.proto.proto3Optional) return undefined;
  if (field.enum !== undefined) return `"${field.enum.value[0]?.name}"`;
  return field.scalar === undefined ? undefined : ZERO[field.scalar];
}
