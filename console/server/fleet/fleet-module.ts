import { z } from "zod";
import { HEADER_FEED } from "../../protocol/api.ts";
import { FORGET_ACTION, type ForgetHosts } from "../../protocol/fleet.ts";
import { action, type ConsoleModule } from "../http/module.ts";
import type { FleetCaches } from "./fleet-cache.ts";
import { fleetFeed } from "./fleet-feed.ts";
import { headerFeed } from "./header-feed.ts";
import { GONE_HOSTS_MAX } from "./host-table.ts";

const forgetSchema: z.ZodType<ForgetHosts> = z.strictObject({ ids: z.array(z.string()).max(GONE_HOSTS_MAX) });

/** The Fleet view, and the header of every view. */
export function fleetModule(caches: FleetCaches): ConsoleModule {
  return {
    feeds: {
      fleet: (context) => fleetFeed(context, caches.of(context)),
      [HEADER_FEED]: (context) => headerFeed(context, caches.of(context)),
    },
    actions: {
      [FORGET_ACTION]: action(forgetSchema, async (context, { ids }) => {
        caches.of(context).forget(ids);
        return {};
      }),
    },
  };
}
