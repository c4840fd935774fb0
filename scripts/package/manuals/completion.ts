import { SCRIPTS } from "../../../ctl/cli/completion.ts";
import { allVerbs, type Verb } from "./verbs.ts";

/** Bash completion for a command. logctl's script calls the program; the others are static. */
export function bashCompletion(command: Verb): string {
  const [name = ""] = command.words;
  if (name === "logctl" && SCRIPTS.bash !== undefined) return SCRIPTS.bash;
  const verbs = allVerbs(command);
  const values = verbs.flatMap(({ words, flags }) =>
    flags.flatMap(({ long, values }) => (values === undefined ? [] : [{ key: [...words, long], values }])),
  );
  const chosen = values.filter(({ values }) => values.length > 0);
  const free = values.filter(({ values }) => values.length === 0);
  const offers = (key: readonly string[], words: readonly string[]) =>
    `    ${quoted(key)}) offers=${quoted(words)} ;;`;
  const flagsOf = ({ flags }: Verb) => [...new Set([...flags.map(({ long }) => long), "--help"])];
  return `# Completion of ${name} for bash. Where it has no offer, bash offers files.
_${name}() {
  local verb=${name} word offers=
  local begun=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD - 1]}
  # bash splits --flag=value into three words.
  if [[ $begun == = ]]; then begun=; elif [[ $previous == = ]]; then previous=\${COMP_WORDS[COMP_CWORD - 2]}; fi
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$verb $word" in
    ${verbs
      .slice(1)
      .map(({ words }) => quoted(words))
      .join(" | ")}) verb+=" $word" ;;
    esac
  done
  case "$verb $previous" in
${chosen.map(({ key, values }) => `${offers(key, values)}\n`).join("")}    ${free.map(({ key }) => quoted(key)).join(" | \\\n    ")}) ;;
    *) _${name}_words ;;
  esac
  mapfile -t COMPREPLY < <(compgen -W "$offers" -- "$begun")
}

_${name}_words() {
  case "$verb \${begun:0:1}" in
${verbs.map((verb) => offers([...verb.words, "-"], flagsOf(verb))).join("\n")}
  *) case $verb in
${verbs
  .filter(({ verbs }) => verbs.length > 0)
  .map((verb) =>
    offers(
      verb.words,
      verb.verbs.map(({ words }) => words.at(-1) ?? ""),
    ),
  )
  .join("\n")}
    esac ;;
  esac
}

complete -o default -F _${name} ${name}
`;
}

/** Needs no escaping, because our verbs, flags and choices contain no quotes. */
function quoted(words: readonly string[]): string {
  return `'${words.join(" ")}'`;
}
