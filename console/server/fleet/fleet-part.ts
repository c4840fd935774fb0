import { z } from "zod";
import { FORGET_ACTION, type ForgetHosts } from "../../protocol/fleet.ts";
import { HEADER_TOPIC } from "../../protocol/wire.ts";
import { action, type Part } from "../http/part.ts";
import type { Boards } from "./board.ts";
import { fleetTopic } from "./fleet-topic.ts";
import { headerTopic } from "./header-topic.ts";
import { GONE_HOSTS_MAX } from "./roster.ts";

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
