/** The commands that several checks print. */
import type { AgentConfig } from "../../../../conf/agent/config.ts";
import type { Mend } from "./finding.ts";
import type { Subject } from "./subject.ts";
import { command } from "./words.ts";

/** Without quotes: an editor may come with flags. */
const EDITOR = `\${EDITOR:-vi}`;

export function edit(file: string): string {
  return `${EDITOR} ${command(file)}`;
}

/** The agent reads its file only when it starts. */
export function editConfig(subject: Subject, advice: string): Mend {
  return { advice, commands: [edit(subject.configFile), ...restart(subject)] };
}

/** Opens the file that sets this variable, or else the agent's own file. */
export function editOption(
  subject: Subject,
  change: { readonly variable: string; readonly advice: string },
): Mend {
  const { variable, advice } = change;
  if (!Object.hasOwn(subject.variables, variable)) return editConfig(subject, advice);
  const { variablesFrom: from } = subject;
  const commands = from.startsWith("/") ? [edit(from), ...restart(subject)] : [];
  return { advice: `${advice} It is set by ${variable}, from ${from}.`, commands };
}

/** Nothing for an agent that does not run, or that systemd has not started. */
export function restart({ unit, running }: Pick<Subject, "unit" | "running">): readonly string[] {
  return unit === undefined || running === undefined ? [] : [command("systemctl", "restart", unit.name)];
}

/** Adds settings to the agent's unit, in a file that an update leaves alone. */
export function changeUnit(subject: Subject, settings: readonly string[]): readonly string[] {
  const folder = `/etc/systemd/system/${subject.unit?.name ?? "logagent.service"}.d`;
  return [
    command("mkdir", "-p", folder),
    `${command("printf", "%s\\n", "[Service]", ...settings)} >> ${command(`${folder}/local.conf`)}`,
    "systemctl daemon-reload",
    ...restart(subject),
  ];
}

/** A path as the value of a unit's setting (systemd.syntax(7)). */
export function unitPath(path: string): string {
  return /^[\w./-]+$/.test(path) ? path : JSON.stringify(path).replaceAll("%", "%%");
}

/** Installs the package of a program, if the program is missing. */
export function install(
  { programs }: Subject,
  wanted: { readonly program: string; readonly from: string },
): readonly string[] {
  const installer = ["apt-get", "dnf", "zypper"].find((one) => programs.includes(one));
  if (programs.includes(wanted.program) || installer === undefined) return [];
  return [command(installer, "install", "-y", wanted.from)];
}

/** `logctl` at the agent's store. It asks for root's password, where the agent needs a login. */
export function logctl(
  { endpoints, tls, username }: AgentConfig["store"],
  ...words: readonly string[]
): string {
  return command(
    "logctl",
    `--endpoints=${endpoints.join(",")}`,
    ...(tls.ca === undefined ? [] : [`--cacert=${tls.ca}`]),
    ...(tls.cert === undefined || tls.key === undefined ? [] : [`--cert=${tls.cert}`, `--key=${tls.key}`]),
    ...(username === "" ? [] : ["--user=root"]),
    ...words,
  );
}

/** For lines of `logctl` whose input or output is a file. Its own question for the password would go there. */
export function withPassword(
  { username }: AgentConfig["store"],
  lines: readonly string[],
): readonly string[] {
  if (username === "") return lines;
  const ask = "read -rsp 'Password of root in the store: ' ETCDCTL_PASSWORD && export ETCDCTL_PASSWORD";
  return [ask, ...lines, "unset ETCDCTL_PASSWORD"];
}

/** One of Kafka's own tools. Where the brokers want TLS or a login, it takes them from an administrator's file. */
export function kafkaTool(
  { brokers, tls, sasl }: AgentConfig["sink"],
  tool: string,
  ...words: readonly string[]
): string {
  const isOpen = !tls.enabled && sasl.mechanism === "none";
  const login = isOpen ? [] : ["--command-config=admin.properties"];
  return command(`kafka-${tool}.sh`, `--bootstrap-server=${brokers.join(",")}`, ...login, ...words);
}
