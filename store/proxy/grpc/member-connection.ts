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

/** What is asked of a member. */
export interface CallPlan {
  readonly path: string;
  readonly login: Login;
  readonly requiresLeader?: boolean;
  /** More metadata. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly answerBytesMax?: number;
  /** The call ends when the proxy moves to another member, so that its owner can follow. */
  readonly follows?: boolean;
}

export interface ConnectionOptions {
  readonly namespace: Namespace | undefined;
  readonly checkEveryMs: number;
  /** How long the member may be silent before the connection is ended. */
  readonly silenceMs: number;
  /** Whether the proxy knows another member than this one. */
  readonly hasOthers: (endpoint: Endpoint) => boolean;
  /** May be told more than once. */
  readonly onUnfit: (connection: MemberConnection, reason: string) => void;
}

/** It needs no login. With `hasleader`, a learner and a member without a leader refuse it. */
const CHECK: CallPlan = { path: "/grpc.health.v1.Health/Check", login: undefined, requiresLeader: true };
/** In MiB. Each stream's window bounds the memory. Node's default of 10 would reset the streams of other clients. */
const SESSION_MEMORY_MAX = 1_000_000;

/** One HTTP/2 connection to one member. It keeps checking whether the member is fit to serve. */
export class MemberConnection {
  readonly endpoint: Endpoint;
  readonly #options: ConnectionOptions;
  readonly #socket: Socket;
  readonly #session: ClientHttp2Session;
  readonly #hasCommonName: boolean;
  readonly #calls = new Map<MemberCall, CallPlan>();
  readonly #checkTimer: NodeJS.Timeout;
  /** These run while a check waits. Whatever the member sends starts them again. */
  #silenceTimers: NodeJS.Timeout[] = [];
  #checking: Promise<string | undefined> | undefined;
  #clientCalls = 0;
  #heardCount = 0;
  #isSilent = true;
  #isRetired = false;
  #lostBy: string | undefined;
  #unfitBy: string | undefined;

  /** Takes over a connected socket. */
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
      .once("close", () => this.destroy("it has closed the connection"))
      .once("goaway", () => options.onUnfit(this, "it is stopping"));
    this.#checkTimer = setInterval(() => void this.check(), options.checkEveryMs).unref();
  }

  /** New calls can be opened. */
  get isUsable(): boolean {
    return !this.#session.closed && !this.#session.destroyed;
  }

  /** The member has not answered yet, or has stopped answering. */
  get isSilent(): boolean {
    return this.#isSilent;
  }

  /** Throws CallError. */
  open(plan: CallPlan): MemberCall {
    if (!this.isUsable) throw unavailable("the member has closed the connection");
    // Thousands of shared streams try again in an outage. One check asks for them all.
    if (plan.follows && this.#unfitBy !== undefined) {
      void this.check();
      throw new CallError(GRPC_CODE.unavailable, this.#unfitBy);
    }
    // Beyond the member's limit, Node would let the call wait without a word. One stream stays free for the check.
    const streamsMax = this.#session.remoteSettings.maxConcurrentStreams ?? Number.POSITIVE_INFINITY;
    if (plan !== CHECK && this.#clientCalls >= Math.max(1, streamsMax - 1))
      throw new CallError(
        GRPC_CODE.resourceExhausted,
        `logstore grpc-proxy: the member takes only ${streamsMax} streams at once`,
      );
    const headers = {
      ...plan.headers,
      ...loginHeaders(plan.login, this.#hasCommonName),
      ...(plan.requiresLeader && { hasleader: "true" }),
      ":method": "POST",
      ":path": plan.path,
      "content-type": "application/grpc",
      te: "trailers",
    };
    const call = new MemberCall((signal) => this.#session.request(headers, { signal }), {
      translation: this.#options.namespace?.translationOf(plan.path),
      answerBytesMax: plan.answerBytesMax ?? Number.POSITIVE_INFINITY,
      onHeard: this.#heard,
    });
    this.#calls.set(call, plan);
    if (plan !== CHECK) this.#clientCalls += 1;
    call.onClose(() => {
      if (plan !== CHECK) this.#clientCalls -= 1;
      this.#calls.delete(call);
      this.#closeIfDone();
    });
    return call;
  }

  /** Resolves with the reason why the member is unfit, or with undefined. Those who ask together share one check. */
  check(): Promise<string | undefined> {
    this.#checking ??= new Promise((resolve) => {
      const tell = (reason: string | undefined) => {
        this.#unfitBy = reason;
        if (reason !== undefined) this.#options.onUnfit(this, reason);
        resolve(reason);
      };
      const { silenceMs } = this.#options;
      const onSilence = () => {
        if (!this.#options.hasOthers(this.endpoint)) return;
        this.#isSilent = true;
        tell(`no answer within ${PROXY_LIMITS.checkMs} ms`);
      };
      this.#silenceTimers = [
        this.#afterSilence(PROXY_LIMITS.checkMs, onSilence),
        this.#afterSilence(silenceMs, () => this.destroy(`no answer within ${silenceMs} ms`)),
      ];
      void this.#ask().then((reason) => {
        for (const timer of this.#silenceTimers.splice(0)) clearTimeout(timer);
        this.#checking = undefined;
        tell(reason);
      });
    });
    return this.#checking;
  }

  /** The proxy has moved on. Calls that do not follow it go on to their end, and then the connection closes. */
  retire(): void {
    this.#isRetired = true;
    for (const [call, { follows }] of this.#calls)
      if (follows) call.cancel(unavailable("the proxy has moved to another member"));
    this.#closeIfDone();
  }

  /** Ends all calls. Idempotent. */
  destroy(reason: string): void {
    if (this.#lostBy !== undefined) return;
    this.#lostBy = reason;
    clearInterval(this.#checkTimer);
    this.#session.destroy();
    this.#socket.destroy();
    this.#options.onUnfit(this, reason);
  }

  /** The proxy itself may have been busy. So the socket is read once more before the member gets the blame. */
  #afterSilence(ms: number, act: () => void): NodeJS.Timeout {
    return setTimeout(() => {
      const before = this.#heardCount;
      setImmediate(() => before === this.#heardCount && act());
    }, ms);
  }

  readonly #heard = (): void => {
    this.#heardCount += 1;
    this.#isSilent = false;
    for (const timer of this.#silenceTimers) timer.refresh();
  };

  #closeIfDone(): void {
    if (this.#isRetired && this.#calls.size === 0) this.destroy("the proxy has moved on");
  }

  async #ask(): Promise<string | undefined> {
    let call: MemberCall | undefined;
    try {
      call = this.open(CHECK);
      await call.exchange(new Uint8Array());
      return undefined;
    } catch (error) {
      if (call?.hasStatus !== true) this.#isSilent = true;
      // etcd's own proxy has no such service.
      if (error instanceof CallError && error.grpcCode === GRPC_CODE.unimplemented) return undefined;
      return this.#lostBy ?? errorMessage(error);
    }
  }
}
