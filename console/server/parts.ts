import { changePart } from "./change/change-part.ts";
import { Boards } from "./fleet/board.ts";
import { fleetPart } from "./fleet/fleet-part.ts";
import { hostPart } from "./host/host-part.ts";
import type { Part } from "./http/part.ts";
import { storePart } from "./store/store-part.ts";

/** What the console serves. Each console gets parts of its own, because a part may have state. */
export function consoleParts(): Part[] {
  const boards = new Boards();
  return [
    // One line for each folder.
    hostPart(boards),
    changePart(),
    fleetPart(boards),
    storePart(),
  ];
}
