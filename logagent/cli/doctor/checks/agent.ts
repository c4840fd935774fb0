import { someOf } from "../../../../base/text/format.ts";
import { type Finding, failed, ok, warning } from "../../../diagnostics/checks/finding.ts";
import { edit, restart } from "../../../diagnostics/checks/fixes.ts";
import { command } from "../../../diagnostics/checks/format.ts";
import type { Target } from "../../../diagnostics/checks/target.ts";

/** Facts collected while locating the agent. */
export interface AgentFacts {
  readonly unreadableVariableFiles: readonly { readonly path: string; readonly why: string }[];
  /** Variables that an environment file sets in a syntax that systemd ignores. */
  readonly ignoredVariables: readonly { readonly path: string; readonly names: readonly string[] }[];
  /** The name of the agent's unit, if that is masked. */
  readonly maskedUnit: string | undefined;
  /** The value of `--user`. */
  readonly requestedUser: string | undefined;
  readonly isConfigNewer: boolean;
  /** The config file and the environment load without errors. */
  readonly isConfigUsable: boolean;
  /** The doctor's own arguments, for suggesting a rerun. */
  readonly args: readonly string[];
}

/** Checks whether the agent is running, and reports the account under which the other checks run. */
export function checkAgent(target: Target, facts: AgentFacts): readonly Finding[] {
  if (target.isInvisible) {
    const advice = "Run the doctor as root, or in the agent's container.";
    return [failed("a process that cannot be seen from here holds the data folder", { advice })];
  }
  return [
    ...stateOf(target, facts),
    checkAccount(target, facts),
    ...facts.unreadableVariableFiles.map(({ path, why }) =>
      failed(`cannot read the agent's variables in ${path}: ${why}`, {
        commands: [command("ls", "-l", path)],
      }),
    ),
    ...facts.ignoredVariables.map(({ path, names }) =>
      warning(`systemd ignores ${someOf(names)} in ${path}`, {
        advice: 'Write NAME=value, without "export".',
        commands: [edit(path), ...(facts.isConfigUsable ? restart(target) : [])],
      }),
    ),
    ...checkStaleConfig(target, facts),
  ];
}

function stateOf(target: Target, { maskedUnit }: AgentFacts): readonly Finding[] {
  const { running, unit } = target;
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
  if (maskedUnit !== undefined) {
    const commands = [
      command("systemctl", "unmask", maskedUnit),
      command("systemctl", "enable", "--now", maskedUnit),
    ];
    return [failed(`${maskedUnit} is masked, so nothing can start it`, { commands })];
  }
  if (unit === undefined) {
    const advice = "Start it as its user, when nothing else fails.";
    const commands = [command(...asItsUser(target), "logagent", "run", "--config", target.configFile)];
    return [warning("no running agent is found", { advice, commands })];
  }
  if (unit.state.startsWith("inactive")) {
    const commands = [command("systemctl", "enable", "--now", unit.name)];
    if (unit.isEnabled) return [failed(`${unit.name} is enabled, and is not started`, { commands })];
    return [warning(`${unit.name} is not started`, { commands })];
  }
  return [
    failed(`${unit.name} does not run: it is ${unit.state}`, {
      advice: "Fix what else fails here. Its log says why it ended.",
      commands: [
        command("journalctl", "--no-pager", "-n", 20, "-u", unit.name),
        command("systemctl", "restart", unit.name),
      ],
    }),
  ];
}

/** Running as root would leave files in the data folder that the agent's own user can't access. */
function asItsUser({ origin, user, account: { uid, gid } }: Target): readonly string[] {
  if (origin === "caller" || uid === 0) return [];
  const hasName = user !== String(uid);
  return hasName
    ? ["runuser", "-u", user, "--"]
    : ["setpriv", `--reuid=${uid}`, `--regid=${gid}`, "--clear-groups"];
}

function checkAccount(target: Target, { requestedUser, args }: AgentFacts): Finding {
  const { user, account, groupNames, origin, running, unit } = target;
  const resolveAccount = {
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
  const who = `user ${user} (${[`groups ${groupNames.join(", ")}`, ...more].join("; ")}), from ${resolveAccount}`;
  if (!target.hasPermissions) {
    const commands = [command("sudo", "logagent", "doctor", ...args)];
    return failed(`cannot take the rights of ${who}`, { advice: "Only root can.", commands });
  }
  if (origin === "caller" && account.uid === 0) {
    return warning(`checked as ${who}, who may read every file`, {
      advice: "If the agent will run as another user, name it with --user.",
    });
  }
  const unused = requestedUser !== undefined && origin !== "option" ? "; --user is not used" : "";
  return ok(`checked as ${who}${target.hasMounts ? ", with its mounts" : ""}${unused}`);
}

/** Warns if the config changed since the agent started, because the checks use what the next start would read. */
function checkStaleConfig(target: Target, { isConfigNewer, isConfigUsable }: AgentFacts): readonly Finding[] {
  const { running, variables, configFile } = target;
  if (running === undefined) return [];
  const started = running.variables ?? variables;
  const names = Object.keys({ ...started, ...variables }).filter(
    (name) => name.startsWith("LOGAGENT_") && started[name] !== variables[name],
  );
  const changed = [...(isConfigNewer ? [configFile] : []), ...names];
  if (changed.length === 0) return [];
  const text = `changed since the agent started: ${someOf(changed)}`;
  if (!isConfigUsable)
    return [
      warning(text, {
        advice: "Fix the config before you restart the agent. It would not start with this one.",
      }),
    ];
  return [
    warning(text, {
      advice: "The checks go by the new values. Restart the agent, so that it does too.",
      commands: restart(target),
    }),
  ];
}
