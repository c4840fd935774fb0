import type { Command } from "commander";
import type { Session } from "../cli/session.ts";

export function addOptions(program: Command, session: Session): void {
  program
    .command("options")
    .description("Prints the options that every verb takes")
    .action(() => {
      const help = program.createHelp();
      const options = help.visibleOptions(program);
      const width = help.longestOptionTermLength(program, help);
      for (const option of options) {
        session.io.out(`  ${help.optionTerm(option).padEnd(width)}  ${help.optionDescription(option)}\n`);
      }
    });
}
