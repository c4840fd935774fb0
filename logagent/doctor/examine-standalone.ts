/** Takes the place of the store's checks for an agent whose collect config is local. */

import { errorMessage } from "../../base/errors.ts";
import { counted } from "../../base/text/format.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import { readLists } from "../control/config/entry-checks.ts";
import type { FollowedHost } from "../control/config/host-follower.ts";
import { localLists, readLocalConfig } from "../control/config/local-config.ts";
import { hostOf } from "../control/control-deps.ts";
import { failed, ok, skipped, warning } from "./checks/finding.ts";
import { edit } from "./checks/fixes.ts";
import { checkClock } from "./checks/time.ts";
import { type CheckContext, deadline } from "./examination.ts";
import type { StoreOutcome } from "./examine-store.ts";
import { findIdentity, keptEntries } from "./facts/list.ts";

const NO_STORE = "the agent runs without a store";

export async function examineStandalone(ctx: CheckContext): Promise<StoreOutcome> {
  const { config, target, timeoutMs, isSynchronized, report } = ctx;
  for (const check of ["store", "login"] as const) report(check, [ok(`not needed: ${NO_STORE}`)]);
  report("clock", checkClock({ isSynchronized, skew: NO_STORE }, target));
  const { ip } = await findIdentity({ ...deadline(timeoutMs), config, client: undefined });
  report("identity", [ip === undefined ? skipped("the agent has no ID yet") : ok(`the agent ID is ${ip}`)]);
  const entries = await examineLocalConfig(hostOf(ip ?? config.ip, ctx), ctx);
  return { entries, ...(ip !== undefined && { identity: ip }), reached: [] };
}

async function examineLocalConfig(
  host: FollowedHost,
  { config, target, report }: CheckContext,
): Promise<readonly Entry[] | undefined> {
  const file = config.collectFile ?? target.configFile;
  const commands = [edit(file)];
  try {
    const { entries, warnings } = readLists(localLists(host, await readLocalConfig(config), 1), config, host);
    const advice = "Fix the entry, or ignore this warning if it is intentional.";
    report("list", [
      ok(`${counted(entries.length, "entry", "entries")} from ${file}`),
      ...warnings.map((text) => warning(text, { advice, commands })),
    ]);
    return entries;
  } catch (error) {
    report("list", [failed(`the agent rejects the collect config: ${errorMessage(error)}`, { commands })]);
    return await keptEntries(host, config);
  }
}
