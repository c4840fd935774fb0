import { BinaryReader, EMPTY_BYTES } from "../proto/binary-reader.ts";

const VARINT = 0;
const LENGTH_DELIMITED = 2;

/** Reads a small protobuf message by field number, for etcd messages that have no schema in store/proto. */
export class ProtoFields {
  readonly #fields = new Map<number, bigint | Buffer>();

  /** Throws CodedError PROTO_MALFORMED. */
  constructor(message: Uint8Array) {
    const reader = new BinaryReader(message);
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag >>> 3 !== 0 && (tag & 7) === VARINT) this.#fields.set(tag >>> 3, reader.uint64());
      else if (tag >>> 3 !== 0 && (tag & 7) === LENGTH_DELIMITED) this.#fields.set(tag >>> 3, reader.bytes());
      else reader.skip(tag);
    }
  }

  /** The numbers of the fields that are set. */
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

  /** Returns a view of the message, not a copy. */
  bytes(field: number): Buffer {
    const value = this.#fields.get(field);
    return typeof value === "object" ? value : EMPTY_BYTES;
  }
}
