import assert from "node:assert/strict";
import { systemClock } from "../../../../../base/async/clock.ts";
import { systemRandom } from "../../../../../base/random.ts";
import type { AgentStatus } from "../../../../../conf/diagnostics/agent-status.ts";
import type { FleetClient, FleetContext } from "../../../../../ctl/fleet/context.ts";
import { readFleetKeys, readFolder } from "../../../../../ctl/fleet/fleet-keys.ts";
import { assignedLists, fleetHost } from "../../../../../ctl/fleet/hosts.ts";
import type { ChangeRequest } from "../../../../../ctl/fleet/rollout/engine.ts";
import { DEFAULT_GATES } from "../../../../../ctl/fleet/rollout/gates/gates.ts";
import { readRolloutSnapshot } from "../../../../../ctl/fleet/rollout/storage/lock.ts";
import { type Pace, rolloutKeys } from "../../../../../ctl/fleet/rollout/storage/schema.ts";
import type { StoreClient } from "../../../../../store/client/client.ts";
import { isReadOnly } from "../../../../../store/client/encode-operations.ts";
import type { Transaction, TxnResult } from "../../../../../store/client/types.ts";
import { eventually } from "../../../../support/process.ts";
import { statusOf } from "../status-fixture.ts";

/** Never aborted. Each test has its own timeout, and one for the module would also count the tests before it. */
export const { signal } = new AbortController();
export const LONG_TIMEOUT = { timeoutMs: 90_000, intervalMs: 50 };
export const HOUR_MS = 3_600_000;

let fleets = 0;

export function list(topic: string): string {
  return JSON.stringify([{ path: "/var/log/a.log", topic }]);
}

export function paceOf(steps: number[], bakeMs = 0): Pace {
  return { steps, bakeMs, gates: DEFAULT_GATES };
}

/** A fleet under its own prefix in a shared store. Key names omit the prefix, and the test writes the statuses. */
export class Fixture {
  readonly prefix = `/fleet-${++fleets}`;
  readonly client: StoreClient;
  readonly lines: string[] = [];

  constructor(client: StoreClient) {
    this.client = client;
  }

  context(more: Partial<FleetContext> = {}): FleetContext {
    const { client, prefix } = this;
    const report = (line: string) => void this.lines.push(line);
    return { client, prefix, user: "ann", clock: systemClock, random: systemRandom, report, signal, ...more };
  }

  /** A client whose write transactions go through `around`, numbered from 1. */
  intercepted(
    around: (send: () => Promise<TxnResult>, count: number, write: Transaction) => Promise<TxnResult>,
  ): FleetClient {
    const { client } = this;
    let count = 0;
    return {
      range: client.range.bind(client),
      watch: client.watch.bind(client),
      leaseGrant: client.leaseGrant.bind(client),
      leaseKeepAlive: client.leaseKeepAlive.bind(client),
      leaseRevoke: client.leaseRevoke.bind(client),
      txn: (transaction, options) => {
        const send = () => client.txn(transaction, options);
        return isReadOnly(transaction) ? send() : around(send, ++count, transaction);
      },
    };
  }

  async request(
    values: Readonly<Record<string, string | undefined>>,
    more: Partial<ChangeRequest> = {},
  ): Promise<ChangeRequest> {
    const fleet = await readFleetKeys(this.context());
    const changes = Object.entries(values).map(([name, after]) => {
      const key = `${this.prefix}/${name}`;
      return { key, before: fleet.keys.get(key), after };
    });
    return { fleet, changes, message: "", ...more };
  }

  async put(name: string, value: string): Promise<number> {
    return (await this.client.put(`${this.prefix}/${name}`, value, { signal })).header.revision;
  }

  async delete(name: string): Promise<number> {
    return (await this.client.delete(`${this.prefix}/${name}`, { signal })).header.revision;
  }

  /** All keys but the statuses. */
  async values(): Promise<Record<string, string>> {
    const { keys } = await readFleetKeys(this.context());
    const named = [...keys].map(([key, { value }]) => [key.slice(this.prefix.length + 1), String(value)]);
    return Object.fromEntries(named.filter(([name]) => !name?.endsWith("/status")));
  }

  /** The own list that each of these hosts would run now. */
  async ownLists(ips: readonly string[]): Promise<readonly (string | undefined)[]> {
    const fleet = await readFleetKeys(this.context());
    return ips.map((ip) => assignedLists(fleetHost(fleet, ip), fleet).lists[0]?.value.toString());
  }

  /** Writes a status in which the host has applied the current lists. */
  async reportApplied(ip: string, more: Partial<AgentStatus> = {}): Promise<void> {
    const { revision, digest } = assignedLists(
      { ip, status: undefined },
      await readFleetKeys(this.context()),
    );
    const status = statusOf({ ip, groups: [], config: { applied: revision, digest }, ...more });
    await this.put(`${ip}/status`, JSON.stringify(status));
  }

  waitForOutput(pattern: RegExp): Promise<void> {
    return eventually(() => assert.match(this.lines.join("\n"), pattern), LONG_TIMEOUT);
  }

  async assertOnlyHistoryIsLeft(): Promise<void> {
    const keys = rolloutKeys(this.prefix);
    const { state, driver } = await readRolloutSnapshot(this.context());
    const staged = Object.keys(await this.values()).filter((name) => /\.next$|\/rollout$/.test(name));
    const idsIn = async (folder: string) =>
      new Set(
        (await readFolder(this.context(), folder)).kvs.map(
          ({ key }) => String(key).slice(folder.length).split("/")[0],
        ),
      );
    const orphans = [...(await idsIn(keys.edits)).difference(await idsIn(keys.changes))];
    assert.deepEqual(
      { state, driver, staged, orphans },
      { state: undefined, driver: undefined, staged: [], orphans: [] },
    );
  }
}
