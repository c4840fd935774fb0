import { prefixEnd } from "../../client/key-range.ts";
import { BinaryReader } from "../../proto/binary-reader.ts";
import { BinaryWriter } from "../../proto/binary-writer.ts";
import { GRPC_CODE } from "../../proto/errors.ts";
import { CallError, decodeRequest } from "../../server/rpc/service.ts";

/** Adds the namespace prefix to a method's request keys and strips it from response keys. Both throw CallError. */
export interface Translation {
  request(message: Uint8Array): Uint8Array;
  response(message: Uint8Array): Uint8Array;
}

/**
 * Locates the keys in a message by field number. An empty "key" stays empty, so that the member rejects it. "end" is a
 * range end. The "name" of a lock or election is prefixed even if empty.
 */
interface Shape {
  [field: number]: "key" | "end" | "name" | Shape;
}

const NONE: Shape = {};
const KEY: Shape = { 1: "key" };
const NAME: Shape = { 1: "name" };
const RANGE: Shape = { 1: "key", 2: "end" };
const PAIRS: Shape = { 2: KEY };
const DELETED: Shape = { 3: KEY };
const LEADER: Shape = { 1: "name", 2: "key" };
const TXN: Shape = { 1: { 3: "key", 64: "end" } };
const OPERATION: Shape = { 1: RANGE, 2: KEY, 3: RANGE, 4: TXN };
Object.assign(TXN, { 2: OPERATION, 3: OPERATION });
const TXN_RESPONSE: Shape = {};
TXN_RESPONSE[3] = { 1: PAIRS, 2: PAIRS, 3: DELETED, 4: TXN_RESPONSE };

const SHAPES: ReadonlyMap<string, readonly [request: Shape, response: Shape]> = new Map([
  ["/etcdserverpb.KV/Range", [RANGE, PAIRS]],
  ["/etcdserverpb.KV/RangeStream", [RANGE, { 1: PAIRS }]],
  ["/etcdserverpb.KV/Put", [KEY, PAIRS]],
  ["/etcdserverpb.KV/DeleteRange", [RANGE, DELETED]],
  ["/etcdserverpb.KV/Txn", [TXN, TXN_RESPONSE]],
  ["/etcdserverpb.Watch/Watch", [{ 1: RANGE }, { 11: { 2: KEY, 3: KEY } }]],
  ["/etcdserverpb.Lease/LeaseTimeToLive", [NONE, { 5: "key" }]],
  ["/v3lockpb.Lock/Lock", [NAME, { 2: "key" }]],
  ["/v3lockpb.Lock/Unlock", [KEY, NONE]],
  ["/v3electionpb.Election/Campaign", [NAME, { 2: LEADER }]],
  ["/v3electionpb.Election/Proclaim", [{ 1: LEADER }, NONE]],
  ["/v3electionpb.Election/Leader", [NAME, PAIRS]],
  ["/v3electionpb.Election/Observe", [NAME, PAIRS]],
  ["/v3electionpb.Election/Resign", [{ 1: LEADER }, NONE]],
]);
/** Cluster-wide methods. As in etcd, the keys in role permissions aren't prefixed. */
const UNCHANGED = /^\/(?:etcdserverpb\.(?:KV\/Compact$|(?:Lease|Cluster|Maintenance|Auth)\/)|grpc\.)/;
const LENGTH_DELIMITED = 2;
/** The same limit as in the members' decoders. */
const DEPTH_MAX = 100;

/** Implements `--namespace` on the protobuf wire format, so unknown fields pass through unchanged. */
export class Namespace {
  readonly #prefix: Buffer;

  constructor(prefix: string) {
    this.#prefix = Buffer.from(prefix);
  }

  /** Undefined if the method has no keys. Throws CallError for an unknown method, which could escape the namespace. */
  translationOf(path: string): Translation | undefined {
    const shapes = SHAPES.get(path);
    if (shapes === undefined && UNCHANGED.test(path)) return undefined;
    if (shapes === undefined)
      throw new CallError(
        GRPC_CODE.unimplemented,
        `logstore grpc-proxy: ${path} is not supported with --namespace`,
      );
    const translate = (shape: Shape, isRequest: boolean) => (message: Uint8Array) =>
      decodeRequest({ decode: (bytes) => this.#rewrite(bytes, shape, { isRequest, depth: 0 }) }, message);
    return { request: translate(shapes[0], true), response: translate(shapes[1], false) };
  }

  #rewrite(message: Uint8Array, shape: Shape, at: { isRequest: boolean; depth: number }): Buffer {
    if (at.depth > DEPTH_MAX)
      throw new CallError(GRPC_CODE.invalidArgument, "logstore grpc-proxy: the message is nested too deeply");
    const reader = new BinaryReader(message);
    const fields: (readonly [tag: number | undefined, bytes: Uint8Array])[] = [];
    // An empty name isn't encoded, so emit the prefix as a default. A later value of the field overrides it.
    if (at.isRequest && shape[1] === "name") fields.push([(1 << 3) | LENGTH_DELIMITED, this.#prefix]);
    while (reader.pos < reader.len) {
      const start = reader.pos;
      const tag = reader.uint32();
      const kind = (tag & 7) === LENGTH_DELIMITED ? shape[tag >>> 3] : undefined;
      if (kind === undefined) {
        reader.skip(tag);
        fields.push([undefined, message.subarray(start, reader.pos)]);
      } else if (typeof kind === "object") {
        fields.push([tag, this.#rewrite(reader.bytes(), kind, { ...at, depth: at.depth + 1 })]);
      } else {
        const key = at.isRequest ? this.#addPrefix(reader.bytes(), kind) : this.#stripPrefix(reader.bytes());
        if (key !== undefined) fields.push([tag, key]);
      }
    }
    const writer = new BinaryWriter();
    for (const [tag, bytes] of fields) {
      if (tag === undefined) writer.raw(bytes);
      else writer.uint32(tag).bytes(bytes);
    }
    return writer.finish();
  }

  #addPrefix(key: Buffer, kind: "key" | "end" | "name"): Buffer {
    if (key.length === 0 && kind !== "name") return key;
    if (kind === "end" && key.length === 1 && key[0] === 0) return prefixEnd(this.#prefix);
    return Buffer.concat([this.#prefix, key]);
  }

  /** Returns undefined for keys of other namespaces, which a lease may also hold. */
  #stripPrefix(key: Buffer): Buffer | undefined {
    const { length } = this.#prefix;
    return key.subarray(0, length).equals(this.#prefix) ? key.subarray(length) : undefined;
  }
}
