import { systemClock } from "../../base/async/clock.ts";
import { systemRandom } from "../../base/random.ts";
import { changeModule } from "./change/change-module.ts";
import { deliveryModule } from "./delivery/delivery-module.ts";
import { FleetCaches } from "./fleet/fleet-cache.ts";
import { fleetModule } from "./fleet/fleet-module.ts";
import { hostModule } from "./host/host-module.ts";
import { builtPage } from "./http/built-page.ts";
import type { ConsoleModule } from "./http/module.ts";
import { type RunningConsole, type ServerOptions, startServer } from "./http/server.ts";
import { replayModule } from "./replay/replay-module.ts";
import { storeModule } from "./store/store-module.ts";
import { topModule } from "./top/top-module.ts";

type Defaulted = "page" | "modules" | "clock" | "random";
export type ConsoleOptions = Omit<ServerOptions, Defaulted> & Partial<Pick<ServerOptions, Defaulted>>;

/** Resolves once the console is listening, even if the store is unavailable. Throws UsageError or CommandFailed. */
export async function startConsole(options: ConsoleOptions): Promise<RunningConsole> {
  const {
    page = builtPage(),
    modules = consoleModules(),
    clock = systemClock,
    random = systemRandom,
  } = options;
  return startServer({ ...options, page, modules, clock, random });
}

/** Modules have state, so each console gets its own instances. */
function consoleModules(): ConsoleModule[] {
  const caches = new FleetCaches();
  return [
    hostModule(caches),
    changeModule(),
    deliveryModule(),
    fleetModule(caches),
    replayModule(),
    storeModule(),
    topModule(),
  ];
}
