import { changePart } from "./change/change-part.ts";
import { Boards } from "./fleet/board.ts";
import { fleetPart } from "./fleet/fleet-part.ts";
import { hostPart } from "./host/host-part.ts";
import type { Part } from "./http/part.ts";
import { storePart } from "./store/store-part.ts";

/** Modules have state, so each console gets its own instances. */
export function consoleParts(): Part[] {
  const boards = new Boards();
  return [hostPart(boards), changePart(), fleetPart(boards), storePart()];
}
