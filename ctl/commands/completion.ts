import { type Command, Option } from "commander";
import { completionsFor, SCRIPTS } from "../cli/completion.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";

/** `completion bash | zsh | fish | powershell` */
export function addCompletion(program: Command, session: Session): void {
  const command = program
    .command("completion")
    .description("Prints a script that makes a shell complete verbs and flags")
    .argument("[shell]", "bash, zsh, fish or powershell")
    .allowExcessArguments()
    .addOption(
      new Option("--offers", "print what the last argument may become; the scripts ask this").hideHelp(),
    );
  command.action((shell: string | undefined) => {
    const { args } = command;
    if (command.opts<{ readonly offers?: true }>().offers) {
      for (const { word, description } of completionsFor(program, args))
        session.io.out(`${word}\t${description}\n`);
      return;
    }
    if (shell === undefined || args.length > 1)
      throw new UsageError(`accepts 1 arg(s), received ${args.length}`);
    const script = Object.hasOwn(SCRIPTS, shell) ? SCRIPTS[shell] : undefined;
    if (script === undefined)
      throw new UsageError(
        `no completion for ${JSON.stringify(shell)}, expected bash, zsh, fish or powershell`,
      );
    session.io.out(script);
  });
}
