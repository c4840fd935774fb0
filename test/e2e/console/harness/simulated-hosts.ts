import { errorMessage } from "../../../../base/errors.ts";
import { LIST_FIELDS, parseLists } from "../../../../conf/collect/parse-config.ts";
import type { AgentStatus } from "../../../../conf/diagnostics/agent-status.ts";
import type { HostLists } from "../../../../conf/fleet/host-lists.ts";
import { assignedLists } from "../../../../ctl/fleet/hosts.ts";
import { LiveKeys } from "../../../../ctl/fleet/live-keys.ts";
import { appliedConfig } from "../../../../logagent/control/config/remote-config.ts";
import type { StoreClient } from "../../../../store/client/client.ts";
import { statusOf } from "../../../unit/ctl/fleet/status-fixture.ts";

/** A transaction may have at most 128 operations. */
const WRITES_AT_ONCE = 100;
const NETWORK_HOSTS = 250;
const LINE_BYTES = 120;

/** A patch to a host's status. `totals` is merged rather than replaced. */
export type StatusChange = Partial<Omit<AgentStatus, "totals" | "config">> & {
  readonly totals?: Partial<AgentStatus["totals"]>;
};

export interface HostOptions {
  /** The initial status of the host with this zero-based number. */
  readonly status?: (number: number) => StatusChange;
  /** Returns the reason to reject these lists, or undefined to accept them if they are valid. */
  readonly refuses?: (lists: string, ip: string) => string | undefined;
  /** A status patch that applies while the host runs these lists. */
  readonly whileRunning?: (lists: string, ip: string) => StatusChange | undefined;
}

interface Host extends HostOptions {
  readonly ip: string;
  /** The status without the `whileRunning` patch. */
  own: AgentStatus;
  /** Digest of the last lists that it processed. */
  seenDigest?: string;
  running: string;
}

/**
 * Hosts that exist only as status keys, and share one client and one watch. Each accepts or rejects its lists,
 * including staged ones, with the real agent's logic, so rollouts make progress. They read no files and respond to no
 * queries. They write only when their lists change or the test updates them.
 */
export class SimulatedHosts implements AsyncDisposable {
  readonly #store: { readonly client: StoreClient; readonly prefix: string; readonly signal: AbortSignal };
  readonly #closing: AbortController;
  readonly #live: LiveKeys;
  readonly #hosts = new Map<string, Host>();
  #added = 0;
  /** Serializes writes, so that an older status never overwrites a newer one. */
  #writes: Promise<void> = Promise.resolve();
  #failure: { readonly error: unknown } | undefined;

  private constructor(client: StoreClient, live: LiveKeys, closing: AbortController) {
    this.#store = { client, prefix: live.current.prefix, signal: closing.signal };
    this.#live = live;
    this.#closing = closing;
    live.listen((keys) => {
      if (keys?.every((key) => key.endsWith("/status"))) return;
      this.#enqueue(() => this.#write([...this.#hosts.values()].filter((host) => this.#follow(host)))).catch(
        (error) => {
          if (!closing.signal.aborted) this.#failure ??= { error };
        },
      );
    });
  }

  static async open({
    client,
    prefix,
  }: {
    readonly client: StoreClient;
    readonly prefix: string;
  }): Promise<SimulatedHosts> {
    const closing = new AbortController();
    return new SimulatedHosts(
      client,
      await LiveKeys.open({ client, prefix, signal: closing.signal }),
      closing,
    );
  }

  /** The online hosts: 10.0.0.1, 10.0.0.2 and so on. Nothing is ever sent to these addresses. */
  get ips(): readonly string[] {
    return [...this.#hosts.keys()];
  }

  /** Resolves when the store has their statuses. */
  add(count: number, options: HostOptions = {}): Promise<void> {
    return this.#enqueue(() => {
      const added = Array.from({ length: count }, () => newHost(this.#added++, options));
      for (const host of added) this.#follow(host);
      for (const host of added) this.#hosts.set(host.ip, host);
      return this.#write(added);
    });
  }

  /** Applies a lasting change to these hosts' statuses, and rewrites them. */
  update(ips: string | readonly string[], change: StatusChange = {}): Promise<void> {
    return this.#enqueue(() => {
      const hosts = [ips].flat().map((ip) => this.#host(ip));
      for (const host of hosts) host.own = changed(host.own, change);
      return this.#write(hosts);
    });
  }

  /** Deletes the host's status, as a lease expiry would. Only its own list or groups key, if any, remains. */
  kill(ip: string): Promise<void> {
    return this.#enqueue(async () => {
      this.#hosts.delete(this.#host(ip).ip);
      const { client, prefix, signal } = this.#store;
      await client.delete(`${prefix}/${ip}/status`, { signal });
    });
  }

  /** Throws if a background status write has failed. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new Error("the simulated hosts have ended"));
    await this.#live[Symbol.asyncDispose]();
    await this.#writes;
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  #host(ip: string): Host {
    const host = this.#hosts.get(ip);
    if (host === undefined) throw new Error(`${ip} is no simulated host that lives`);
    return host;
  }

  #enqueue(write: () => Promise<void>): Promise<void> {
    const done = this.#writes.then(write);
    this.#writes = done.catch(() => undefined);
    return done;
  }

  /** Processes the host's lists. Returns true if they changed. */
  #follow(host: Host): boolean {
    const lists = assignedLists({ ip: host.ip, status: host.own }, this.#live.current);
    if (lists.digest === host.seenDigest) return false;
    host.seenDigest = lists.digest;
    if (lists.revision !== 0) applyLists(host, lists);
    return true;
  }

  async #write(hosts: readonly Host[]): Promise<void> {
    const { client, prefix, signal } = this.#store;
    for (let at = 0; at < hosts.length; at += WRITES_AT_ONCE) {
      const success = hosts.slice(at, at + WRITES_AT_ONCE).map(({ ip, own, running, whileRunning }) => {
        const status = { asOf: new Date().toISOString(), ...changed(own, whileRunning?.(running, ip) ?? {}) };
        return { kind: "put" as const, key: `${prefix}/${ip}/status`, value: JSON.stringify(status) };
      });
      await client.txn({ success }, { signal });
    }
  }
}

function newHost(number: number, options: HostOptions): Host {
  const ip = `10.0.${Math.floor(number / NETWORK_HOSTS)}.${(number % NETWORK_HOSTS) + 1}`;
  const { asOf: _, ...base } = statusOf({
    ip,
    instance: { id: number.toString(16).padStart(16, "0"), host: `web-${number + 1}`, pid: 1000 + number },
    startedAt: new Date(Date.now() - 3_600_000).toISOString(),
    groups: [],
    config: { applied: 0 },
    knownFields: [...LIST_FIELDS],
    accepts: { allow: ["/var/log/**"], variables: { hostname: `web-${number + 1}`, ip } },
  });
  const linesAcked = 100_000 + 37 * number;
  const bytes = linesAcked * LINE_BYTES;
  const totals = { tasks: 0, files: 0, linesAcked, bytesRead: bytes, bytesAcked: bytes, sinkErrors: 0 };
  return {
    ...options,
    ip,
    own: changed(changed(base, { totals }), options.status?.(number) ?? {}),
    running: "",
  };
}

function applyLists(host: Host, lists: HostLists): void {
  const text = lists.lists.map(({ value }) => String(value)).join("\n");
  const { own } = host;
  try {
    const reason = host.refuses?.(text, host.ip);
    if (reason !== undefined) throw new Error(reason);
    const from = { lists, revision: lists.revision, origin: "store" } as const;
    const { revision, digest, sources, conflicts, entries } = appliedConfig(parseLists(lists.lists), from);
    const config = JSON.parse(JSON.stringify({ applied: revision, digest, sources, conflicts }));
    host.own = { ...changed(own, { totals: { tasks: entries, files: entries } }), config };
    host.running = text;
  } catch (error) {
    const failed = { revision: lists.revision, digest: lists.digest, reason: errorMessage(error) };
    host.own = { ...own, config: { ...own.config, failed } };
  }
}

function changed(status: AgentStatus, { totals, ...rest }: StatusChange): AgentStatus {
  return { ...status, ...rest, totals: { ...status.totals, ...totals } };
}
