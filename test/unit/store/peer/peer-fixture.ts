import { systemClock, systemLater } from "../../../../base/async/clock.ts";
import { openChannel } from "../../../../store/peer/dial.ts";
import type { FrameChannel } from "../../../../store/peer/frame-channel.ts";
import { PEER_LIMITS, type PeerLimits } from "../../../../store/peer/peer-limits.ts";
import { TcpTransport, type TcpTransportOptions } from "../../../../store/peer/tcp-transport.ts";
import type { PeerHandler } from "../../../../store/peer/transport.ts";
import type {
  AppendMessage,
  HeartbeatMessage,
  Message,
  SnapshotMessage,
} from "../../../../store/raft/types.ts";
import { type LogLine, recordedLog } from "../../../support/fakes/recorded-log.ts";
import { TcpProxy } from "../../../support/faults/tcp-proxy.ts";
import { until } from "../../../support/process.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

export const CLUSTER = 0xcdf818194e3a8c32n;

/** Short intervals keep the tests fast. A handshake has time to outlast a stall of the process, unless a test shortens it. */
const FAST_LIMITS: Partial<PeerLimits> = {
  dialMs: 10_000,
  helloMs: 10_000,
  backoff: { baseMs: 5, maxMs: 40 },
  pingIntervalMs: 50,
  closeMs: 200,
};

/** A real transport with a handler that records everything that it receives. */
export class TestMember implements PeerHandler, AsyncDisposable {
  readonly id: bigint;
  readonly transport: TcpTransport;
  readonly received: Message[] = [];
  readonly unreachables: bigint[] = [];
  readonly removed = new Set<bigint>();
  readonly lines: LogLine[];
  removals = 0;
  url = "";
  port = 0;
  onReceive: (message: Message) => void = () => undefined;
  onSnapshot: (message: SnapshotMessage, body: AsyncIterable<Uint8Array>) => Promise<void> = () =>
    Promise.reject(new Error("no snapshot is expected"));

  constructor(id: bigint, options: Partial<TcpTransportOptions> = {}) {
    const { log, lines } = recordedLog();
    this.id = id;
    this.lines = lines;
    this.transport = new TcpTransport({
      id,
      clusterId: CLUSTER,
      peerUrls: () => [this.url],
      handler: this,
      isRemoved: (member) => this.removed.has(member),
      onRemoved: () => {
        this.removals += 1;
      },
      clock: systemClock,
      random: seededRandom(Number(id)),
      logger: log,
      ...options,
      limits: { ...FAST_LIMITS, ...options.limits },
    });
  }

  /** Starts a member on the given port, or on a free one. */
  static async start(
    id: bigint,
    options: Partial<TcpTransportOptions> & { readonly port?: number } = {},
  ): Promise<TestMember> {
    const member = new TestMember(id, options);
    member.port = await member.transport.listen({ host: "127.0.0.1", port: options.port ?? 0 });
    member.url = `http://127.0.0.1:${member.port}`;
    return member;
  }

  receive(message: Message): void {
    this.received.push(message);
    this.onReceive(message);
  }

  receiveSnapshot(message: SnapshotMessage, body: AsyncIterable<Uint8Array>): Promise<void> {
    return this.onSnapshot(message, body);
  }

  unreachable(id: bigint): void {
    this.unreachables.push(id);
  }

  /** Sets the peers, given as members or as [id, URL] pairs. */
  setPeers(...others: readonly (TestMember | readonly [bigint, string])[]): void {
    const pairs = others.map((other) =>
      other instanceof TestMember ? ([other.id, other.url] as const) : other,
    );
    this.transport.setPeers(new Map(pairs.map(([id, url]) => [id, { peerUrls: [url] }])));
  }

  countersOf(id: bigint) {
    const counters = this.transport.counters().get(id);
    if (counters === undefined) throw new Error(`member ${id} is no peer`);
    return counters;
  }

  logged(text: string): LogLine[] {
    return this.lines.filter(({ msg }) => msg.includes(text));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.transport.close();
  }
}

/** Two members that are connected in both directions. */
export async function pair(
  options: Partial<TcpTransportOptions> = {},
): Promise<readonly [TestMember, TestMember]> {
  const one = await TestMember.start(1n, options);
  const two = await TestMember.start(2n, options);
  one.setPeers(two);
  two.setPeers(one);
  await until(() => one.transport.isActive(2n) && two.transport.isActive(1n), "both are connected");
  return [one, two];
}

/** Member one reaches two through a proxy that can hang or drop connections. Idle timeouts are off. */
export async function proxiedPair(limits: {
  readonly one?: Partial<PeerLimits>;
  readonly two?: Partial<PeerLimits>;
}) {
  const noIdleTimeout = { idleChecksMax: 1_000_000 };
  const one = await TestMember.start(1n, { limits: { ...noIdleTimeout, ...limits.one } });
  const two = await TestMember.start(2n, { limits: { ...noIdleTimeout, ...limits.two } });
  const proxy = await TcpProxy.start(two.url);
  one.setPeers([2n, proxy.endpoint]);
  two.setPeers(one);
  await until(() => one.transport.isActive(2n), "it is connected");
  const close = async () => {
    await one.transport.close();
    await two.transport.close();
    await proxy[Symbol.asyncDispose]();
  };
  return { one, two, proxy, [Symbol.asyncDispose]: close };
}

/** Opens a raw peer connection, for sending invalid frames. */
export function dialAs(from: bigint, to: TestMember): Promise<FrameChannel> {
  return openChannel(
    to.url,
    { kind: "messages", clusterId: CLUSTER, from, to: to.id, peerUrls: [] },
    {
      limits: PEER_LIMITS,
      later: systemLater,
      meter: { sentBytes: 0, receivedBytes: 0 },
      signal: new AbortController().signal,
    },
  );
}

/** An append with one entry of this size. */
export function append(from: bigint, to: bigint, index: number, bytes: number): AppendMessage {
  const entry = { kind: "normal", term: 1, index, data: Buffer.alloc(bytes, index) } as const;
  const prev = { term: 1, index: index - 1 };
  return { kind: "append", from, to, term: 1, prev, entries: [entry], commit: 0 };
}

export function heartbeat(from: bigint, to: bigint, commit: number): HeartbeatMessage {
  return { kind: "heartbeat", from, to, term: 1, commit, readPosition: 0 };
}
