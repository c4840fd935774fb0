import { Command } from "commander";
import { addFlagRules } from "../base/flag-rules.ts";
import { redactCommandError, redactOptionError } from "../base/text/redact.ts";
import { addGlobalOptions } from "./cli/global-options.ts";
import { configureHelp, OTHER_COMMANDS } from "./cli/help.ts";
import { escapedMessage, type Io } from "./cli/io.ts";
import type { Session } from "./cli/session.ts";
import { fullName, verbIndex } from "./cli/verbs.ts";
import { versionText } from "./commands/version.ts";

type AddVerb = (program: Command, session: Session) => void;

/** The commands that etcdctl doesn't have. */
const FLEET_COMMANDS = "Fleet commands:";

/** By help heading, in help order. Each verb is imported on demand, because loading code dominates start-up time. */
const VERB_GROUPS: Readonly<Record<string, Readonly<Record<string, () => Promise<AddVerb>>>>> = {
  [FLEET_COMMANDS]: {
    agents: async () => (await import("./commands/agents.ts")).addAgents,
    top: async () => (await import("./commands/top.ts")).addTop,
    explain: async () => (await import("./commands/explain.ts")).addExplain,
    plan: async () => (await import("./commands/plan.ts")).addPlan,
    apply: async () => (await import("./commands/apply.ts")).addApply,
    rollout: async () => (await import("./commands/rollout.ts")).addRollout,
    replay: async () => (await import("./commands/replay.ts")).addReplay,
    verify: async () => (await import("./commands/verify.ts")).addVerify,
    watermark: async () => (await import("./commands/watermark.ts")).addWatermark,
    export: async () => (await import("./commands/export.ts")).addExport,
    fleet: async () => (await import("./commands/fleet.ts")).addFleet,
    kubernetes: async () => (await import("./commands/kubernetes.ts")).addKubernetes,
    console: async () => (await import("./commands/console.ts")).addConsole,
  },
  "Key commands:": {
    get: async () => (await import("./commands/get.ts")).addGet,
    put: async () => (await import("./commands/put.ts")).addPut,
    del: async () => (await import("./commands/del.ts")).addDel,
    txn: async () => (await import("./commands/txn.ts")).addTxn,
    watch: async () => (await import("./commands/watch.ts")).addWatch,
    lease: async () => (await import("./commands/lease.ts")).addLease,
    lock: async () => (await import("./commands/lock.ts")).addLock,
    elect: async () => (await import("./commands/elect.ts")).addElect,
  },
  "Cluster commands:": {
    member: async () => (await import("./commands/member.ts")).addMember,
    endpoint: async () => (await import("./commands/endpoint.ts")).addEndpoint,
    "move-leader": async () => (await import("./commands/move-leader.ts")).addMoveLeader,
    downgrade: async () => (await import("./commands/downgrade.ts")).addDowngrade,
  },
  "Maintenance commands:": {
    snapshot: async () => (await import("./commands/snapshot.ts")).addSnapshot,
    compaction: async () => (await import("./commands/compaction.ts")).addCompaction,
    defrag: async () => (await import("./commands/defrag.ts")).addDefrag,
    alarm: async () => (await import("./commands/alarm.ts")).addAlarm,
    check: async () => (await import("./commands/check.ts")).addCheck,
    "make-mirror": async () => (await import("./commands/make-mirror.ts")).addMakeMirror,
  },
  "Authentication commands:": {
    auth: async () => (await import("./commands/auth.ts")).addAuth,
    user: async () => (await import("./commands/user.ts")).addUser,
    role: async () => (await import("./commands/role.ts")).addRole,
  },
  [OTHER_COMMANDS]: {
    completion: async () => (await import("./commands/completion.ts")).addCompletion,
    options: async () => (await import("./commands/options.ts")).addOptions,
    version: async () => (await import("./commands/version.ts")).addVersion,
  },
};

const VERBS = Object.entries(VERB_GROUPS).flatMap(([heading, verbs]) =>
  Object.entries(verbs).map(([name, load]) => ({ heading, name, load })),
);

/** Creates the program with its global options. {@link addVerbs} adds the subcommands. */
export function createProgram(io: Io): Command {
  const program: Command = new Command("logctl")
    .description(
      "Manage a fleet of logagent hosts and their store. The commands for keys, the cluster, maintenance and authentication are compatible with etcdctl, and also work with etcd.",
    )
    .exitOverride()
    .configureOutput({
      writeOut: (text) => io.out(text),
      writeErr: (text) => io.err(escapedMessage(text)),
      outputError: (text, write) => {
        const hasLogin = ["user", "password"].some((name) => program.getOptionValueSource(name) === "cli");
        write(redactCommandError(redactOptionError(text), { hasLogin }).replace(/^error: /, "Error: "));
      },
    });
  program.version(versionText().trimEnd(), "--version", "print the version");
  configureHelp(program);
  addGlobalOptions(program);
  const has = (name: string, variable: string) =>
    Boolean(program.getOptionValue(name) || io.env[`ETCDCTL_${variable}`]);
  return addFlagRules(
    program,
    {
      flags: ["--hex"],
      isLenient: true,
      text: "has no effect on fleet commands",
      holds: (running) => !isFleetCommand(running),
    },
    { flags: ["--password"], isLenient: true, text: "requires --user", holds: () => has("user", "USER") },
    {
      flags: ["--user"],
      isLenient: true,
      text: "has no effect with a JWT",
      holds: () => !has("authJwtToken", "AUTH_JWT_TOKEN"),
    },
    {
      flags: ["--discovery-srv-name"],
      isLenient: true,
      text: "requires --discovery-srv",
      holds: () => has("discoverySrv", "DISCOVERY_SRV"),
    },
  );
}

function isFleetCommand(command: Command): boolean {
  return (
    command.helpGroup() === FLEET_COMMANDS || (command.parent !== null && isFleetCommand(command.parent))
  );
}

/** Adds the verb that `argv` names. If it names none, adds all of them, for the help and for suggestions. */
export async function addVerbs(program: Command, session: Session, argv: readonly string[]): Promise<void> {
  const names = VERBS.map((verb) => verb.name);
  const name = fullName(argv[verbIndex(program, argv, names)] ?? "", names);
  // Completion needs every verb.
  const wanted =
    name === undefined || name === "completion" ? VERBS : VERBS.filter((verb) => verb.name === name);
  const loaded = await Promise.all(wanted.map(async ({ heading, load }) => ({ heading, add: await load() })));
  for (const { heading, add } of loaded) add(program.commandsGroup(heading), session);
}
