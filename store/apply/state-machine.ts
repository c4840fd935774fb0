import type { RunSteps } from "../../base/async/steps.ts";
import { invariant } from "../../base/invariant.ts";
import { AuthStore } from "../auth/auth-store.ts";
import type { AuthView } from "../auth/types.ts";
import type { Backend } from "../backend/backend.ts";
import { isLegacyFormat, writeFormatVersion } from "../backend/format.ts";
import { readLogId, writeLogId } from "../backend/log-id.ts";
import { ReplicatedLessor } from "../lease/lessor.ts";
import { MemberTable } from "../membership/member-table.ts";
import type { Member } from "../membership/types.ts";
import { MvccStore } from "../mvcc/mvcc-store.ts";
import { StoreError } from "../proto/errors.ts";
import { AlarmType, type RangeRequest, type TxnRequest } from "../proto/gen/rpc.ts";
import { decodeConfChange } from "../raft/conf-change.ts";
import type { ConfState, Entry } from "../raft/types.ts";
import { MvccWatchHub } from "../watch/mvcc-watch-hub.ts";
import { AlarmStore } from "./alarm-store.ts";
import { AppliedIndex } from "./applied-index.ts";
import { hashBuckets } from "./backend-hash.ts";
import { MemberChangeApplier } from "./member-change-applier.ts";
import { DEFAULT_QUOTA_BYTES, requestCostBytes } from "./quota.ts";
import { type ApplyDeps, applyData, done, NO_REQUEST_ID, refused } from "./request-applier.ts";
import { EntryBoundary, StateFlusher } from "./state-flusher.ts";
import { checkPlan, planTxn, readPlan } from "./transaction.ts";
import type {
  Applied,
  Configure,
  EncodedRange,
  KvHash,
  OpenedStateMachine,
  PlainPut,
  RaftRequest,
  StateMachine,
  StateMachineOptions,
} from "./types.ts";

/**
 * Loads the state from a backend. Rebuilding the index blocks the event loop for about two seconds per million records,
 * so call this before serving. Throws CodedError if the content is invalid.
 */
export function openStateMachine(options: StateMachineOptions): OpenedStateMachine {
  const { backend } = options;
  const lessor = new ReplicatedLessor(backend, { minTtlSeconds: options.minLeaseTtlSeconds });
  const store = new MvccStore(backend, lessor);
  const hub = new MvccWatchHub(store);
  const deps = {
    store,
    lessor,
    hub,
    auth: new AuthStore(backend),
    alarms: new AlarmStore(backend),
    members: new MemberTable(backend),
  };
  return { state: new MvccStateMachine(options, deps), watchHub: hub, lessor };
}

class MvccStateMachine implements StateMachine {
  readonly #backend: Backend;
  readonly #quotaBytes: number;
  #deps: ApplyDeps;
  #applied: AppliedIndex;
  #configuration: MemberChangeApplier;
  /** Set during a snapshot install, and permanently if that fails. */
  #installing: Promise<void> | undefined;
  readonly #boundary = new EntryBoundary();
  readonly #flusher: StateFlusher;

  constructor(options: StateMachineOptions, deps: ApplyDeps) {
    this.#backend = options.backend;
    this.#quotaBytes = options.quotaBytes === 0 ? DEFAULT_QUOTA_BYTES : options.quotaBytes;
    this.#deps = deps;
    this.#applied = new AppliedIndex(options.backend);
    this.#configuration = new MemberChangeApplier(options.backend, deps.members);
    this.#flusher = new StateFlusher({
      backend: options.backend,
      boundary: this.#boundary,
      appliedIndex: () => this.appliedIndex,
    });
  }

  get appliedIndex(): number {
    return this.#applied.index;
  }

  get appliedTerm(): number {
    return this.#applied.term;
  }

  get flushedIndex(): number {
    return this.#flusher.flushedIndex;
  }

  get revision(): number {
    return this.#deps.store.revision;
  }

  get compactRevision(): number {
    return this.#deps.store.compactRevision;
  }

  get compactionHashes(): readonly KvHash[] {
    return this.#deps.store.compactionHashes.map(({ revision, ...hash }) => ({
      ...hash,
      hashRevision: revision,
    }));
  }

  get alarms(): StateMachine["alarms"] {
    return this.#deps.alarms.list(AlarmType.NONE);
  }

  get confState(): ConfState {
    return this.#configuration.confState;
  }

  get members(): readonly Member[] {
    return this.#deps.members.members;
  }

  get removedMembers(): ReadonlySet<bigint> {
    return this.#deps.members.removed;
  }

  get auth(): AuthView {
    return this.#deps.auth;
  }

  *apply(entry: Entry, configure: Configure): Generator<undefined, Applied> {
    if (this.#installing !== undefined) invariant(false, "nothing is applied while a snapshot is installed");
    if (entry.index <= this.appliedIndex) return done(NO_REQUEST_ID, this.#deps);
    if (entry.index !== this.appliedIndex + 1) {
      invariant(false, `entry ${entry.index} follows ${this.appliedIndex}, the last one applied`);
    }
    this.#boundary.enter();
    try {
      const started =
        entry.kind === "confChange" ? this.#applyConfChange(entry, configure) : applyData(entry, this.#deps);
      const applied = "outcome" in started ? started : yield* started;
      this.#applied.advance(entry.index, entry.term);
      this.#boundary.leave();
      return applied;
    } finally {
      if (!this.#boundary.isBetweenEntries) this.#boundary.abort();
    }
  }

  migrateSingleMember(member: Member): void {
    if (!isLegacyFormat(this.#backend)) return;
    this.#configuration.adopt(member);
    writeFormatVersion(this.#backend);
  }

  *range(request: RangeRequest): Generator<undefined, EncodedRange> {
    this.#checkReadable();
    const { revision } = this;
    const { kvs, more, count } = yield* this.#deps.store.range(request, revision);
    return { revision, kvs, more, count };
  }

  *readTxn(
    request: TxnRequest,
  ): Generator<undefined, { readonly revision: number; readonly response: Buffer }> {
    this.#checkReadable();
    const { revision } = this;
    return {
      revision,
      response: yield* this.#deps.store.withPinnedRevision(revision, this.#readTxn(request, revision)),
    };
  }

  *#readTxn(request: TxnRequest, revision: number): Generator<undefined, Buffer> {
    const { store, lessor } = this.#deps;
    const plan = yield* planTxn(request, store, revision);
    checkPlan(plan, store, lessor);
    return yield* readPlan(plan, store, revision, undefined);
  }

  *hashKv(revision: number): Generator<undefined, KvHash> {
    this.#checkNotInstalling();
    const { compactRevision } = this;
    const { hash, revision: hashRevision } = yield* this.#deps.store.hash(revision);
    return { hash, compactRevision, hashRevision };
  }

  *hash(): Generator<undefined, number> {
    this.#checkNotInstalling();
    const { store } = this.#deps;
    const { hash } = yield* store.hash(0);
    return yield* store.withPinnedRevision(store.revision, hashBuckets(this.#backend, hash));
  }

  compactStep(): boolean {
    return this.#installing === undefined && this.#deps.store.compactStep();
  }

  fitsQuota(request: RaftRequest | PlainPut): boolean {
    const cost = requestCostBytes(request);
    if (cost === 0 || this.#quotaBytes < 0) return true;
    return this.#backend.size().inUseBytes + this.#backend.pendingBytes + cost < this.#quotaBytes;
  }

  size(): ReturnType<StateMachine["size"]> {
    return { ...this.#backend.size(), quotaBytes: Math.max(this.#quotaBytes, 0) };
  }

  flush(): Promise<void> {
    if (this.#installing !== undefined) return this.#installing.then(() => this.flush());
    return this.#flusher.flush();
  }

  install(path: string, run: RunSteps): Promise<void> {
    invariant(this.#installing === undefined, "one snapshot is installed at a time");
    invariant(
      this.#boundary.isBetweenEntries,
      "a snapshot is not installed while an entry is partially applied",
    );
    // Abort reads synchronously, before the file is replaced under them.
    this.#deps.store.abortReads();
    this.#installing = this.#install(path, run);
    return this.#installing;
  }

  async #install(path: string, run: RunSteps): Promise<void> {
    const before = this.appliedIndex;
    const { store, hub, lessor, auth } = this.#deps;
    await run(hub.suspend());
    await this.#flusher.settled();
    const logId = readLogId(this.#backend);
    await this.#backend.install(path);
    if (logId !== undefined) writeLogId(this.#backend, logId);
    // Load the new permissions before the new keys become readable.
    auth.reload();
    await run(lessor.reload());
    await run(store.reload());
    this.#reloadMetadata();
    invariant(
      this.appliedIndex > before,
      `the snapshot, up to entry ${this.appliedIndex}, is ahead of what was applied, ${before}`,
    );
    hub.resume();
    this.#installing = undefined;
  }

  /** Reloads the components that are small enough to read synchronously. */
  #reloadMetadata(): void {
    const backend = this.#backend;
    this.#deps = { ...this.#deps, alarms: new AlarmStore(backend), members: new MemberTable(backend) };
    this.#configuration = new MemberChangeApplier(backend, this.#deps.members);
    this.#applied = new AppliedIndex(backend);
    this.#flusher.replaced();
  }

  #applyConfChange({ data }: Entry, configure: Configure): Applied {
    const { requestId, response, error } = this.#configuration.apply(decodeConfChange(data), configure);
    return error === undefined
      ? done(requestId, this.#deps, response)
      : refused(requestId, this.#deps, error);
  }

  #checkReadable(): void {
    this.#checkNotInstalling();
    this.#checkNotCorrupt();
  }

  #checkNotInstalling(): void {
    if (this.#installing !== undefined) throw new StoreError("InstallingSnapshot");
  }

  #checkNotCorrupt(): void {
    if (this.#deps.alarms.has(AlarmType.CORRUPT)) throw new StoreError("Corrupt");
  }
}
