import { SCRIPTS } from "../../../ctl/cli/completion.ts";
import { allCommands, type CommandInfo } from "../../generate/commands.ts";

/** Bash completion for a command. logctl's script calls the program; the others are static. */
export function bashCompletion(program: CommandInfo): string {
  const [name = ""] = program.words;
  if (name === "logctl" && SCRIPTS.bash !== undefined) return SCRIPTS.bash;
  const commands = allCommands(program);
  const values = commands.flatMap(({ words, flags }) =>
    flags.flatMap(({ long, values }) => (values === undefined ? [] : [{ key: [...words, long], values }])),
  );
  const chosen = values.filter(({ values }) => values.length > 0);
  const free = values.filter(({ values }) => values.length === 0);
  const offers = (key: readonly string[], words: readonly string[]) =>
    `    ${quoted(key)}) offers=${quoted(words)} ;;`;
  const flagsOf = ({ flags }: CommandInfo) => [...new Set([...flags.map(({ long }) => long), "--help"])];
  return `# Bash completion for ${name}. If nothing matches, bash completes file names.
_${name}() {
  local command=${name} word offers=
  local begun=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD - 1]}
  # bash splits --flag=value into three words.
  if [[ $begun == = ]]; then begun=; elif [[ $previous == = ]]; then previous=\${COMP_WORDS[COMP_CWORD - 2]}; fi
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$command $word" in
    ${commands
      .slice(1)
      .map(({ words }) => quoted(words))
      .join(" | ")}) command+=" $word" ;;
    esac
  done
  case "$command $previous" in
${chosen.map(({ key, values }) => `${offers(key, values)}\n`).join("")}    ${free.map(({ key }) => quoted(key)).join(" | \\\n    ")}) ;;
    *) _${name}_words ;;
  esac
  mapfile -t COMPREPLY < <(compgen -W "$offers" -- "$begun")
}

_${name}_words() {
  case "$command \${begun:0:1}" in
${commands.map((command) => offers([...command.words, "-"], flagsOf(command))).join("\n")}
  *) case $command in
${commands
  .filter(({ subcommands }) => subcommands.length > 0)
  .map((command) =>
    offers(
      command.words,
      command.subcommands.map(({ words }) => words.at(-1) ?? ""),
    ),
  )
  .join("\n")}
    esac ;;
  esac
}

complete -o default -F _${name} ${name}
`;
}

/** Needs no escaping, because our commands, flags and choices contain no quotes. */
function quoted(words: readonly string[]): string {
  return `'${words.join(" ")}'`;
}
