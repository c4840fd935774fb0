import { join } from "node:path";
import { localAddresses } from "./local-addresses.ts";
import { LocalMember, type MemberAddress, until } from "./local-member.ts";

export interface LocalClusterOptions {
  /** Holds a subfolder per member. It is created if missing, and never deleted. */
  readonly folder: string;
  /** The initial members, from {@link localAddresses}. */
  readonly addresses: readonly MemberAddress[];
  readonly token?: string;
  /** Extra flags for every member. */
  readonly args?: readonly string[];
  /** Extra environment variables for every member. */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

const TOKEN = "local-cluster";
const LEADER_TIMEOUT_MS = 30_000;
const LEADER_POLL_MS = 50;

/**
 * A cluster of local `logstore` processes. None outlives {@link close} or this process, even after SIGKILL.
 *
 *     await using cluster = await LocalCluster.start({ folder });
 *     const leader = await cluster.waitForLeader();
 *     await leader.kill();
 */
export class LocalCluster implements AsyncDisposable {
  readonly #options: LocalClusterOptions;
  readonly #members = new Map<string, LocalMember>();

  constructor(options: LocalClusterOptions) {
    this.#options = options;
    const initialCluster = options.addresses.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
    for (const address of options.addresses) this.#make(address, { initialCluster, state: "new" });
  }

  /** Starts `size` members (default 3) on free ports. Resolves when all are serving and there is a leader. */
  static async start(
    options: Omit<LocalClusterOptions, "addresses"> & { readonly size?: number },
  ): Promise<LocalCluster> {
    const addresses = await localAddresses({ size: options.size ?? 3, preferDefaults: false });
    const cluster = new LocalCluster({ ...options, addresses });
    try {
      await cluster.start();
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  /** Starts all stopped members. Resolves with the leader once all are serving. */
  async start(): Promise<LocalMember> {
    await Promise.all(this.members.map((member) => member.start()));
    return this.waitForLeader();
  }

  get members(): readonly LocalMember[] {
    return [...this.#members.values()];
  }

  /** Client URLs of all members, running or not. */
  get endpoints(): readonly string[] {
    return this.members.map(({ clientUrl }) => clientUrl);
  }

  /** Throws for an unknown name. */
  member(name: string): LocalMember {
    const member = this.#members.get(name);
    if (member !== undefined) return member;
    throw new Error(`Unknown member ${name}; the members are ${[...this.#members.keys()].join(", ")}`);
  }

  /** Adds a member, to be started after `member add`. `initialCluster` is the value which that command printed. */
  join(address: MemberAddress, initialCluster: string): LocalMember {
    return this.#make(address, { initialCluster, state: "existing" });
  }

  /** The member that reports itself as leader, if a majority agrees in the same term. */
  async leader(): Promise<LocalMember | undefined> {
    const responses = await Promise.all(
      this.members.map(async (member) => ({ member, status: await member.status() })),
    );
    const votesFor = (id: bigint, term: number) =>
      responses.filter(({ status }) => status?.leader === id && status.raftTerm === term).length;
    const found = responses.find(({ status }) => {
      if (status === undefined || status.leader === 0n || status.leader !== status.header.memberId)
        return false;
      return votesFor(status.leader, status.raftTerm) * 2 > this.members.length;
    });
    return found?.member;
  }

  /** Throws on timeout. */
  waitForLeader(
    options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {},
  ): Promise<LocalMember> {
    const timeoutMs = options.timeoutMs ?? LEADER_TIMEOUT_MS;
    return until(() => this.leader(), {
      timeoutMs,
      intervalMs: LEADER_POLL_MS,
      signal: options.signal,
      otherwise: () =>
        `No leader was elected within ${timeoutMs} ms: ${this.members.map(({ name, state }) => `${name} is ${state}`).join(", ")}`,
    });
  }

  /** Stops all members permanently, with SIGKILL if SIGTERM takes too long. Idempotent. */
  async close(): Promise<void> {
    await Promise.all(this.members.map((member) => member.close()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #make(
    address: MemberAddress,
    { initialCluster, state }: { readonly initialCluster: string; readonly state: "new" | "existing" },
  ): LocalMember {
    const { folder, token = TOKEN, args = [], env = {} } = this.#options;
    const member = new LocalMember({
      ...address,
      folder: join(folder, address.name),
      args: [
        `--initial-cluster=${initialCluster}`,
        `--initial-cluster-state=${state}`,
        `--initial-cluster-token=${token}`,
        ...args,
      ],
      env,
    });
    this.#members.set(address.name, member);
    return member;
  }
}
