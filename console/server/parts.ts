import { changePart } from "./change/change-module.ts";
import { Boards } from "./fleet/fleet-cache.ts";
import { fleetPart } from "./fleet/fleet-module.ts";
import { hostPart } from "./host/host-module.ts";
import type { Part } from "./http/module.ts";
import { storePart } from "./store/store-module.ts";

/** Modules have state, so each console gets its own instances. */
export function consoleParts(): Part[] {
  const boards = new Boards();
  return [hostPart(boards), changePart(), fleetPart(boards), storePart()];
}
