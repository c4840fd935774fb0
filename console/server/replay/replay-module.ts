import { z } from "zod";
import { cancelReplay, readReplays, requiredPermission } from "../../../ctl/fleet/replay/replay-store.ts";
import { readStatus } from "../../../ctl/fleet/replay/wait-for-replay.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import { CANCEL_REPLAY_ACTION, REPLAY_FEED } from "../../protocol/replay.ts";
import { engineContext } from "../change/drive-rollout.ts";
import { WorkThrottle } from "../change/work-throttle.ts";
import { ApiError } from "../http/api-error.ts";
import { action, type ConsoleModule, type RequestContext } from "../http/module.ts";
import { missingReplay, replayFeed } from "./replay-feed.ts";

/** The Replays view. */
export function replayModule(): ConsoleModule {
  const throttle = new WorkThrottle();
  return {
    feeds: { [REPLAY_FEED]: (context, params) => replayFeed(context, params, throttle) },
    actions: { [CANCEL_REPLAY_ACTION]: action(z.strictObject({ id: z.string() }), cancel) },
  };
}

/** Runs to completion even if the page disconnects, because a large replay takes several transactions. */
async function cancel(context: RequestContext, { id }: { readonly id: string }): Promise<object> {
  using detached = context.detach();
  const engine = engineContext(detached);
  try {
    const record = (await readReplays(engine)).find((one) => one.record.id === id)?.record;
    if (record === undefined) throw missingReplay();
    if ((await readStatus(engine, record)).state !== "running")
      throw new ApiError("conflict", "The replay has already ended.");
    await cancelReplay(engine, record);
    return {};
  } catch (error) {
    if (!isDenied(error)) throw error;
    throw new ApiError("denied", `Canceling a replay requires ${requiredPermission(context.prefix)}.`);
  }
}
