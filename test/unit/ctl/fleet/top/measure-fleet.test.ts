import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { VOLUME_FEATURE } from "../../../../../conf/diagnostics/agent-status.ts";
import { DENIALS_MAX } from "../../../../../ctl/fleet/queries/ask-hosts.ts";
import {
  LOAD_PER_SECOND_MAX,
  measureFleet,
  type TopContext,
} from "../../../../../ctl/fleet/top/measure-fleet.ts";
import { ClientError } from "../../../../../store/client/client-error.ts";
import type { Transaction } from "../../../../../store/client/types.ts";
import { keyValue, statusOf } from "../status-fixture.ts";

const REQUEST = { by: "host", sort: "volume", limit: 20 } as const;
const RESPONSE = { rows: [["", [1, 1, 1, 0, 0, 1, 1, 0]]] };

/** The values that an agent writes, each with its time since the query. */
type Writes = readonly (readonly [atMs: number, value: unknown])[];

/** A store in virtual time. A host's name begins with "old" if its agent is too old, and with "secret" if it is forbidden. */
function fleetOf(hosts: Readonly<Record<string, Writes>>) {
  const seen = { nowMs: 0, denials: 0, asked: [] as string[], isRevoked: false };
  const hostOf = (key: unknown) => String(key).split("/")[2] ?? "";
  const statuses = Object.keys(hosts).map((ip) =>
    keyValue(
      `/logagent/${ip}/status`,
      statusOf({ ip, features: ip.startsWith("old") ? [] : [VOLUME_FEATURE] }),
      1,
    ),
  );
  const txn = async ({ success = [] }: Transaction) => {
    const keys = success.flatMap((one) => ("key" in one ? String(one.key) : []));
    if (keys.some((key) => hostOf(key).startsWith("secret"))) {
      seen.denials += 1;
      throw new ClientError("Rejected", "", {
        detail: "etcdserver: permission denied",
        retryable: false,
      });
    }
    if (success[0]?.kind === "put") seen.asked.push(...keys.map(hostOf));
    const read = (key: string) => {
      const written = hosts[hostOf(key)]?.filter(([atMs]) => atMs <= seen.nowMs) ?? [];
      return {
        kind: "range",
        kvs: [{ ...keyValue(key, written.at(-1)?.[1] ?? "", 2), version: written.length + 1 }],
      };
    };
    return { responses: keys.map(read) };
  };
  const client = {
    txn,
    range: async () => ({ header: { revision: 1 }, kvs: statuses, more: false }),
    leaseGrant: async () => ({ id: 7n }),
    leaseRevoke: async () => Object.assign(seen, { isRevoked: true }),
  } as unknown as TopContext["client"];
  const sleep = async (ms: number) => {
    seen.nowMs += ms;
  };
  const clock = { monotonicMs: () => seen.nowMs, wallMs: () => 0, sleep };
  return { seen, context: { client, clock, prefix: "/logagent", signal: new AbortController().signal } };
}

const prompt = (count: number, name: string) =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [name + n, [[1_000, RESPONSE]] as const]));

suite("measureFleet()", () => {
  test("names the hosts that are not counted, asks no old agent, and waits only briefly for a silent one", async () => {
    const { context, seen } = fleetOf({ ...prompt(2, "web"), old: [], hung: [], liar: [[0, { rows: 7 }]] });
    const { report } = await measureFleet(context, REQUEST);
    assert.partialDeepStrictEqual(report.hosts, {
      responded: 2,
      tooOld: ["old"],
      silent: ["hung"],
      failed: [{ host: "liar" }],
    });
    assert.deepEqual([seen.asked, seen.isRevoked], [["hung", "liar", "web0", "web1"], true]);
    assert.ok(seen.nowMs < 4_000, `${seen.nowMs} virtual milliseconds`);
  });

  test("waits for an agent that announces a longer window, but not forever", async () => {
    const slow: Writes = [
      [0, { waitMs: 10_000 }],
      [10_000, RESPONSE],
    ];
    const { context } = fleetOf({ ...prompt(5, "web"), slow, never: [[0, { waitMs: 1e12 }]] });
    assert.partialDeepStrictEqual((await measureFleet(context, REQUEST)).report.hosts, {
      responded: 6,
      silent: ["never"],
    });
  });

  test("measures the hosts that the user has permission for, and limits the denied requests [slow]", async () => {
    const { context, seen } = fleetOf({ ...prompt(3, "mine"), ...prompt(2_000, "secret") });
    const { hosts } = (await measureFleet(context, REQUEST)).report;
    assert.deepEqual([hosts.responded, hosts.denied.length + hosts.notAsked.length], [3, 2_000]);
    assert.ok(seen.denials < 2 * DENIALS_MAX, `${seen.denials} denials`);
  });

  test("spaces out the measurements of many hosts, and those with large responses [slow]", async () => {
    const large = await measureFleet(fleetOf(prompt(2_000, "web")).context, REQUEST);
    assert.ok(large.loadMs >= (2_000 / LOAD_PER_SECOND_MAX.hosts) * 1000);
    const padded = { ...RESPONSE, padding: "x".repeat(LOAD_PER_SECOND_MAX.bytes) };
    const wordy = await measureFleet(
      fleetOf({ a: [[0, padded]], b: [[0, padded]], c: [[0, padded]] }).context,
      REQUEST,
    );
    assert.ok(wordy.loadMs >= 3_000);
  });
});
