import { type ClientHttp2Session, connect } from "node:http2";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { errorMessage } from "../../../base/errors.ts";
import type { Endpoint } from "../../client/endpoint.ts";
import { GRPC_CODE } from "../../proto/errors.ts";
import { CallError } from "../../server/rpc/service.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import { type Login, loginHeaders } from "./login.ts";
import { MemberCall, unavailable } from "./member-call.ts";
import type { Namespace } from "./namespace.ts";

export interface CallSpec {
  readonly path: string;
  readonly login: Login;
  readonly requiresLeader?: boolean;
  /** Additional metadata. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly responseBytesMax?: number;
  /** Cancel the call when the proxy switches members, so that its owner can reopen it there. */
  readonly followsFailover?: boolean;
}

export interface ConnectionOptions {
  readonly namespace: Namespace | undefined;
  readonly checkEveryMs: number;
  /** How long the member may be unresponsive before the connection is closed. */
  readonly silenceMs: number;
  /** Whether there is another member to fail over to. */
  readonly hasOthers: (endpoint: Endpoint) => boolean;
  /** May be called more than once. */
  readonly onUnhealthy: (connection: MemberConnection, reason: string) => void;
}

/** The health check. It needs no auth, and with `hasleader` it fails on learners and leaderless members. */
const CHECK: CallSpec = { path: "/grpc.health.v1.Health/Check", login: undefined, requiresLeader: true };
/** In MiB. Stream windows already bound memory, and Node's default of 10 would reset other clients' streams. */
const SESSION_MEMORY_MAX = 1_000_000;

/** One HTTP/2 connection to a member, with periodic health checks. */
export class MemberConnection {
  readonly endpoint: Endpoint;
  readonly #options: ConnectionOptions;
  readonly #socket: Socket;
  readonly #session: ClientHttp2Session;
  readonly #hasCommonName: boolean;
  readonly #calls = new Map<MemberCall, CallSpec>();
  readonly #checkTimer: NodeJS.Timeout;
  /** Run while a health check is pending. Any data from the member restarts them. */
  #silenceTimers: NodeJS.Timeout[] = [];
  #checking: Promise<string | undefined> | undefined;
  #clientCalls = 0;
  #activityCount = 0;
  #isSilent = true;
  #isRetired = false;
  #closeReason: string | undefined;
  #unhealthyReason: string | undefined;

  /** Takes ownership of a connected socket. */
  constructor(endpoint: Endpoint, socket: Socket, options: ConnectionOptions) {
    this.endpoint = endpoint;
    this.#options = options;
    this.#socket = socket;
    const own = socket instanceof TLSSocket ? socket.getX509Certificate() : undefined;
    this.#hasCommonName = own?.subject?.includes("CN=") === true;
    const authority = endpoint.address.startsWith("unix:")
      ? "localhost"
      : endpoint.address.replace(/%.*]/, "]");
    this.#session = connect(`${endpoint.tls ? "https" : "http"}://${authority}`, {
      createConnection: () => socket,
      maxSessionMemory: SESSION_MEMORY_MAX,
      settings: { enablePush: false, initialWindowSize: PROXY_LIMITS.streamWindowBytes },
    });
    this.#session
      .once(
        "connect",
        () => this.isUsable && this.#session.setLocalWindowSize(PROXY_LIMITS.connectionWindowBytes),
      )
      .on("error", (error) => this.destroy(errorMessage(error)))
      .once("close", () => this.destroy("the member closed the connection"))
      .once("goaway", () => options.onUnhealthy(this, "the member is stopping"));
    this.#checkTimer = setInterval(() => void this.check(), options.checkEveryMs).unref();
  }

  /** Whether new calls can be opened. */
  get isUsable(): boolean {
    return !this.#session.closed && !this.#session.destroyed;
  }

  /** True if the member hasn't responded yet, or has stopped responding. */
  get isSilent(): boolean {
    return this.#isSilent;
  }

  /** Throws CallError. */
  open(spec: CallSpec): MemberCall {
    if (!this.isUsable) throw unavailable("the member closed the connection");
    // Thousands of shared streams retry during an outage. One health check probes for all of them.
    if (spec.followsFailover && this.#unhealthyReason !== undefined) {
      void this.check();
      throw new CallError(GRPC_CODE.unavailable, this.#unhealthyReason);
    }
    // Node would silently queue calls beyond the member's limit. One stream is reserved for the health check.
    const streamsMax = this.#session.remoteSettings.maxConcurrentStreams ?? Number.POSITIVE_INFINITY;
    if (spec !== CHECK && this.#clientCalls >= Math.max(1, streamsMax - 1))
      throw new CallError(
        GRPC_CODE.resourceExhausted,
        `logstore grpc-proxy: the member allows only ${streamsMax} concurrent streams`,
      );
    const headers = {
      ...spec.headers,
      ...loginHeaders(spec.login, this.#hasCommonName),
      ...(spec.requiresLeader && { hasleader: "true" }),
      ":method": "POST",
      ":path": spec.path,
      "content-type": "application/grpc",
      te: "trailers",
    };
    const call = new MemberCall((signal) => this.#session.request(headers, { signal }), {
      translation: this.#options.namespace?.translationOf(spec.path),
      responseBytesMax: spec.responseBytesMax ?? Number.POSITIVE_INFINITY,
      onActivity: this.#onActivity,
    });
    this.#calls.set(call, spec);
    if (spec !== CHECK) this.#clientCalls += 1;
    call.onClose(() => {
      if (spec !== CHECK) this.#clientCalls -= 1;
      this.#calls.delete(call);
      this.#closeIfDone();
    });
    return call;
  }

  /** Resolves with the reason if the member is unhealthy, otherwise undefined. Concurrent callers share one check. */
  check(): Promise<string | undefined> {
    this.#checking ??= new Promise((resolve) => {
      const report = (reason: string | undefined) => {
        this.#unhealthyReason = reason;
        if (reason !== undefined) this.#options.onUnhealthy(this, reason);
        resolve(reason);
      };
      const { silenceMs } = this.#options;
      const onSilence = () => {
        if (!this.#options.hasOthers(this.endpoint)) return;
        this.#isSilent = true;
        report(`no response within ${PROXY_LIMITS.checkMs} ms`);
      };
      this.#silenceTimers = [
        this.#afterSilence(PROXY_LIMITS.checkMs, onSilence),
        this.#afterSilence(silenceMs, () => this.destroy(`no response within ${silenceMs} ms`)),
      ];
      void this.#probe().then((reason) => {
        for (const timer of this.#silenceTimers.splice(0)) clearTimeout(timer);
        this.#checking = undefined;
        report(reason);
      });
    });
    return this.#checking;
  }

  /** Called after a failover. Cancels `followsFailover` calls, and closes the connection once the rest have ended. */
  retire(): void {
    this.#isRetired = true;
    for (const [call, { followsFailover }] of this.#calls)
      if (followsFailover) call.cancel(unavailable("the proxy switched to another member"));
    this.#closeIfDone();
  }

  /** Ends all calls. Idempotent. */
  destroy(reason: string): void {
    if (this.#closeReason !== undefined) return;
    this.#closeReason = reason;
    clearInterval(this.#checkTimer);
    this.#session.destroy();
    this.#socket.destroy();
    this.#options.onUnhealthy(this, reason);
  }

  /** Our own event loop may have been blocked, so poll the socket once more before blaming the member. */
  #afterSilence(ms: number, act: () => void): NodeJS.Timeout {
    return setTimeout(() => {
      const before = this.#activityCount;
      setImmediate(() => before === this.#activityCount && act());
    }, ms);
  }

  readonly #onActivity = (): void => {
    this.#activityCount += 1;
    this.#isSilent = false;
    for (const timer of this.#silenceTimers) timer.refresh();
  };

  #closeIfDone(): void {
    if (this.#isRetired && this.#calls.size === 0) this.destroy("the proxy switched to another member");
  }

  async #probe(): Promise<string | undefined> {
    let call: MemberCall | undefined;
    try {
      call = this.open(CHECK);
      await call.exchange(new Uint8Array());
      return undefined;
    } catch (error) {
      if (call?.hasStatus !== true) this.#isSilent = true;
      // etcd's grpc-proxy has no health service.
      if (error instanceof CallError && error.grpcCode === GRPC_CODE.unimplemented) return undefined;
      return this.#closeReason ?? errorMessage(error);
    }
  }
}
