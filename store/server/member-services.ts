import type { Clock, Later } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { StateMachine } from "../apply/types.ts";
import type { MemberAttributes } from "../membership/types.ts";
import { StoreError } from "../proto/errors.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import { MemberPromoteRequest, RangeRequest } from "../proto/gen/rpc.ts";
import { requirePermissions } from "./auth/access-rules.ts";
import { authService } from "./auth/auth-service.ts";
import { type AuthSetup, createTokenProvider, DEFAULT_AUTH_SETUP } from "./auth/auth-setup.ts";
import { Callers } from "./auth/callers.ts";
import { WatchGuard } from "./auth/watch-guard.ts";
import type { OpenedMember } from "./bootstrap/open-member.ts";
import { clusterService } from "./cluster/cluster-service.ts";
import { type IsConnected, MemberChanges } from "./cluster/member-changes.ts";
import { publishAttributes } from "./cluster/publish-attributes.ts";
import { concurrencyServices } from "./concurrency/services.ts";
import { CompactionHashCheck } from "./corruption/compact-hash-check.ts";
import { KvHashes } from "./corruption/kv-hashes.ts";
import { checkCorruption, runOnLeader } from "./corruption/periodic-check.ts";
import { healthService, ServingState } from "./health/health-service.ts";
import { kvService } from "./kv/kv-service.ts";
import { LeaderLeases } from "./lease/leader-leases.ts";
import { LeaseExpiry } from "./lease/lease-expiry.ts";
import { LeaseRenewals } from "./lease/lease-renewals.ts";
import { leaseService } from "./lease/lease-service.ts";
import { maintenanceService } from "./maintenance/maintenance-service.ts";
import { countAbandoned, ROLLOUTS_PREFIX } from "./metrics/abandoned-rollouts.ts";
import { createCallLeader, createQueryLeader } from "./peers/call-leader.ts";
import type { CallMember } from "./peers/call-member.ts";
import { PeerCalls, PROMOTE_CALL } from "./peers/peer-calls.ts";
import { Proposals } from "./rpc/proposals.ts";
import { refuseLearner } from "./rpc/refuse-learner.ts";
import { LeaderLoss, requireLeader } from "./rpc/require-leader.ts";
import { ResponseHeaders } from "./rpc/response-header.ts";
import type { ServiceTable } from "./rpc/service.ts";
import { TimeSlicer } from "./rpc/time-slicer.ts";
import { StepPump } from "./watch/step-pump.ts";
import { watchService } from "./watch/watch-service.ts";

/** Headroom above `requestBytesMax` before a watch response is split (etcd MaxRequestBytesWithOverhead). */
const RESPONSE_OVERHEAD_BYTES = 512 * 1024;
/** Bytes queued for a slow Watch stream before its watchers are paused. */
const STREAM_BUFFER_BYTES_MAX = 2 * 1024 * 1024;

/** As both key and range end, this selects all keys. */
const FIRST_KEY = Buffer.from([0]);

export interface MemberServicesOptions {
  readonly member: Pick<OpenedMember, "replica" | "watchHub" | "lessor" | "backend">;
  /** The name and client URLs to publish to the cluster. */
  readonly attributes: MemberAttributes;
  /** etcd `--strict-reconfig-check` and `--max-learners`. */
  readonly isStrict: boolean;
  readonly learnersMax: number;
  readonly isConnected: IsConnected;
  readonly callMember: CallMember;
  /** Handles calls from other members. Created here if omitted. */
  readonly calls?: PeerCalls;
  /** etcd `--election-timeout`. */
  readonly electionMs: number;
  /** How long a call may wait for a leader. */
  readonly requestTimeoutMs: number;
  /** Holds the backend copies for snapshot streams. Must be on the data disk. */
  readonly scratchFolder: string;
  readonly requestBytesMax: number;
  readonly txnOpsMax: number;
  /** Defaults to {@link DEFAULT_AUTH_SETUP}. */
  readonly authSetup?: AuthSetup;
  readonly progressIntervalMs: number;
  readonly clock: Clock;
  readonly later?: Later;
  readonly random: Random;
  readonly logger: Logger;
  /** Interval of the periodic corruption check. 0 or undefined disables it. */
  readonly corruptCheckMs?: number;
  /** Interval of the compaction hash check. 0 or undefined disables it. */
  readonly compactHashCheckMs?: number;
  readonly onFatal: (error: unknown) => void;
  readonly onWatchOpened?: () => void;
  readonly onProposalFailed?: () => void;
}

/** Assembles a member's service table and runs its background work, independent of any transport. */
export class MemberServices implements AsyncDisposable {
  readonly table: ServiceTable;
  readonly serving = new ServingState();
  readonly proposals: Proposals;
  /** Handles calls from other members. */
  readonly calls: PeerCalls;
  readonly #catchUp: StepPump;
  readonly #state: StateMachine;
  readonly #slicer: TimeSlicer;
  readonly #stopping = new AbortController();
  readonly #leaderLoss: LeaderLoss;
  readonly #renewals: LeaseRenewals;
  readonly #expiry: LeaseExpiry;
  readonly #publishing: Promise<void>;
  readonly #checking: Promise<unknown>;

  constructor(options: MemberServicesOptions) {
    const { member, clock, requestBytesMax, authSetup = DEFAULT_AUTH_SETUP } = options;
    const { replica, watchHub, lessor, backend } = member;
    const { state } = replica;
    const headers = new ResponseHeaders(replica);
    const slicer = new TimeSlicer(clock, options.later);
    this.#state = state;
    this.#slicer = slicer;
    const { signal } = this.#stopping;
    const tokens = createTokenProvider(authSetup, { ...options, replica, proposals: () => this.proposals });
    const callers = new Callers({ auth: state.auth, lessor, tokens });
    this.proposals = new Proposals({
      callers,
      headers,
      replica,
      requestBytesMax,
      ...(options.onProposalFailed && { onFailure: options.onProposalFailed }),
    });
    this.#catchUp = new StepPump({ slicer, onError: options.onFatal, step: () => watchHub.catchUpStep() });
    watchHub.onUnsynced(() => this.#catchUp.kick());
    this.calls = options.calls ?? new PeerCalls();
    const timeoutMs = options.requestTimeoutMs;
    const callLeader = createCallLeader({ ...options, replica, handle: this.calls.handle, timeoutMs });
    const leases = new LeaderLeases({ replica, lessor, clock });
    const queryLeader = createQueryLeader({ ...options, replica, timeoutMs });
    this.#renewals = new LeaseRenewals({ queryLeader, leases, clock, timeoutMs });
    const common = {
      ...options,
      replica,
      lessor,
      headers,
      slicer,
      callLeader,
      callers,
      proposals: this.proposals,
    };
    const changes = new MemberChanges(common);
    const hashes = new KvHashes(state, slicer);
    this.calls.serve({ replica, changes, leases, hashes });
    const services: ServiceTable = new Map([
      ...kvService(common),
      ...watchService({
        ...common,
        hub: watchHub,
        guard: new WatchGuard(callers),
        catchUp: this.#catchUp,
        responseBytesMax: requestBytesMax + RESPONSE_OVERHEAD_BYTES,
        streamBufferBytesMax: STREAM_BUFFER_BYTES_MAX,
      }),
      ...leaseService({ ...common, renewals: this.#renewals }),
      ...clusterService({
        ...common,
        changes,
        forwardPromote: (ID, promoting) =>
          callLeader({ method: PROMOTE_CALL, body: MemberPromoteRequest.encode({ ID }).finish() }, promoting),
      }),
      ...maintenanceService({
        ...common,
        hashes,
        snapshots: { backend, state, folder: options.scratchFolder },
      }),
      ...authService({ ...common, tokens, bcryptCost: authSetup.bcryptCost, signal }),
      ...concurrencyServices({ ...common, signal, table: () => this.table }),
      ...healthService(this.serving),
    ]);
    this.#leaderLoss = new LeaderLoss(common);
    const checked = requirePermissions(services, callers);
    this.table = refuseLearner(requireLeader(checked, { replica, leaderLoss: this.#leaderLoss }), replica);
    this.#expiry = new LeaseExpiry({ ...common, pauseMs: options.electionMs });
    this.#publishing = publishAttributes({ ...common, signal }).catch(options.onFatal);
    const { corruptCheckMs = 0, compactHashCheckMs = 0 } = options;
    const checks = { ...common, hashes, signal };
    const compactions = new CompactionHashCheck();
    this.#checking = Promise.all([
      runOnLeader({ ...checks, periodMs: corruptCheckMs }, checkCorruption),
      runOnLeader({ ...checks, periodMs: compactHashCheckMs }, (check) => compactions.check(check)),
    ]);
  }

  /**
   * Counts the keys in time slices (about 0.2 s of CPU per million). Undefined while reads are rejected, during a
   * snapshot install or a CORRUPT alarm.
   */
  async countKeys(): Promise<number | undefined> {
    const request = RangeRequest.fromPartial({ key: FIRST_KEY, rangeEnd: FIRST_KEY, countOnly: true });
    return (await this.#rangeUnlessRejected(request))?.count;
  }

  /** Undefined while reads are rejected. */
  async countAbandonedRollouts(): Promise<number | undefined> {
    const key = Buffer.from(ROLLOUTS_PREFIX);
    // "0" follows "/".
    const rangeEnd = Buffer.from(`${ROLLOUTS_PREFIX.slice(0, -1)}0`);
    const found = await this.#rangeUnlessRejected(
      RangeRequest.fromPartial({ key, rangeEnd, keysOnly: true }),
    );
    return found && countAbandoned(found.kvs.map((kv) => Buffer.from(KeyValue.decode(kv).key).toString()));
  }

  async #rangeUnlessRejected(request: RangeRequest) {
    const { signal } = new AbortController();
    try {
      return await this.#slicer.run(this.#state.range(request), { signal });
    } catch (error) {
      if (error instanceof StoreError) return undefined;
      throw error;
    }
  }

  /** Stops background work without waiting for in-flight proposals. Idempotent. */
  async close(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([
      this.#expiry.close(),
      this.#renewals.close(),
      this.#leaderLoss.close(),
      this.#publishing,
      this.#checking,
      this.#catchUp.close(),
    ]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
