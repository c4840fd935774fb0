import { type Command, Option } from "commander";
import { addFlagRules } from "../../base/flag-rules.ts";
import { addNegations, addPrefixOption } from "../cli/flags.ts";
import type { Session } from "../cli/session.ts";

export function addConsole(program: Command, session: Session): void {
  const command = program
    .command("console")
    .description("Serve the web console for viewing and changing the fleet")
    .option("--listen <urls>", "comma-separated URLs to listen on", "http://127.0.0.1:2382")
    .option("--listen-cert <file>", "TLS certificate for https:// listeners")
    .option("--listen-key <file>", "private key for --listen-cert")
    .option("--advertise-url <url>", "URL at which agents reach the console to send a live tail")
    .option(
      "--logins-only",
      "use --cert only to connect to the store, require each person to log in, and print no secret link",
      false,
    )
    .option(
      "--require-secret",
      "require the secret link even on localhost, as long as the store has no users",
      false,
    )
    .option("--link-file <file>", "write the secret link to this file instead of printing it")
    .addOption(new Option("--of-store <log-level>").hideHelp());
  addNegations(command);
  addFlagRules(
    command,
    { flags: ["--write-out"], isLenient: true, text: "has no effect on console", holds: () => false },
    {
      flags: ["--listen-cert", "--listen-key"],
      isLenient: true,
      text: "requires an https:// URL in --listen",
      holds: () => command.opts().ofStore !== undefined || /https:/i.test(command.opts().listen),
    },
  );
  addPrefixOption(command).action(async (flags) =>
    (await import("../../console/server/command.ts")).runConsole(session, flags),
  );
}
