import { listsOf, outcomeOf, readStatus } from "../../../../ctl/fleet/hosts.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import type { Host } from "./host.ts";
import { keysAt } from "./moments.ts";
import { listOf, PREFIX, REFUSED } from "./oracle.ts";
import type { World } from "./world.ts";

/** Checks the invariants that hold once all hosts can reach the store and have converged. */
export function checkSettled(world: World): void {
  for (const host of world.hosts) checkHost(host, world);
}

function checkHost(host: Host, { now, store }: World): void {
  const { ip, invariants } = host;
  const kv = store.get(`${PREFIX}/${ip}/status`);
  const status = kv && readStatus(kv);
  checkInvariant(
    "a living host shows its status",
    status !== undefined && !("unreadable" in status),
    () => ip,
  );
  const allowed = invariants.allowedAt(now);
  const isRefusing = status.config.failed !== undefined;
  const describe = () =>
    `${ip} runs [${invariants.running}] and tells ${JSON.stringify([status.config, status.flags])}, the keys say [${allowed.join(" | ")}]`;
  checkInvariant(
    "a host ends with the list that the keys say",
    allowed.includes(isRefusing ? REFUSED : invariants.running),
    describe,
  );
  checkInvariant("a refusal leaves the last good list running", invariants.runsLastGood, describe);
  if (status.flags.includes("store-older-than-config")) return;
  const configured = listOf(host, keysAt(now));
  checkInvariant(
    "a host that keeps a lost list says so",
    configured === (isRefusing ? REFUSED : invariants.running),
    describe,
  );
  const outcome = outcomeOf({ ip, status }, listsOf({ ip, status }, { prefix: PREFIX, keys: store }));
  const expected = isRefusing ? ["refused"] : ["applied", ...(configured === "" ? ["none"] : [])];
  checkInvariant(
    "logctl sees what a host runs",
    expected.includes(outcome),
    () => `${outcome}: ${describe()}`,
  );
}
