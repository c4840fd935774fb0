import { Command, Help, type Option } from "commander";
import { redactCommandError, redactOptionError } from "../base/text/redact.ts";
import { addGlobalOptions } from "./cli/global-options.ts";
import { escapedMessage, type Io } from "./cli/io.ts";
import type { Session } from "./cli/session.ts";
import { fullName, verbIndex } from "./cli/verbs.ts";
import { versionText } from "./commands/version.ts";

type AddVerb = (program: Command, session: Session) => void;

/** In help order. Each verb is imported on demand, because loading code dominates start-up time. */
const VERBS: Readonly<Record<string, () => Promise<AddVerb>>> = {
  put: async () => (await import("./commands/put.ts")).addPut,
  get: async () => (await import("./commands/get.ts")).addGet,
  del: async () => (await import("./commands/del.ts")).addDel,
  txn: async () => (await import("./commands/txn.ts")).addTxn,
  watch: async () => (await import("./commands/watch.ts")).addWatch,
  compaction: async () => (await import("./commands/compaction.ts")).addCompaction,
  lease: async () => (await import("./commands/lease.ts")).addLease,
  member: async () => (await import("./commands/member.ts")).addMember,
  "move-leader": async () => (await import("./commands/move-leader.ts")).addMoveLeader,
  endpoint: async () => (await import("./commands/endpoint.ts")).addEndpoint,
  alarm: async () => (await import("./commands/alarm.ts")).addAlarm,
  snapshot: async () => (await import("./commands/snapshot.ts")).addSnapshot,
  defrag: async () => (await import("./commands/defrag.ts")).addDefrag,
  downgrade: async () => (await import("./commands/downgrade.ts")).addDowngrade,
  check: async () => (await import("./commands/check.ts")).addCheck,
  lock: async () => (await import("./commands/lock.ts")).addLock,
  elect: async () => (await import("./commands/elect.ts")).addElect,
  auth: async () => (await import("./commands/auth.ts")).addAuth,
  user: async () => (await import("./commands/user.ts")).addUser,
  role: async () => (await import("./commands/role.ts")).addRole,
  "make-mirror": async () => (await import("./commands/make-mirror.ts")).addMakeMirror,
  agents: async () => (await import("./commands/agents.ts")).addAgents,
  explain: async () => (await import("./commands/explain.ts")).addExplain,
  plan: async () => (await import("./commands/plan.ts")).addPlan,
  apply: async () => (await import("./commands/apply.ts")).addApply,
  rollout: async () => (await import("./commands/rollout.ts")).addRollout,
  export: async () => (await import("./commands/export.ts")).addExport,
  fleet: async () => (await import("./commands/fleet.ts")).addFleet,
  console: async () => (await import("./commands/console.ts")).addConsole,
  completion: async () => (await import("./commands/completion.ts")).addCompletion,
  options: async () => (await import("./commands/options.ts")).addOptions,
  version: async () => (await import("./commands/version.ts")).addVersion,
};

/** Creates the program with its global options. {@link addVerbs} adds the subcommands. */
export function createProgram(io: Io): Command {
  const program: Command = new Command("logctl")
    .description("Talks to the store that drives logagent, or to any etcd, as etcdctl does.")
    .exitOverride()
    .configureOutput({
      writeOut: (text) => io.out(text),
      writeErr: (text) => io.err(escapedMessage(text)),
      outputError: (text, write) => {
        const hasLogin = ["user", "password"].some((name) => program.getOptionValueSource(name) === "cli");
        write(redactCommandError(redactOptionError(text), { hasLogin }).replace(/^error: /, "Error: "));
      },
    });
  program.version(versionText().trimEnd(), "--version", "print the version, as `version` does");
  program.configureHelp({ optionDescription });
  addGlobalOptions(program);
  return program;
}

/** Adds the verb that `argv` names. If it names none, adds all of them, for the help and for suggestions. */
export async function addVerbs(program: Command, session: Session, argv: readonly string[]): Promise<void> {
  const names = Object.keys(VERBS);
  const name = fullName(argv[verbIndex(program, argv, names)] ?? "", names);
  // Completion needs every verb.
  const named = name === undefined || name === "completion" ? undefined : VERBS[name];
  const loading = named === undefined ? Object.values(VERBS) : [named];
  for (const addVerb of await Promise.all(loading.map((load) => load()))) addVerb(program, session);
}

/** Like etcdctl's help, omits a default that is false, empty or 0. */
function optionDescription(option: Option): string {
  const isPlain = [false, "", 0].includes(option.defaultValue);
  const shown: Option = isPlain ? Object.assign(Object.create(option), { defaultValue: undefined }) : option;
  return new Help().optionDescription(shown);
}
