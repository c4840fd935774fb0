import { once } from "node:events";
import { pino } from "pino";
import { z } from "zod";
import { type ConsoleOptions, startConsole } from "../../../../../console/server/console.ts";
import { action, type ConsoleModule } from "../../../../../console/server/http/module.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { eventually } from "../../../../support/process.ts";
import { LONG_TIMEOUT } from "./caller.ts";

const PAGE = { digest: "abc", sources: [], files: { "index.html": "<!doctype html>", "page.js": "1;" } };

/** Reports the logged-in user, and reads and writes the store with that user's permissions. */
const MODULE: ConsoleModule = {
  feeds: {
    async *keys({ fleet, user, signal }, { path, query }) {
      yield { user, path, query: query.toString(), keys: [...(await fleet()).current.keys.keys()] };
      await once(signal, "abort");
    },
  },
  actions: {
    put: action(z.strictObject({ key: z.string() }), async (context, { key }) => {
      await context.client.put(key, "", context);
      return { user: context.user };
    }),
  },
};

/** Starts an in-process console with a minimal page and a manual clock. */
export async function serve(
  endpoint: string,
  {
    store,
    modules = [],
    ...more
  }: Partial<Omit<ConsoleOptions, "store">> & { readonly store?: Partial<ConsoleOptions["store"]> } = {},
) {
  const clock = new ManualClock();
  const running = await startConsole({
    ...{
      clock,
      prefix: "/logagent",
      page: PAGE,
      modules: [MODULE, ...modules],
      log: pino({ level: "silent" }),
    },
    listen: [{ host: "127.0.0.1", port: 0, isSecure: false }],
    store: { endpoints: [endpoint], ...store },
    ...more,
  });
  /** Advances the console's clock until the assertion passes. */
  const advanceUntil = (assertion: () => unknown) =>
    eventually(() => {
      clock.advance(1_000);
      return assertion();
    }, LONG_TIMEOUT);
  return {
    url: running.url,
    clock,
    advanceUntil,
    [Symbol.asyncDispose]: async () => {
      using _ticking = setInterval(() => clock.advance(20), 1);
      await running[Symbol.asyncDispose]();
    },
  };
}
