import type { Command } from "commander";
import { inheritedOptions } from "../../base/flag-rules.ts";
import { FORMATS } from "../format/format.ts";
import { findOption } from "./flags.ts";
import { splitVerbs } from "./verbs.ts";

export interface Completion {
  readonly word: string;
  readonly description: string;
}

/** Flags with a fixed set of values. */
const VALUES: Readonly<Record<string, readonly string[]>> = {
  "--write-out": FORMATS,
  "--consistency": ["l", "s"],
  "--load": ["small", "medium", "large", "xLarge"],
  "--order": ["ASCEND", "DESCEND"],
  "--sort-by": ["CREATE", "KEY", "MODIFY", "VALUE", "VERSION"],
};

/** Completions for the last word. Never contacts the store. */
export function completionsFor(program: Command, words: readonly string[]): readonly Completion[] {
  const begun = words.at(-1) ?? "";
  const before = words.slice(0, -1);
  if (before.includes("--")) return [];
  const { command } = splitVerbs(program, before);
  return allCompletions(command, { program, previous: before.at(-1) ?? "", begun }).filter(({ word }) =>
    word.startsWith(begun),
  );
}

function allCompletions(
  command: Command,
  {
    program,
    previous,
    begun,
  }: { readonly program: Command; readonly previous: string; readonly begun: string },
): Completion[] {
  const plain = (word: string) => ({ word, description: "" });
  const valuesOf = (flag: string) => VALUES[findOption(command, flag)?.long ?? ""] ?? [];
  if (findOption(command, previous)?.required) return valuesOf(previous).map(plain);
  const flag = /^(-[^=]+)=/.exec(begun)?.[1];
  if (flag !== undefined) return valuesOf(flag).map((value) => plain(`${flag}=${value}`));
  if (begun.startsWith("-")) {
    const shown = [...new Set([...command.options, ...inheritedOptions(command), ...program.options])].filter(
      ({ hidden }) => !hidden,
    );
    return shown.map(({ long = "", description }) => ({ word: long, description }));
  }
  if (command.name() === "completion") return Object.keys(SCRIPTS).map(plain);
  return command.commands.map((one) => ({
    word: one.name(),
    description: one.summary() || one.description(),
  }));
}

/**
 * The completion scripts. They contain no verbs: each Tab runs `logctl completion --offers -- WORD…`, which prints one
 * tab-separated word and description per line. If it prints nothing, the shell completes file names.
 */
export const SCRIPTS: Readonly<Record<string, string>> = {
  bash: `# Completion of logctl for bash. Load it with: source <(logctl completion bash)
_logctl() {
  local words offer rest
  # bash also splits words at "=" and ":", so the line is split here.
  local line=\${COMP_LINE:0:COMP_POINT}
  read -r -a words <<< "$line"
  [[ $line == *[[:space:]] ]] && words+=("")
  COMPREPLY=()
  while IFS=$'\\t' read -r offer rest; do
    COMPREPLY+=("\${offer#*=}")
  done < <("$1" completion --offers -- "\${words[@]:1}" 2>/dev/null)
}
complete -o default -F _logctl logctl
`,
  zsh: `#compdef logctl
# Completion of logctl for zsh. Load it after compinit with: source <(logctl completion zsh)
_logctl() {
  local -a offers
  offers=(\${(f)"$(\${words[1]} completion --offers -- "\${(@)words[2,CURRENT]}" 2>/dev/null)"})
  offers=("\${(@)offers/$'\\t'/:}")
  if [[ -n $offers ]]; then _describe logctl offers; else compset -P '--*='; _files; fi
}
if [[ $funcstack[1] == _logctl ]]; then _logctl "$@"; else compdef _logctl logctl; fi
`,
  fish: `# Completion of logctl for fish. Load it with: logctl completion fish | source
function __logctl_offers
    set -l words (commandline -opc)
    set -l begun (commandline -ct)
    set -g __logctl_found ($words[1] completion --offers -- $words[2..] "$begun" 2>/dev/null)
    test -n "$__logctl_found"
end
complete -c logctl -e
complete -c logctl -n __logctl_offers -f -a '$__logctl_found'
`,
  powershell: `# Completion of logctl for PowerShell 7.3 and later. Load it with: logctl completion powershell | Out-String | Invoke-Expression
Register-ArgumentCompleter -Native -CommandName logctl -ScriptBlock {
  param($begun, $ast, $cursor)
  $before = $ast.CommandElements | Where-Object { $_.Extent.EndOffset -lt $cursor } | ForEach-Object { $_.Extent.Text }
  $program, $words = @($before) + "$begun"
  & $program completion --offers '--' $words 2>$null | ForEach-Object {
    $word, $description = $_ -split '\\t'
    [System.Management.Automation.CompletionResult]::new($word, $word, 'ParameterValue', "$description ")
  }
}
`,
};
