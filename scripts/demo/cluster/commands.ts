import { nearestHint } from "../../../conf/schema/suggestions.ts";
import { drawTable } from "../../../ctl/format/table.ts";
import { StoreClient } from "../../../store/client/client.ts";
import type { StatusResult } from "../../../store/client/types.ts";
import type { LocalCluster } from "./local-cluster.ts";
import type { LocalMember } from "./local-member.ts";

/** An invalid command. */
export class CommandProblem extends Error {}

interface Command {
  /** The argument that follows the verb. */
  readonly takes: "member" | "nothing";
  readonly help: string;
  /** Resolves with the text to print. */
  readonly run: (cluster: LocalCluster, member: LocalMember) => Promise<string>;
}

const MOVE_TIMEOUT_MS = 10_000;
/** Commands wait this long for a leader. An election takes one to two seconds with the default timeouts. */
const ELECTION_WAIT_MS = 5_000;

const COMMANDS: Readonly<Record<string, Command>> = {
  status: {
    takes: "nothing",
    help: "Show the status of each member",
    run: (cluster) => statusTable(cluster),
  },
  leader: { takes: "nothing", help: "Show the current leader", run: describeLeader },
  kill: {
    takes: "member",
    help: "Simulate a crash (SIGKILL)",
    run: async (_, member) => {
      mustRun(member);
      await member.kill();
      return `Killed ${member.name}. To start it again: restart ${member.name}`;
    },
  },
  stop: {
    takes: "member",
    help: "Stop a member gracefully (SIGTERM)",
    run: async (_, member) => {
      mustRun(member);
      const exit = await member.stop();
      return `Stopped ${member.name} (${exit?.signal ?? `exit code ${exit?.code}`}). To start it again: restart ${member.name}`;
    },
  },
  pause: {
    takes: "member",
    help: "Simulate a hang: connections stay open, but the member does not respond (SIGSTOP)",
    run: async (_, member) => {
      mustBe(member, "running");
      member.pause();
      return `Paused ${member.name}. To continue: resume ${member.name}`;
    },
  },
  resume: {
    takes: "member",
    help: "Resume a paused member (SIGCONT)",
    run: async (_, member) => {
      mustBe(member, "paused");
      member.resume();
      return `Resumed ${member.name}`;
    },
  },
  restart: {
    takes: "member",
    help: "Start or restart a member with its existing data",
    run: restart,
  },
  "move-leader": {
    takes: "member",
    help: "Transfer leadership to a member",
    run: moveLeader,
  },
};
const QUIT_VERBS = ["quit", "exit"];
const VERBS = [...Object.keys(COMMANDS), "help", "quit"];

/**
 * Runs a command, and resolves with the text to print, or "quit" for the caller to handle. Throws {@link
 * CommandProblem} for an invalid command. Errors from the members propagate.
 */
export async function runCommand(line: string, cluster: LocalCluster): Promise<string | "quit"> {
  const [verb = "", name, ...rest] = line.trim().split(/\s+/);
  if (verb === "") return "";
  if (verb === "help") return helpText(cluster);
  if (QUIT_VERBS.includes(verb)) return "quit";
  const command = Object.hasOwn(COMMANDS, verb) ? COMMANDS[verb] : undefined;
  if (command === undefined) throw new CommandProblem(`Unknown command "${verb}"${nearestHint(verb, VERBS)}`);
  const surplus = command.takes === "nothing" && name !== undefined ? name : rest[0];
  if (surplus !== undefined) throw new CommandProblem(`Unexpected argument "${surplus}" for ${verb}`);
  return command.run(cluster, await memberOf(cluster, command, verb, name));
}

async function memberOf(
  cluster: LocalCluster,
  { takes }: Command,
  verb: string,
  name: string | undefined,
): Promise<LocalMember> {
  const names = cluster.members.map((member) => member.name);
  const [first] = cluster.members;
  if (takes === "nothing" && first !== undefined) return first;
  if (name === undefined)
    throw new CommandProblem(`${verb} requires a member: ${names.join(", ")}, or leader`);
  const member =
    name === "leader" ? await awaitLeader(cluster) : cluster.members.find((one) => one.name === name);
  if (member !== undefined) return member;
  throw new CommandProblem(
    name === "leader"
      ? "There is no leader"
      : `Unknown member "${name}"; the members are ${names.join(", ")}`,
  );
}

function mustRun({ name, state }: LocalMember): void {
  if (state === "stopped") throw new CommandProblem(`${name} is not running. To start it: restart ${name}`);
}

function mustBe({ name, state }: LocalMember, wanted: "running" | "paused"): void {
  if (state !== wanted) throw new CommandProblem(`${name} is ${state}, not ${wanted}`);
}

async function restart(cluster: LocalCluster, member: LocalMember): Promise<string> {
  await member.stop();
  member.spawn();
  const started = `Restarted ${member.name} (PID ${member.pid})`;
  if (!hasQuorum(cluster))
    return `${started}. No leader can be elected until a majority of the members is running`;
  await member.ready();
  return started;
}

function hasQuorum({ members }: LocalCluster): boolean {
  return members.filter(({ state }) => state === "running").length * 2 > members.length;
}

/** Waits for an election in progress, if a quorum is running. */
async function awaitLeader(cluster: LocalCluster): Promise<LocalMember | undefined> {
  if (!hasQuorum(cluster)) return undefined;
  return cluster.waitForLeader({ timeoutMs: ELECTION_WAIT_MS }).catch(() => undefined);
}

async function describeLeader(cluster: LocalCluster): Promise<string> {
  const leader = await awaitLeader(cluster);
  if (leader !== undefined) return `The leader is ${leader.name} (${leader.clientUrl})`;
  const running = cluster.members.filter(({ state }) => state === "running").length;
  return `No leader: ${running} of ${cluster.members.length} members are running, and an election requires a majority`;
}

async function moveLeader(cluster: LocalCluster, member: LocalMember): Promise<string> {
  const [leader, target] = [await awaitLeader(cluster), await member.status()];
  if (leader === undefined) throw new CommandProblem("Cannot transfer leadership: there is no leader");
  if (target === undefined) throw new CommandProblem(`${member.name} is not responding`);
  if (leader === member) return `${member.name} is already the leader`;
  using client = StoreClient.create({ endpoints: [leader.clientUrl] });
  await client.cluster.moveLeader(target.header.memberId, { signal: AbortSignal.timeout(MOVE_TIMEOUT_MS) });
  return `Transferred leadership from ${leader.name} to ${member.name}`;
}

async function statusTable(cluster: LocalCluster): Promise<string> {
  const rows = await Promise.all(
    cluster.members.map(async (member) => [
      member.name,
      member.state,
      String(member.pid ?? ""),
      member.clientUrl,
      ...statusCells(member, await member.status()),
    ]),
  );
  const header = [
    "member",
    "state",
    "pid",
    "endpoint",
    "id",
    "role",
    "term",
    "index",
    "applied",
    "db size",
    "errors",
  ];
  return drawTable({ header, rows }).trimEnd();
}

function statusCells({ state }: LocalMember, status: StatusResult | undefined): string[] {
  if (status === undefined) return ["", state === "running" ? "not responding" : "", "", "", "", "", ""];
  const { header, leader, isLearner } = status;
  const follower = isLearner ? "learner" : leader === 0n ? "no leader" : "follower";
  return [
    header.memberId.toString(16),
    leader === header.memberId ? "leader" : follower,
    String(status.raftTerm),
    String(status.raftIndex),
    String(status.raftAppliedIndex),
    `${Math.round(status.dbSize / 1024)} KiB`,
    status.errors.join("; "),
  ];
}

function helpText({ members }: LocalCluster): string {
  const names = members.map(({ name }) => name).join("|");
  const lines = Object.entries(COMMANDS).map(([verb, { takes, help }]) => {
    return `  ${`${verb}${takes === "member" ? " MEMBER" : ""}`.padEnd(20)} ${help}`;
  });
  return [
    ...lines,
    `  ${"quit".padEnd(20)} Stop all members and exit (or press Ctrl-C)`,
    `MEMBER: ${names}, or leader`,
  ].join("\n");
}
