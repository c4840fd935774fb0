import { performance } from "node:perf_hooks";
import { GRPC_CODE } from "../../../store/proto/errors.ts";
import type { Permission } from "../../../store/proto/gen/auth.ts";
import type {
  AlarmResponse,
  AuthRoleGetResponse,
  HashKVResponse,
  LeaseGrantResponse,
} from "../../../store/proto/gen/rpc.ts";
import { eventually } from "../../support/process.ts";
import { Calls } from "./calls.ts";
import type { CallResult, Fault } from "./connection.ts";
import { Difference } from "./difference.ts";
import { hasEmptyRange, hasSortTargetWithoutOrder, mayCrashEtcd } from "./etcd-bugs.ts";
import { encodeRequest, type Method } from "./methods.ts";
import { type Caller, type Operation, resolve } from "./operations.ts";
import { LASTING_TTL_SECONDS } from "./requests.ts";
import { Stores } from "./stores.ts";
import { count, emptyTally, type Tally } from "./tally.ts";
import { Watches } from "./watches.ts";

const OPERATION_MS_MAX = 90_000;
/** etcd buffers 128 responses per watch stream. Beyond that, how it batches revisions depends on timing. */
const WRITES_BETWEEN_COMPARISONS_MAX = 25;

const WRITES: ReadonlySet<Method> = new Set(["Put", "DeleteRange", "Txn", "LeaseRevoke"]);
const INVALIDATES_TOKENS: ReadonlySet<Method> = new Set(["UserDelete", "UserChangePassword"]);
const REVOKES_PERMISSIONS: ReadonlySet<Method> = new Set([
  ...INVALIDATES_TOKENS,
  ...(["AuthEnable", "UserRevokeRole", "RoleDelete", "RoleGrantPermission", "RoleRevokePermission"] as const),
]);

export interface Failure {
  /** Index of the operation that failed. */
  readonly index: number;
  /** Equal for failures of the same kind. */
  readonly signature: string;
  readonly message: string;
}

export interface Outcome {
  readonly tally: Tally;
  readonly failure?: Failure;
}

/** Runs operations on two new stores until the first difference. Finally compares all keys and their history. */
export async function runRound(operations: readonly Operation[], fault?: Fault): Promise<Outcome> {
  await using stores = await Stores.start({ fault });
  const tally = emptyTally();
  const calls = new Calls(stores, tally);
  const round = new Round(calls);
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => late.reject(new Error(`A store has not answered in ${OPERATION_MS_MAX} ms`)),
    OPERATION_MS_MAX,
  );
  let index = 0;
  const runAll = async () => {
    for (const [at, operation] of operations.entries()) {
      index = at;
      const startMs = performance.now();
      await round.run(operation);
      calls.slowestMs = Math.max(calls.slowestMs, performance.now() - startMs);
      count(tally.operations, operation.kind === "call" ? operation.method : operation.kind);
      timer.refresh();
    }
    await round.compareAll();
  };
  try {
    await Promise.race([runAll(), late.promise]);
    return { tally };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const signature = error instanceof Difference ? error.signature : error.message;
    return { tally, failure: { index, signature, message: error.message + stores.etcdCrash() } };
  } finally {
    clearTimeout(timer);
  }
}

/** Sequences the operations so that no response depends on timing. */
class Round {
  readonly #calls: Calls;
  readonly #watches: Watches;
  #writes = 0;
  /** A non-physical compaction is acknowledged early. It is `running` until both stores are seen to finish it. */
  #compaction: "physical" | "running" | "finished" = "physical";

  constructor(calls: Calls) {
    this.#calls = calls;
    this.#watches = new Watches(calls);
  }

  async run(operation: Operation): Promise<void> {
    const calls = this.#calls;
    switch (operation.kind) {
      case "call":
        return this.#call(operation.as, operation.method, resolve(operation.request, calls) as object);
      case "malformed":
        return void (await calls.send(operation.as, operation.method, [
          Buffer.from(operation.bytes, "latin1"),
        ]));
      case "keepAlive": {
        const requests = operation.requests.map((one) =>
          encodeRequest("LeaseKeepAlive", resolve(one, calls) as object),
        );
        return void (await calls.send(operation.as, "LeaseKeepAlive", requests));
      }
      case "watch": {
        const request = resolve(operation.request, calls) as object;
        return this.#watches.create(this.#callerFor(operation.as, request), request);
      }
      case "cancel":
        return this.#watches.cancel(operation.as, operation.nth);
      case "progress":
        return this.#watches.progress(operation.as);
      case "closeStream":
        return this.#watches.closeStream(operation.as);
      case "disarm":
        return this.#disarm();
      case "restart":
      case "kill":
        return this.#restart(operation.kind);
      default:
        return operation satisfies never;
    }
  }

  async compareAll(): Promise<void> {
    await this.#watches.closeAll();
    await this.#call("root", "HashKV", { revision: this.#calls.revision });
    await this.#call("root", "Range", { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) });
    for (const method of ["LeaseLeases", "Alarm", "AuthStatus", "UserList", "RoleList"] as const)
      await this.#call("root", method, {});
  }

  async #call(caller: Caller, method: Method, request: object): Promise<void> {
    const calls = this.#calls;
    await this.#prepare(method);
    if (method === "RoleGrantPermission" && (await this.#etcdWouldKeepBoth(request)))
      return calls.note("second grant");
    if (method === "Txn" && mayCrashEtcd(request)) return calls.note("ends etcd");
    if (method === "RangeStream" && hasSortTargetWithoutOrder(request)) return calls.note("sorted stream");
    const as = this.#callerFor(caller, request);
    const results = await calls.call<object>(as, method, request);
    if (results[0].code !== GRPC_CODE.ok) return;
    if (calls.isAuthEnabled && as !== "root")
      count(calls.tally.seen, "call that needs no root, with logins on");
    if (method === "Compact") this.#compaction = Reflect.get(request, "physical") ? "physical" : "running";
    if (REVOKES_PERMISSIONS.has(method))
      await this.#watches.syncRevokedWatches({ invalidatesTokens: INVALIDATES_TOKENS.has(method) });
    if (method === "LeaseGrant") await this.#revokeIfTransient(request, results);
  }

  #callerFor(caller: Caller, request: object): Caller {
    const isUser = this.#calls.isAuthEnabled && (caller === "alice" || caller === "bob");
    if (!isUser || !hasEmptyRange(request)) return caller;
    this.#calls.note("empty range");
    return "root";
  }

  async #prepare(method: Method): Promise<void> {
    if (WRITES.has(method)) {
      await this.#watches.catchUp();
      this.#writes += 1;
    }
    // etcd looks up prev_kv when it sends an event, and a compaction may have removed it by then.
    if (
      method === "Compact" ||
      REVOKES_PERMISSIONS.has(method) ||
      this.#writes >= WRITES_BETWEEN_COMPARISONS_MAX
    ) {
      await this.#watches.compareAll();
      this.#writes = 0;
    }
    if (method === "Compact" || method === "HashKV") await this.#finishCompaction();
  }

  /** Polls HashKV, which returns the hash computed by a compaction once that compaction has finished. */
  async #finishCompaction(): Promise<void> {
    if (this.#compaction !== "running") return;
    const revision = this.#calls.compactRevision;
    const request = [encodeRequest("HashKV", { revision })];
    const isFinished = ({ messages }: CallResult) =>
      ((messages[0] as HashKVResponse | undefined)?.compactRevision ?? revision) < revision;
    const check = async () => {
      const results = await this.#calls.uncompared("root", "HashKV", [request, request]);
      if (!results.every(isFinished)) throw new Difference("The end of a compaction", results);
    };
    await eventually(check, { intervalMs: 2, timeoutMs: OPERATION_MS_MAX / 2 });
    this.#compaction = "finished";
  }

  /** Revokes a new lease that would expire during the round, or whose ID differs between the stores. */
  async #revokeIfTransient(request: object, [etcd, ours]: readonly [CallResult, CallResult]): Promise<void> {
    const leaseOf = ({ messages }: CallResult) => messages[0] as LeaseGrantResponse;
    if (Reflect.get(request, "ID") !== 0n && leaseOf(etcd).TTL >= LASTING_TTL_SECONDS) return;
    const revocation = (result: CallResult) => [encodeRequest("LeaseRevoke", { ID: leaseOf(result).ID })];
    await this.#calls.uncompared("root", "LeaseRevoke", [revocation(etcd), revocation(ours)]);
  }

  /** etcd checks only the first existing permission with the same start key. */
  async #etcdWouldKeepBoth(request: { name?: string; perm?: Permission }): Promise<boolean> {
    const { name, perm } = request;
    if (perm === undefined) return false;
    const [{ messages }] = await this.#calls.call<AuthRoleGetResponse>("root", "RoleGet", { role: name });
    const sameStart = messages[0]?.perm.filter(({ key }) => key.equals(perm.key)) ?? [];
    return sameStart.findIndex(({ rangeEnd }) => rangeEnd.equals(perm.rangeEnd)) > 0;
  }

  /** Equivalent to `etcdctl alarm disarm`. */
  async #disarm(): Promise<void> {
    const [{ messages }] = await this.#calls.call<AlarmResponse>("root", "Alarm", {});
    for (const raised of messages[0]?.alarms ?? [])
      await this.#calls.call("root", "Alarm", { action: 2, ...raised });
  }

  async #restart(kind: "restart" | "kill"): Promise<void> {
    await this.#watches.closeAll();
    await this.#finishCompaction();
    const how = kind === "kill" ? "kill" : "stop";
    // After a kill, logstore would replay the compaction from its WAL and keep its hash. Defragment persists it first.
    if (how === "kill" && this.#compaction !== "physical") await this.#calls.call("root", "Defragment", {});
    await this.#calls.stores.restart(how);
    count(this.#calls.tally.seen, `start after a ${how}`);
    this.#calls.forgetTokens();
    await this.compareAll();
  }
}
