import assert from "node:assert/strict";
import { pino } from "pino";
import { systemClock } from "../../../../base/async/clock.ts";
import { systemRandom } from "../../../../base/random.ts";
import { loadStoreConfig } from "../../../../conf/store/load.ts";
import { StoreClient } from "../../../../store/client/client.ts";
import type { BootstrapPlan } from "../../../../store/membership/bootstrap.ts";
import { memberPlan } from "../../../../store/server/bootstrap/bootstrap-config.ts";
import { fetchMembers } from "../../../../store/server/peers/peer-calls.ts";
import { eventually } from "../../../support/process.ts";
import type { MemberSlot } from "../member-slots.ts";

export const WAITING = "waiting for the other members to register";
export const NOT_REACHED = "cannot reach the discovery service, retrying";

/** The bootstrap plan of a logstore without data. Computed in this process, which is much cheaper than a spawn. */
export function planOf(
  { name, peerUrl }: Pick<MemberSlot, "name" | "peerUrl">,
  args: readonly string[],
  { logger = pino({ level: "silent" }), signal = AbortSignal.timeout(60_000) } = {},
): Promise<BootstrapPlan> {
  const command = loadStoreConfig(
    [`--name=${name}`, `--initial-advertise-peer-urls=${peerUrl}`, ...args],
    {},
  );
  assert.ok(command.kind === "run");
  const lookup = (host: string) => assert.fail(`no name is looked up here, and ${host} is one`);
  return memberPlan(command.settings, false, {
    fetchMembers,
    lookup,
    clock: systemClock,
    random: systemRandom,
    logger,
    signal,
  });
}

/** Waits until every member lists exactly these members, with their real names. Returns the IDs. */
export async function oneCluster(
  slots: readonly MemberSlot[],
): Promise<{ clusterId: bigint; memberIds: bigint[] }> {
  const expected = slots.map(({ name, peerUrl }) => `${name}=${peerUrl}`).sort();
  const lists = await Promise.all(
    slots.map(async ({ endpoint }) => {
      using client = StoreClient.create({ endpoints: [endpoint] });
      return await eventually(
        async () => {
          const { header, members } = await client.memberList({ signal: AbortSignal.timeout(20_000) });
          assert.deepEqual(members.map(({ name, peerUrls }) => `${name}=${peerUrls}`).sort(), expected);
          return { clusterId: header.clusterId, memberIds: members.map(({ id }) => id) };
        },
        { timeoutMs: 60_000 },
      );
    }),
  );
  const [first = assert.fail("no members")] = lists;
  for (const list of lists) assert.deepEqual(list, first);
  return first;
}

export function idsOf(plan: BootstrapPlan): { clusterId: bigint; memberIds: bigint[] } {
  assert.ok(plan.kind !== "restart");
  return { clusterId: plan.clusterId, memberIds: plan.members.map(({ id }) => id) };
}
