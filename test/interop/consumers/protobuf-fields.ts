// Reads a protobuf message by paths of field numbers.
import { fromBinary } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { EmptySchema } from "@bufbuild/protobuf/wkt";

export function textAt(message: Uint8Array, fieldPath: readonly number[]): string {
  return Buffer.concat(fieldsAt(message, fieldPath)).toString();
}

export function fieldsAt(message: Uint8Array, [wanted, ...further]: readonly number[]): Uint8Array[] {
  if (wanted === undefined) return [message];
  // Parsing as an empty message exposes every field as an unknown field.
  return (fromBinary(EmptySchema, message).$unknown ?? [])
    .filter(({ no }) => no === wanted)
    .flatMap(({ data }) => fieldsAt(new BinaryReader(data).bytes(), further));
}
