import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseRevokeRequest,
  PutRequest,
  RangeRequest,
  RangeResponse,
  type RequestOp,
  TxnRequest,
  TxnResponse,
} from "../../../../store/proto/gen/rpc.ts";
import type { Span } from "../checks/history.ts";
import type { LeaseInvariants } from "../checks/lease-invariants.ts";
import type { WriteOperation } from "../checks/operations.ts";
import { assertCleared, assertRange, assertSerializable } from "../checks/response-invariants.ts";
import type { CallResult } from "../runtime/caller.ts";
import { asBuffer, type ClientWorld, EndpointPicker, isDefiniteFailure, latin1 } from "./client-context.ts";

const SERVICE = "/etcdserverpb.";
const TIMEOUT_MS = 5000;
/** The maximum number of operations in a transaction. */
const PUTS_MAX = 128;
const LEASE_SECONDS = 4;
const ALL: Span = { start: "m", end: "n" };
/** A key outside ALL. */
const MARKER = "n";

export interface BulkLoad {
  /** Keys written per fill. */
  readonly keys: number;
  /** Typical pause between fills. */
  readonly pauseMs: number;
}

/**
 * A client whose requests change many keys. It fills a range with large transactions, then deletes it in one revision
 * by DeleteRange, Txn or lease revocation. Concurrent reads check that such a request is atomic even though applying it
 * takes several event loop turns.
 */
export class BulkClient {
  readonly #world: ClientWorld;
  readonly #invariants: LeaseInvariants;
  readonly #load: BulkLoad;
  readonly #members: EndpointPicker;
  #isStopped = false;

  constructor(world: ClientWorld, invariants: LeaseInvariants, load: BulkLoad) {
    this.#world = world;
    this.#invariants = invariants;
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
      await caller.process.delay(rng.longTail(this.#load.pauseMs));
      if (this.#isStopped) return;
      const lease = rng.chance(0.3) ? await this.#grant() : 0n;
      for (let key = 0; key < this.#load.keys && !this.#isStopped; key += PUTS_MAX)
        await this.#fill(key, lease);
      if (this.#isStopped) return;
      const probing = this.#probe();
      await (lease !== 0n ? this.#revoke(lease) : rng.chance(0.5) ? this.#clear() : this.#clearAndMark());
      await probing;
    }
  }

  async #fill(from: number, lease: bigint): Promise<void> {
    const { newValue } = this.#world;
    const value = newValue();
    const keys = Array.from({ length: Math.min(PUTS_MAX, this.#load.keys - from) }, (_, i) =>
      keyOf(from + i),
    );
    const operation = this.#begin(value, `put ${keys[0]}..=${value}`);
    await this.#txn(
      operation,
      keys.map((key) => putOp(key, value, lease)),
    );
  }

  async #clear(): Promise<void> {
    const { operations, history, caller } = this.#world;
    const span = this.#span();
    const operation = operations.beginDelete(textOf(span), caller.process.nowMs);
    const result = await this.#call("KV/DeleteRange", DeleteRangeRequest.encode(deleteRange(span)).finish());
    if (!this.#hasResponse(result, operation)) return;
    const { header, deleted } = DeleteRangeResponse.decode(asBuffer(result.bytes));
    const revision = header?.revision ?? 0;
    assertCleared(history, span, { revision, deleted, what: operation.what });
    if (deleted > 0) return operations.endDone(operation, revision, history);
    operation.outcome = "done";
    operations.read(operation.what, operation.floor, revision);
  }

  /** Deletes in a transaction that also puts a marker, whose unique value identifies it in the history. */
  async #clearAndMark(): Promise<void> {
    const { newValue, history } = this.#world;
    const value = newValue();
    const span = this.#span();
    const operation = this.#begin(value, `delete ${textOf(span)}, put ${MARKER}=${value}`);
    const deletion: RequestOp = { request: { $case: "requestDeleteRange", value: deleteRange(span) } };
    const done = await this.#txn(operation, [deletion, putOp(MARKER, value, 0n)]);
    const response = done?.responses[0]?.response;
    if (done === undefined || response?.$case !== "responseDeleteRange") return;
    const { deleted } = response.value;
    assertCleared(history, span, { revision: done.header?.revision ?? 0, deleted, what: operation.what });
  }

  async #grant(): Promise<bigint> {
    const requestedMs = this.#world.caller.process.nowMs;
    const request = LeaseGrantRequest.encode({ ID: 0n, TTL: LEASE_SECONDS }).finish();
    const result = await this.#call("Lease/LeaseGrant", request);
    if (result.kind === "error") return 0n;
    const { ID, TTL } = LeaseGrantResponse.decode(asBuffer(result.bytes));
    this.#invariants.granted(ID, requestedMs, TTL);
    return ID;
  }

  async #revoke(lease: bigint): Promise<void> {
    this.#invariants.revoking(lease);
    await this.#call("Lease/LeaseRevoke", LeaseRevokeRequest.encode({ ID: lease }).finish());
  }

  /** Sends a few serializable reads to random members while they apply the deletion. */
  async #probe(): Promise<void> {
    const { caller, rng, history } = this.#world;
    const what = `serializable range ${textOf(ALL)}`;
    const request = { ...asRange(ALL), serializable: true };
    for (let probes = 0; probes < 3; probes += 1) {
      const member = rng.pick(this.#world.endpoints());
      const bytes = RangeRequest.encode(RangeRequest.fromPartial(request)).finish();
      const result = await caller.call(member, `${SERVICE}KV/Range`, bytes, { timeoutMs: TIMEOUT_MS });
      if (result.kind === "error" || member === undefined) continue;
      const { header, kvs } = RangeResponse.decode(asBuffer(result.bytes));
      const revision = header?.revision ?? 0;
      assertRange(history, ALL, { revision, kvs, what });
      assertSerializable(this, member.process, revision);
    }
  }

  /** Picks the whole range or a random subrange. */
  #span(): Span {
    const { rng } = this.#world;
    if (rng.chance(0.6)) return ALL;
    const from = rng.below(this.#load.keys);
    return { start: keyOf(from), end: keyOf(from + 1 + rng.below(this.#load.keys)) };
  }

  async #txn(operation: WriteOperation, success: RequestOp[]): Promise<TxnResponse | undefined> {
    const result = await this.#call(
      "KV/Txn",
      TxnRequest.encode({ compare: [], success, failure: [] }).finish(),
    );
    if (!this.#hasResponse(result, operation)) return undefined;
    const response = TxnResponse.decode(asBuffer(result.bytes));
    this.#world.operations.endDone(operation, response.header?.revision ?? 0, this.#world.history);
    return response;
  }

  async #call(method: string, request: Uint8Array): Promise<CallResult> {
    const options = { timeoutMs: TIMEOUT_MS };
    const result = await this.#world.caller.call(this.#members.get(), SERVICE + method, request, options);
    if (result.kind === "error") this.#members.change();
    return result;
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
    return false;
  }
}

function keyOf(number: number): string {
  return `m${number.toString().padStart(5, "0")}`;
}

function textOf({ start, end }: Span): string {
  return `${start}..${end}`;
}

function putOp(key: string, value: string, lease: bigint): RequestOp {
  const put = PutRequest.fromPartial({ key: latin1(key), value: latin1(value), lease });
  return { request: { $case: "requestPut", value: put } };
}

function deleteRange(span: Span): DeleteRangeRequest {
  return DeleteRangeRequest.fromPartial(asRange(span));
}

function asRange({ start, end }: Span): { readonly key: Buffer; readonly rangeEnd: Buffer } {
  return { key: latin1(start), rangeEnd: latin1(end ?? "") };
}
