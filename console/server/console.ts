import { systemClock } from "../../base/async/clock.ts";
import { systemRandom } from "../../base/random.ts";
import { changePart } from "./change/change-module.ts";
import { Boards } from "./fleet/fleet-cache.ts";
import { fleetPart } from "./fleet/fleet-module.ts";
import { hostPart } from "./host/host-module.ts";
import { builtPage } from "./http/built-page.ts";
import type { Part } from "./http/module.ts";
import { type RunningConsole, type ServerOptions, startServer } from "./http/server.ts";
import { storePart } from "./store/store-module.ts";

type Defaulted = "page" | "parts" | "clock" | "random";
export type ConsoleOptions = Omit<ServerOptions, Defaulted> & Partial<Pick<ServerOptions, Defaulted>>;

/** Resolves once the console is listening, even if the store is unavailable. Throws UsageError or CommandFailed. */
export async function startConsole(options: ConsoleOptions): Promise<RunningConsole> {
  const { page = builtPage(), parts = consoleParts(), clock = systemClock, random = systemRandom } = options;
  return startServer({ ...options, page, parts, clock, random });
}

/** Modules have state, so each console gets its own instances. */
export function consoleParts(): Part[] {
  const boards = new Boards();
  return [hostPart(boards), changePart(), fleetPart(boards), storePart()];
}
