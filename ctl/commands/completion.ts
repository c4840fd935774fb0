import { type Command, Option } from "commander";
import { completionsFor, SCRIPTS } from "../cli/completion.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";

/** `completion bash | zsh | fish | powershell` */
export function addCompletion(program: Command, session: Session): void {
  const command = program
    .command("completion")
    .description("Print a shell completion script")
    .argument("[shell]", "bash, zsh, fish or powershell")
    .allowExcessArguments()
    .addOption(
      new Option("--offers", "print the completions for the last argument (used by the scripts)").hideHelp(),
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
        `unsupported shell ${JSON.stringify(shell)}, expected bash, zsh, fish or powershell`,
      );
    session.io.out(script);
  });
}
