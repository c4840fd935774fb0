import type { Lessor } from "../lease/types.ts";
import { type KeyRange, keyRange } from "../mvcc/key-range.ts";
import { EMPTY_BYTES } from "../proto/binary-reader.ts";
import { StoreError } from "../proto/errors.ts";
import type { DeleteRangeRequest, PutRequest, RequestOp, TxnRequest } from "../proto/gen/rpc.ts";
import { type Access, type AuthView, type Caller, ROOT } from "./types.ts";

/**
 * Checks one caller's permissions by etcd's rules, and throws StoreError on denial. Use it only while auth is enabled,
 * and don't keep it across applied entries.
 */
export class Authorizer {
  readonly caller: Caller;
  readonly #auth: AuthView;
  readonly #lessor: Pick<Lessor, "lookup">;
  /** Cached, because a transaction may use the same lease many times. */
  #writableLeases: Set<bigint> | undefined;

  constructor(caller: Caller, state: { readonly auth: AuthView; readonly lessor: Pick<Lessor, "lookup"> }) {
    this.caller = caller;
    this.#auth = state.auth;
    this.#lessor = state.lessor;
  }

  get isRoot(): boolean {
    return this.#auth.hasRole({ username: this.caller.username, role: ROOT });
  }

  checkLogin(): void {
    if (this.caller.username === "") throw new StoreError("UserEmpty");
  }

  checkRoot(): void {
    this.checkLogin();
    if (!this.#auth.users.has(this.caller.username)) throw new StoreError("UserNotFound");
    if (!this.isRoot) throw new StoreError("PermissionDenied");
  }

  checkKeys(access: Access, range: KeyRange): void {
    const { username, authRevision } = this.caller;
    if (authRevision === 0) throw new StoreError("UserEmpty");
    if (authRevision !== this.#auth.revision) throw new StoreError("AuthOldRevision");
    if (!this.#auth.allows(username, access, range)) throw new StoreError("PermissionDenied");
  }

  checkRead({ key, rangeEnd }: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }): void {
    this.checkKeys("read", keyRange(key, rangeEnd));
  }

  /** Attaching a key to a lease requires permission to revoke that lease. */
  checkPut({ key, lease, prevKv }: PutRequest): void {
    const range = keyRange(key, EMPTY_BYTES);
    this.checkKeys("write", range);
    if (lease !== 0n && !this.#writableLeases?.has(lease)) {
      this.checkLease("write", lease);
      this.#writableLeases = (this.#writableLeases ?? new Set<bigint>()).add(lease);
    }
    if (prevKv) this.checkKeys("read", range);
  }

  checkDelete({ key, rangeEnd, prevKv }: DeleteRangeRequest): void {
    const range = keyRange(key, rangeEnd);
    this.checkKeys("write", range);
    if (prevKv) this.checkKeys("read", range);
  }

  /** Checks both branches, regardless of which one would run. */
  checkTxn({ compare, success, failure }: TxnRequest): void {
    for (const comparison of compare) this.checkRead(comparison);
    for (const op of success) this.#checkOp(op);
    for (const op of failure) this.#checkOp(op);
  }

  /** Leases have no owner, so access requires permission on every attached key. */
  checkLease(access: Access, id: bigint): void {
    this.checkLogin();
    if (this.isRoot) return;
    for (const start of this.#lessor.lookup(id)?.keys ?? [])
      this.checkKeys(access, { start, end: undefined, single: true });
  }

  #checkOp({ request }: RequestOp): void {
    switch (request?.$case) {
      case "requestRange":
        this.checkRead(request.value);
        break;
      case "requestPut":
        this.checkPut(request.value);
        break;
      case "requestDeleteRange":
        this.checkDelete(request.value);
        break;
      case "requestTxn":
        this.checkTxn(request.value);
        break;
      case undefined:
        break;
      default:
        request satisfies never;
    }
  }
}
