import { once } from "node:events";
import type { Command } from "commander";
import { addPrefixOption } from "../prefix-option.ts";
import type { Session } from "../session.ts";

export function addConsole(program: Command, session: Session): void {
  const command = program
    .command("console")
    .description("Serves the console: a page that shows the fleet and changes it")
    .option("--listen <urls>", "where it listens, separated by commas", "http://127.0.0.1:2382")
    .option("--advertise-url <url>", "where agents reach it, for the live tail");
  addPrefixOption(command).action(async ({ listen, advertiseUrl, prefix }) => {
    const { startConsole } = await import("../console/console.ts");
    const { createLogger } = await import("../../base/log.ts");
    const log = createLogger({ name: "console", level: "info" });
    const store = await session.clientOptions();
    session.endsWhenStopped = true;
    await using running = await startConsole({ listen: listen.split(","), advertiseUrl, prefix, store, log });
    session.io.out(`The console is at ${running.url}\n`);
    if (!session.signal.aborted) await once(session.signal, "abort");
  });
}
