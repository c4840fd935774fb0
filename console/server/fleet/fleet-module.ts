import { z } from "zod";
import { HEADER_TOPIC } from "../../protocol/api.ts";
import { FORGET_ACTION, type ForgetHosts } from "../../protocol/fleet.ts";
import { action, type Part } from "../http/module.ts";
import type { Boards } from "./fleet-cache.ts";
import { fleetTopic } from "./fleet-feed.ts";
import { headerTopic } from "./header-feed.ts";
import { GONE_HOSTS_MAX } from "./host-table.ts";

const forgetSchema: z.ZodType<ForgetHosts> = z.strictObject({ ids: z.array(z.string()).max(GONE_HOSTS_MAX) });

/** The Fleet view, and the header of every view. */
export function fleetPart(boards: Boards): Part {
  return {
    topics: {
      fleet: (visit) => fleetTopic(visit, boards.of(visit)),
      [HEADER_TOPIC]: (visit) => headerTopic(visit, boards.of(visit)),
    },
    actions: {
      [FORGET_ACTION]: action(forgetSchema, async (visit, { ids }) => {
        boards.of(visit).forget(ids);
        return {};
      }),
    },
  };
}
