import type { Command } from "commander";
import { globalOptionItems } from "../cli/help.ts";
import type { Session } from "../cli/session.ts";

export function addOptions(program: Command, session: Session): void {
  program
    .command("options")
    .description("List the global options, which every command accepts")
    .action(() => {
      for (const item of globalOptionItems(program, program.createHelp())) session.io.out(`${item}\n`);
    });
}
