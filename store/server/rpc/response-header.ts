import { Buffer } from "node:buffer";
import { BinaryWriter } from "../../proto/binary-writer.ts";
import { ResponseHeader } from "../../proto/gen/rpc.ts";
import { varintBytes, writeField } from "../../proto/varint.ts";
import type { Replica } from "../../replica/replica.ts";

const EMPTY = Buffer.alloc(0);
/** Tag of field 1, length-delimited. The header is the first field of every response (rpc.proto). */
const HEADER_TAG = 0x0a;
/** Tags of ResponseHeader.revision and raft_term (fields 3 and 4, varints). */
const REVISION_KEY = 3 << 3;
const RAFT_TERM_KEY = 4 << 3;

/** Prepends the ResponseHeader (rpc.proto) to response bodies that are already marshalled. */
export class ResponseHeaders {
  readonly #replica: Pick<Replica, "term">;
  /** The encoded cluster and member IDs, which never change. */
  readonly #ids: Buffer;

  constructor(replica: Pick<Replica, "clusterId" | "memberId" | "term">) {
    this.#replica = replica;
    const { clusterId, memberId } = replica;
    this.#ids = ResponseHeader.encode({ clusterId, memberId, revision: 0, raftTerm: 0 }).finish();
  }

  /** Returns a new buffer with the header (`revision` and the current term) followed by `body`. */
  prepend(revision: number, body: Uint8Array = EMPTY): Buffer {
    const { term } = this.#replica;
    const length =
      this.#ids.length + (revision === 0 ? 0 : 1 + varintBytes(revision)) + 1 + varintBytes(term);
    const response = Buffer.allocUnsafe(2 + length + body.length);
    let at = writeField(response, 0, HEADER_TAG, length);
    response.set(this.#ids, at);
    at += this.#ids.length;
    if (revision !== 0) at = writeField(response, at, REVISION_KEY, revision);
    at = writeField(response, at, RAFT_TERM_KEY, term);
    if (body.length > 0) response.set(body, at);
    return response;
  }

  /** Returns a writer that starts with the header. The caller appends the other fields. */
  begin(revision: number): BinaryWriter {
    return new BinaryWriter().raw(this.prepend(revision));
  }
}
