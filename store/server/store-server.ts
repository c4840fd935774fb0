import { join } from "node:path";
import { type Clock, sleepUnlessAborted, systemLater } from "../../base/async/clock.ts";
import { runInSlices } from "../../base/async/steps.ts";
import type { Disk } from "../../base/fs/disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { StoreSettings } from "../../conf/store/settings.ts";
import { StoreError } from "../proto/errors.ts";
import { type AuthSetup, readAuthSetup } from "./auth/auth-setup.ts";
import { withAuthSupportCall } from "./auth/legacy-members.ts";
import { bootstrapConfig, memberPlan } from "./bootstrap/bootstrap-config.ts";
import { withInlineWrites } from "./bootstrap/inline-writes.ts";
import { type MemberTls, openMemberTls } from "./bootstrap/member-tls.ts";
import { type OpenedMember, openMember } from "./bootstrap/open-member.ts";
import { checkInitialCorruption } from "./corruption/initial-check.ts";
import { autoCompactionPolicy, runAutoCompaction } from "./kv/auto-compaction.ts";
import { MemberServices } from "./member-services.ts";
import { measuredDisk } from "./metrics/measured-disk.ts";
import { StoreMetrics } from "./metrics/store-metrics.ts";
import { type CallMember, callMember as callPlainMember } from "./peers/call-member.ts";
import { fetchMembers, PeerCalls } from "./peers/peer-calls.ts";
import { type BoundAddress, bind } from "./transport/client-listeners.ts";
import { createFrontend, type Frontend } from "./transport/frontend.ts";
import { OwnAdapter } from "./transport/grpc/own-adapter.ts";
import type { GrpcAdapterClass } from "./transport/grpc-adapter.ts";

export interface StoreServerOptions {
  readonly settings: StoreSettings;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Cancels a startup that is waiting for other members. `open` then rejects with its reason. */
  readonly signal?: AbortSignal;
  /** Called when this member was removed from the cluster and must stop. May be called more than once. */
  readonly onRemoved: () => void;
  readonly onWatchOpened?: () => void;
  /** Called on an unrecoverable error. The process must exit. */
  readonly onFatal: (error: unknown) => void;
}

interface Parts {
  readonly metrics: StoreMetrics;
  readonly member: OpenedMember;
  readonly calls: PeerCalls;
  readonly Adapter: GrpcAdapterClass;
  readonly tls: MemberTls;
  readonly authSetup: AuthSetup;
}

/** Delay between ReadIndex attempts while waiting for a leader. */
const SERVING_RETRY_MS = 100;
const NEVER = new AbortController().signal;

/** A running member: storage, services and listeners. */
export class StoreServer implements AsyncDisposable {
  readonly #member: OpenedMember;
  readonly #clock: Clock;
  readonly #services: MemberServices;
  readonly #clients: Frontend;
  readonly #stopping = new AbortController();
  readonly #compacting: Promise<void>;
  #closed: Promise<void> | undefined;

  private constructor(
    options: StoreServerOptions,
    { metrics, member, calls, Adapter, tls, authSetup }: Parts,
  ) {
    const { settings, clock, logger } = options;
    const { flags } = settings;
    const { replica, transport } = member;
    this.#member = member;
    this.#clock = clock;
    const { signal } = this.#stopping;
    this.#services = new MemberServices({
      ...options,
      member,
      attributes: { name: settings.name, clientUrls: settings.advertiseClientUrls },
      isStrict: flags["strict-reconfig-check"],
      learnersMax: flags["max-learners"],
      isConnected: (id, forMs) => transport.isActiveFor(id, forMs),
      callMember: ({ id }, call, calling) => transport.call(id, call, calling),
      calls,
      electionMs: flags["election-timeout"],
      requestTimeoutMs: requestTimeoutMs(settings),
      scratchFolder: join(settings.dataFolder, "member"),
      requestBytesMax: flags["max-request-bytes"],
      authSetup,
      txnOpsMax: flags["max-txn-ops"],
      corruptCheckMs: flags["corrupt-check-time"],
      compactHashCheckMs: settings.featureGates.CompactHashCheck ? flags["compact-hash-check-time"] : 0,
      progressIntervalMs: flags["watch-progress-notify-interval"],
      onProposalFailed: () => metrics.proposalFailed(),
    });
    const { proposals } = this.#services;
    metrics.measure(member, { clock, signal }).catch(options.onFatal);
    metrics.observe({
      ...member,
      pendingProposals: () => proposals.pending,
      countKeys: () => this.#services.countKeys(),
      countAbandonedRollouts: () => this.#services.countAbandonedRollouts(),
    });
    this.#clients = createFrontend({
      ...options,
      flags,
      services: this.#services.table,
      replica,
      metrics,
      Adapter,
      tls: tls.client,
      requestTimeoutMs: requestTimeoutMs(settings),
      signal,
    });
    const policy = autoCompactionPolicy(settings.autoCompaction, clock.monotonicMs());
    this.#compacting =
      policy === undefined
        ? Promise.resolve()
        : runAutoCompaction({ policy, replica, proposals, clock, logger, signal });
  }

  /**
   * Opens the data folder and listens for peers, but not yet for clients. Throws the errors of {@link openMember}, or
   * CodedError ELISTEN for --listen-peer-urls.
   */
  static async open(options: StoreServerOptions): Promise<StoreServer> {
    const { settings, clock } = options;
    const { flags } = settings;
    const Adapter = await loadAdapter(settings);
    const tls = await openMemberTls(options);
    const peerTls = tls.peer?.dialer;
    const withTls = <Options>(dialing: Options) => ({ ...dialing, tls: peerTls });
    const callMember: CallMember = (to, call, dialing) => callPlainMember(to, call, withTls(dialing));
    const authSetup = await readAuthSetup(flags, options.logger);
    const metrics = new StoreMetrics();
    const calls = new PeerCalls();
    const bootstrap = bootstrapConfig(settings);
    const tickMs = flags["heartbeat-interval"];
    let server: StoreServer | undefined;
    const disk = withInlineWrites(options.disk, {
      clock,
      isAlone: () => server?.replica.state.members.length === 1,
    });
    const member = await openMember({
      ...options,
      dataFolder: settings.dataFolder,
      walDir: flags["wal-dir"] || undefined,
      bootstrap,
      plan: (hasData) =>
        memberPlan(settings, hasData, {
          ...options,
          fetchMembers: (url, dialing) => fetchMembers(url, withTls(dialing)),
          signal: options.signal ?? NEVER,
        }),
      ...(settings.featureGates.InitialCorruptCheck && {
        beforeStart: (state, memberId) =>
          checkInitialCorruption({
            ...options,
            state,
            memberId,
            run: runInSlices({ clock, later: systemLater }),
            callMember,
          }),
      }),
      isForced: flags["force-new-cluster"],
      onCall: withAuthSupportCall(calls.handle),
      peerTls,
      quotaBytes: flags["quota-backend-bytes"],
      requestBytesMax: flags["max-request-bytes"],
      limits: {
        tickMs,
        electionTicks: Math.floor(flags["election-timeout"] / tickMs),
        requestTimeoutMs: requestTimeoutMs(settings),
        keptEntries: flags["snapshot-count"],
      },
      disk: measuredDisk(disk, { clock, onSync: (seconds) => metrics.walSynced(seconds) }),
    });
    server = new StoreServer(options, { metrics, member, calls, Adapter, tls, authSetup });
    try {
      for (const address of settings.peerAddresses)
        await bind(address, () =>
          member.transport.listen({ ...address, tls: address.isSecure ? tls.peer?.acceptor([]) : undefined }),
        );
    } catch (error) {
      await server.close();
      throw error;
    }
    return server;
  }

  get replica(): OpenedMember["replica"] {
    return this.#member.replica;
  }

  /** Starts listening for clients. Throws CodedError ELISTEN. */
  listen(settings: StoreSettings): Promise<readonly BoundAddress[]> {
    return this.#clients.listeners.listen(settings);
  }

  /**
   * Resolves once there is a leader and this member has applied its commit index (etcd's ReadyNotify). Until then, only
   * calls that need no leader succeed. Never settles if the server closes first.
   */
  async serving(): Promise<void> {
    const { signal } = this.#stopping;
    for (;;) {
      try {
        return await this.replica.readIndex({ signal });
      } catch (error) {
        if (signal.aborted || (error instanceof StoreError && error.code === "Stopped"))
          return new Promise(() => undefined);
        if (!(error instanceof StoreError)) throw error;
        await sleepUnlessAborted(this.#clock, SERVING_RETRY_MS, { signal });
      }
    }
  }

  /** Ends all calls, flushes all state and unlocks the data folder. Idempotent. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#services.serving.stop();
    this.#stopping.abort();
    await Promise.all([this.#clients.listeners.close(), this.#clients.stopped, this.#compacting]);
    await this.#services.close();
    await this.#member.close();
  }
}

/** grpc-js is loaded only if selected, because it costs memory and startup time. */
async function loadAdapter({ flags }: StoreSettings): Promise<GrpcAdapterClass> {
  if (flags["grpc-transport"] === "own") return OwnAdapter;
  return (await import("./transport/grpc-js/grpc-js-adapter.ts")).GrpcJsAdapter;
}

/** etcd server/config ReqTimeout: 5 s for the disk, plus two election timeouts for a leader change. */
function requestTimeoutMs({ flags }: StoreSettings): number {
  return 5_000 + 2 * flags["election-timeout"];
}
