import { BinaryReader, EMPTY_BYTES } from "../proto/binary-reader.ts";

const VARINT = 0;
const WITH_LENGTH = 2;

/** The fields of a small protobuf message by their numbers, for messages of etcd that store/proto has no schema of. */
export class ProtoFields {
  readonly #fields = new Map<number, bigint | Buffer>();

  /** Throws CodedError PROTO_MALFORMED. */
  constructor(message: Uint8Array) {
    const reader = new BinaryReader(message);
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag >>> 3 !== 0 && (tag & 7) === VARINT) this.#fields.set(tag >>> 3, reader.uint64());
      else if (tag >>> 3 !== 0 && (tag & 7) === WITH_LENGTH) this.#fields.set(tag >>> 3, reader.bytes());
      else reader.skip(tag);
    }
  }

  /** The numbers of the fields that are there. */
  get present(): number[] {
    return [...this.#fields.keys()];
  }

  id(field: number): bigint {
    const value = this.#fields.get(field);
    return typeof value === "bigint" ? value : 0n;
  }

  number(field: number): number {
    return Number(this.id(field));
  }

  /** A view of the message. */
  bytes(field: number): Buffer {
    const value = this.#fields.get(field);
    return typeof value === "object" ? value : EMPTY_BYTES;
  }
}
