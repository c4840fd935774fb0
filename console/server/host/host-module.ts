import { TAIL_DOOR } from "../../../conf/fleet/tail-query.ts";
import type { Boards } from "../fleet/fleet-cache.ts";
import type { Part } from "../http/module.ts";
import { hostTopic } from "./host-feed.ts";
import { LinesDoor } from "./tail-endpoint.ts";
import { tailTopic } from "./tail-feed.ts";

/** The Host and Live tail views. */
export function hostPart(boards: Boards): Part {
  const door = new LinesDoor();
  return {
    topics: {
      host: (visit, params) => hostTopic(boards, visit, params),
      tail: (visit, params) => tailTopic(door, visit, params),
    },
    doors: { [TAIL_DOOR]: (request, response) => door.serve(request, response) },
  };
}
