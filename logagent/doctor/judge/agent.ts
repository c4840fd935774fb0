import { type Finding, failed, ok, warning } from "./finding.ts";
import { restart } from "./mends.ts";
import type { Subject } from "./subject.ts";
import { command, someOf } from "./words.ts";

/** What was noticed on the way to the subject. */
export interface AgentFacts {
  readonly unreadableVariableFiles: readonly { readonly path: string; readonly why: string }[];
  /** The value of `--user`. */
  readonly askedUser: string | undefined;

  readonly isConfigNewer: boolean;
  /** The doctor's own command line, for a second run. */
  readonly words: readonly string[];
}

/** Does the agent run, and whose rights do the other checks go by? */
export function judgeAgent(subject: Subject, facts: AgentFacts): readonly Finding[] {
  if (subject.isUnseen) {
    const advice = "Run the doctor as root, or in the agent's container.";
    return [failed("a process that cannot be seen from here holds the data folder", { advice })];
  }
  return [
    ...stateOf(subject),
    rightsOf(subject, facts),
    ...facts.unreadableVariableFiles.map(({ path, why }) =>
      failed(`cannot read the agent's variables in ${path}: ${why}`, {
        commands: [command("ls", "-l", path)],
      }),
    ),
    ...staleness(subject, facts),
  ];
}

function stateOf({ running, unit, configFile }: Subject): readonly Finding[] {
  if (running?.isStopped) {
    const commands = [command("kill", "-CONT", running.pid)];
    return [failed(`process ${running.pid} is stopped by a signal or a debugger`, { commands })];
  }
  if (running !== undefined) {
    const runs = ok(`runs as process ${running.pid}${unit === undefined ? "" : ` of ${unit.name}`}`);
    if (unit === undefined || unit.isEnabled) return [runs];
    const commands = [command("systemctl", "enable", unit.name)];
    return [runs, warning(`${unit.name} does not start at the next boot`, { commands })];
  }
  if (unit === undefined) {
    const advice = "Start it as its user, when nothing else fails.";
    const commands = [command("logagent", "run", "--config", configFile)];
    return [warning("no running agent is found", { advice, commands })];
  }
  if (unit.state.startsWith("inactive")) {
    const commands = [command("systemctl", "enable", "--now", unit.name)];
    return [warning(`${unit.name} is not started`, { commands })];
  }
  return [
    failed(`${unit.name} does not run: it is ${unit.state}`, {
      advice: "Mend what else fails here. Its log says why it ended.",
      commands: [
        command("journalctl", "--no-pager", "-n", 20, "-u", unit.name),
        command("systemctl", "restart", unit.name),
      ],
    }),
  ];
}

function rightsOf(subject: Subject, { askedUser, words }: AgentFacts): Finding {
  const { user, account, groupNames, origin, running, unit } = subject;
  const whose = {
    process: `process ${running?.pid}`,
    unit: unit?.name,
    option: "--user",
    package: "the package",
    caller: "this shell",
  }[origin];
  const capabilities = account.capabilities.map((name) => `CAP_${name.toUpperCase()}`);
  const more =
    account.uid === 0 && account.capabilities.includes("dac_override")
      ? []
      : [capabilities.join(", ") || "no capabilities"];
  const who = `user ${user} (${[`groups ${groupNames.join(", ")}`, ...more].join("; ")}), from ${whose}`;
  if (!subject.hasRights) {
    const commands = [command("sudo", "logagent", "doctor", ...words)];
    return failed(`cannot take the rights of ${who}`, { advice: "Only root can.", commands });
  }
  if (origin === "caller" && account.uid === 0) {
    return warning(`checked as ${who}, who may read every file`, {
      advice: "If the agent will run as another user, name it with --user.",
    });
  }
  const unused = askedUser !== undefined && origin !== "option" ? "; --user is not used" : "";
  return ok(`checked as ${who}${subject.hasMounts ? ", with its mounts" : ""}${unused}`);
}

/** The checks go by what the next start would read. */
function staleness(subject: Subject, { isConfigNewer }: AgentFacts): readonly Finding[] {
  const { running, variables, configFile } = subject;
  if (running === undefined) return [];
  const started = running.variables ?? variables;
  const names = Object.keys({ ...started, ...variables }).filter(
    (name) => name.startsWith("LOGAGENT_") && started[name] !== variables[name],
  );
  const changed = [...(isConfigNewer ? [configFile] : []), ...names];
  if (changed.length === 0) return [];
  return [
    warning(`changed since the agent started: ${someOf(changed)}`, {
      advice: "The checks go by the new values. Restart the agent, so that it does too.",
      commands: restart(subject),
    }),
  ];
}
