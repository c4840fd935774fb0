import {
  CompactionRequest,
  Compare_CompareResult,
  Compare_CompareTarget,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  type RequestOp,
  TxnRequest,
  TxnResponse,
} from "../../../../store/proto/gen/rpc.ts";
import type { WriteOperation } from "../checks/operations.ts";
import { assertRange, assertSerializable, assertTxn } from "../checks/response-invariants.ts";
import type { CallResult, Endpoint } from "../runtime/caller.ts";
import { asBuffer, type ClientWorld, EndpointPicker, isDefiniteFailure, latin1 } from "./client-context.ts";

const TIMEOUT_MS = 5000;
const KV = "/etcdserverpb.KV/";

export interface KvLoad {
  /** Typical think time between a client's calls. */
  readonly thinkMs: number;
  /** The fraction of calls that are writes. */
  readonly writeRate: number;
  readonly compacts: boolean;
  readonly valueBytes: number;
}

/** A client that issues puts, deletes, compare-and-swaps and reads, one at a time. */
export class KvClient {
  readonly #world: ClientWorld;
  readonly #load: KvLoad;
  readonly #members: EndpointPicker;
  /** The last mod revision that it saw for each key. */
  readonly #seen = new Map<string, number>();
  #isStopped = false;

  constructor(world: ClientWorld, load: KvLoad) {
    this.#world = world;
    this.#load = load;
    this.#members = new EndpointPicker(world);
  }

  start(): void {
    this.#run().catch((error: unknown) => this.#world.onViolation(error));
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #run(): Promise<void> {
    const { caller, rng } = this.#world;
    while (!this.#isStopped) {
      await caller.process.delay(rng.longTail(this.#load.thinkMs));
      if (this.#isStopped) return;
      if (rng.chance(0.05)) this.#members.change();
      await this.#one(rng.pick(this.#world.keys));
    }
  }

  #one(key: string): Promise<void> {
    const { rng } = this.#world;
    const { writeRate, compacts } = this.#load;
    if (!rng.chance(writeRate)) return rng.chance(0.6) ? this.#read(key) : this.#readSerializable(key);
    if (compacts && rng.chance(0.05)) return this.#compact();
    const kind = rng.next();
    if (kind < 0.5) return this.put(key);
    if (kind < 0.65) return this.#delete(key);
    if (kind < 0.9) return this.#swap(key);
    return this.#putTwo();
  }

  async put(key: string, lease = 0n): Promise<void> {
    const value = this.#value();
    const operation = this.#begin(value, `put ${key}=${value.slice(0, 12)}`);
    const request = PutRequest.fromPartial({ key: latin1(key), value: latin1(value), lease });
    const result = await this.#call("Put", PutRequest.encode(request).finish());
    if (!this.#hasResponse(result, operation)) return;
    const { header } = PutResponse.decode(asBuffer(result.bytes));
    this.#done(operation, header?.revision ?? 0, [key]);
  }

  async #delete(key: string): Promise<void> {
    const { operations, caller } = this.#world;
    const operation = operations.beginDelete(key, caller.process.nowMs);
    const request = DeleteRangeRequest.fromPartial({ key: latin1(key) });
    const result = await this.#call("DeleteRange", DeleteRangeRequest.encode(request).finish());
    if (!this.#hasResponse(result, operation)) return;
    const { header, deleted } = DeleteRangeResponse.decode(asBuffer(result.bytes));
    const revision = header?.revision ?? 0;
    if (deleted > 0) return this.#done(operation, revision, [key]);
    operation.outcome = "done";
    const span = { start: key, end: undefined };
    assertRange(this.#world.history, span, { revision, kvs: [], what: operation.what });
    operations.read(operation.what, operation.floor, revision);
  }

  /** Compare-and-swap on the mod revision that this client last saw. */
  async #swap(key: string): Promise<void> {
    const value = this.#value();
    const expected = this.#seen.get(key) ?? 0;
    const operation = this.#begin(value, `swap ${key}@${expected}=${value.slice(0, 12)}`);
    const range: RequestOp = {
      request: { $case: "requestRange", value: RangeRequest.fromPartial({ key: latin1(key) }) },
    };
    const request: TxnRequest = {
      compare: [
        {
          result: Compare_CompareResult.EQUAL,
          target: Compare_CompareTarget.MOD,
          key: latin1(key),
          targetUnion: { $case: "modRevision", value: expected },
          rangeEnd: Buffer.alloc(0),
        },
      ],
      success: [putOp(key, value)],
      failure: [range],
    };
    const result = await this.#call("Txn", TxnRequest.encode(request).finish());
    if (!this.#hasResponse(result, operation)) return;
    const { header, succeeded, responses } = TxnResponse.decode(asBuffer(result.bytes));
    const revision = header?.revision ?? 0;
    assertTxn(this.#world.history, { key, expected, succeeded, revision, what: operation.what });
    if (succeeded) return this.#done(operation, revision, [key]);
    this.#world.operations.endFailed(operation, "not swapped");
    const read = responses[0]?.response;
    const kvs = read?.$case === "responseRange" ? read.value.kvs : [];
    this.#seen.set(key, kvs[0]?.modRevision ?? 0);
    assertRange(this.#world.history, { start: key, end: undefined }, { revision, kvs, what: operation.what });
    this.#world.operations.read(operation.what, operation.floor, revision);
  }

  /** Puts the same value under two keys in one transaction. */
  async #putTwo(): Promise<void> {
    const keys = this.#world.rng.shuffled(this.#world.keys).slice(0, 2);
    const value = this.#value();
    const operation = this.#begin(value, `put ${keys.join("+")}=${value.slice(0, 12)}`);
    const success = keys.map((key) => putOp(key, value));
    const result = await this.#call("Txn", TxnRequest.encode({ compare: [], success, failure: [] }).finish());
    if (!this.#hasResponse(result, operation)) return;
    const { header } = TxnResponse.decode(asBuffer(result.bytes));
    this.#done(operation, header?.revision ?? 0, keys);
  }

  async #read(key: string): Promise<void> {
    const { operations, history, rng } = this.#world;
    const span = rng.chance(0.3) ? this.#everything() : { start: key, end: undefined };
    const { floor } = operations;
    const result = await this.#call("Range", rangeRequest(span, false));
    if (result.kind === "error") return this.#failed(result);
    const { header, kvs } = RangeResponse.decode(asBuffer(result.bytes));
    const revision = header?.revision ?? 0;
    operations.read(`range ${span.start}`, floor, revision);
    assertRange(history, span, { revision, kvs, what: `range ${span.start}` });
    if (span.end === undefined) this.#seen.set(key, kvs[0]?.modRevision ?? 0);
  }

  async #readSerializable(key: string): Promise<void> {
    const span = { start: key, end: undefined };
    const member = this.#members.get();
    const result = await this.#call("Range", rangeRequest(span, true), member);
    if (result.kind === "error") return this.#failed(result);
    const { header, kvs } = RangeResponse.decode(asBuffer(result.bytes));
    const revision = header?.revision ?? 0;
    assertRange(this.#world.history, span, { revision, kvs, what: `serializable range ${key}` });
    if (member !== undefined) assertSerializable(this, member.process, revision);
  }

  async #compact(): Promise<void> {
    const revision = Math.max(1, this.#world.history.revision - this.#world.rng.below(40));
    const request = CompactionRequest.encode({ revision, physical: this.#world.rng.chance(0.3) }).finish();
    const result = await this.#call("Compact", request);
    if (result.kind === "error") this.#failed(result);
  }

  #everything(): { readonly start: string; readonly end: string } {
    return { start: this.#world.keys[0] ?? "a", end: "\xff" };
  }

  #call(method: string, request: Uint8Array, member = this.#members.get()): Promise<CallResult> {
    return this.#world.caller.call(member as Endpoint, KV + method, request, { timeoutMs: TIMEOUT_MS });
  }

  #begin(value: string, what: string): WriteOperation {
    return this.#world.operations.beginPut(value, what, this.#world.caller.process.nowMs);
  }

  /** On an error, records the operation as failed or unknown and returns false. */
  #hasResponse(
    result: CallResult,
    operation: WriteOperation,
  ): result is Extract<CallResult, { kind: "response" }> {
    if (result.kind === "response") return true;
    if (isDefiniteFailure(result.code)) this.#world.operations.endFailed(operation, result.code);
    else this.#world.operations.endUnknown(operation, result.code);
    this.#failed(result);
    return false;
  }

  #failed(_: Extract<CallResult, { kind: "error" }>): void {
    this.#members.change();
  }

  #done(operation: WriteOperation, revision: number, keys: readonly string[]): void {
    this.#world.operations.endDone(operation, revision, this.#world.history);
    for (const key of keys) this.#seen.set(key, revision);
  }

  #value(): string {
    return this.#world.newValue().padEnd(this.#world.rng.below(this.#load.valueBytes), ".");
  }
}

function putOp(key: string, value: string): RequestOp {
  const put = PutRequest.fromPartial({ key: latin1(key), value: latin1(value) });
  return { request: { $case: "requestPut", value: put } };
}

function rangeRequest(span: { start: string; end: string | undefined }, serializable: boolean): Uint8Array {
  const request = { key: latin1(span.start), rangeEnd: latin1(span.end ?? ""), serializable };
  return RangeRequest.encode(RangeRequest.fromPartial(request)).finish();
}
