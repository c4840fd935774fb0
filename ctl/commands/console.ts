import { type Command, Option } from "commander";
import { addNegations, addPrefixOption } from "../cli/flags.ts";
import type { Session } from "../cli/session.ts";

export function addConsole(program: Command, session: Session): void {
  const command = program
    .command("console")
    .description("Serves the console, a page that shows the fleet and changes it")
    .option("--listen <urls>", "where it listens, separated by commas", "http://127.0.0.1:2382")
    .option("--listen-cert <file>", "the certificate that browsers and agents see at https://")
    .option("--listen-key <file>", "its private key")
    .option("--advertise-url <url>", "where agents reach it to send a live tail")
    .option(
      "--logins-only",
      "--cert only opens connections; each person logs in, and no secret is printed",
      false,
    )
    .option(
      "--require-secret",
      "while the store has no users, let in only those who open the secret link, also on this machine",
      false,
    )
    .option("--link-file <file>", "write the secret link to this file, and do not print it")
    .addOption(new Option("--of-store <log-level>").hideHelp());
  addNegations(command);
  addPrefixOption(command).action(async (flags) =>
    (await import("../../console/server/command.ts")).runConsole(session, flags),
  );
}
