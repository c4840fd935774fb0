import { type Command, Option } from "commander";
import { addFlagRules } from "../../base/flag-rules.ts";
import { addNegations, addPrefixOption } from "../cli/flags.ts";
import { addDetails } from "../cli/help.ts";
import type { Session } from "../cli/session.ts";

const DETAILS = [
  "Fleet, Delivery and Config need read permission on the whole prefix. Top and per-file progress need write permission on `<agent-id>/questions/`. With write permission on `groups/all/figures`, an open page makes agents report every 10 s, or less often in a large fleet.",
  "If the store requires client certificates, use `--cert`, `--key` and `--logins-only`. The console of `logstore` uses the member's certificate instead, which then needs the clientAuth usage. Users without a password must run their own console. Sessions and their passwords are kept in memory, so a restart ends them.",
  "The console also acts as a rollout controller if the store has no users, or if the console has its own login.",
];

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
  addDetails(command, DETAILS);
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
