import { systemClock } from "../../base/async/clock.ts";
import { systemRandom } from "../../base/random.ts";
import { builtPage } from "./http/built-page.ts";
import { type RunningConsole, type ServerOptions, startServer } from "./http/server.ts";
import { consoleParts } from "./parts.ts";

type Defaulted = "page" | "parts" | "clock" | "random";
export type ConsoleOptions = Omit<ServerOptions, Defaulted> & Partial<Pick<ServerOptions, Defaulted>>;

/** Resolves once the console is listening, even if the store is unavailable. Throws UsageError or CommandFailed. */
export async function startConsole(options: ConsoleOptions): Promise<RunningConsole> {
  const { page = builtPage(), parts = consoleParts(), clock = systemClock, random = systemRandom } = options;
  return startServer({ ...options, page, parts, clock, random });
}
