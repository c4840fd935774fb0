import { join, relative, resolve } from "node:path";
import { createInterface, type Interface } from "node:readline";
import { untilAborted } from "../../../base/async/abort.ts";
import { CodedError, errorMessage } from "../../../base/errors.ts";
import { abortOnStop, printUsage } from "../cli.ts";
import { type ClusterFolder, openClusterFolder } from "./cluster-folder.ts";
import { type ClusterOptions, readClusterOptions, USAGE } from "./cluster-options.ts";
import { CommandProblem, runCommand } from "./commands.ts";
import { LocalCluster } from "./local-cluster.ts";
import type { UnexpectedEnd } from "./local-member.ts";
import { LogFollower } from "./log-follower.ts";
import { readableLine } from "./log-line.ts";
import { Screen } from "./screen.ts";

/**
 * `npm run cluster`: runs a local store cluster, shows its logs, and reads fault injection commands from stdin. Ends at
 * `quit`, SIGINT, SIGTERM, SIGHUP or EOF, and leaves no process behind. Exits with 1 if the cluster does not start, and
 * 2 for a usage error.
 */
const root = join(import.meta.dirname, "../../..");
const DEFAULT_FOLDER = ".cluster";

process.exitCode = await main(process.argv.slice(2));

async function main(argv: readonly string[]): Promise<number> {
  const options = readClusterOptions(argv);
  if (options === "help" || "problem" in options) return printUsage(options, USAGE);
  const path = resolve(options.folder ?? join(root, DEFAULT_FOLDER));
  try {
    const folder = await openClusterFolder(path, { size: options.size, keep: options.folder !== undefined });
    await using _lock = folder.lock;
    return await run(options, folder);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    process.stderr.write(`${error.message}\n`);
    return 1;
  }
}

async function run(options: ClusterOptions, { lock, addresses }: ClusterFolder): Promise<number> {
  const cluster = new LocalCluster({ folder: lock.folder, addresses, args: options.storeFlags });
  const screen = new Screen(cluster.members.map(({ name }) => name));
  const follower = follow(cluster, screen);
  const stopping = abortOnStop();
  // Create the iterator now, because readline drops lines that arrive without a listener.
  const input = openInput(screen, stopping);
  const lines = input[Symbol.asyncIterator]();
  try {
    printMembers(cluster, lock.folder, screen);
    if (!(await startUnlessStopped(cluster, stopping.signal, screen))) return stopping.signal.aborted ? 0 : 1;
    screen.plain(`export ETCDCTL_ENDPOINTS=${cluster.endpoints.join(",")}`);
    screen.info('Type "help" to list the commands, or "quit" to stop the cluster.');
    screen.prompt = process.stdout.isTTY && process.stdin.isTTY ? input : undefined;
    await runCommands(lines, cluster, screen, stopping.signal);
    screen.prompt = undefined;
    screen.info("Stopping all members.");
    return 0;
  } finally {
    screen.prompt = undefined;
    input.close();
    await cluster.close();
    follower.end();
  }
}

/** Returns false if the start failed or was aborted. */
async function startUnlessStopped(
  cluster: LocalCluster,
  signal: AbortSignal,
  screen: Screen,
): Promise<boolean> {
  try {
    const leader = await untilAborted(cluster.start(), { signal });
    screen.info(`All ${cluster.members.length} members are ready. The leader is ${leader.name}.`);
    return true;
  } catch (error) {
    if (!signal.aborted) screen.problem(`The cluster did not start: ${errorMessage(error)}`);
    return false;
  }
}

/** Runs commands until `quit`, EOF or an abort. */
async function runCommands(
  lines: AsyncIterator<string>,
  cluster: LocalCluster,
  screen: Screen,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      const next = await untilAborted(lines.next(), { signal });
      if (next.done === true) return;
      const output = await untilAborted(runCommand(next.value, cluster), { signal });
      if (output === "quit") return;
      if (output !== "") screen.plain(output);
    } catch (error) {
      if (signal.aborted) return;
      screen.problem(
        error instanceof CommandProblem ? error.message : `Command failed: ${errorMessage(error)}`,
      );
    }
  }
}

function printMembers(cluster: LocalCluster, folder: string, screen: Screen): void {
  const shown = relative(process.cwd(), folder);
  screen.info(`Starting ${cluster.members.length} members in ${shown.startsWith("..") ? folder : shown}/:`);
  for (const { name, clientUrl, peerUrl } of cluster.members) {
    screen.plain(`  ${name}  clients ${clientUrl}  peers ${peerUrl}`);
  }
}

function follow(cluster: LocalCluster, screen: Screen): LogFollower {
  const follower = new LogFollower(cluster.members, (name, line) => screen.log(name, readableLine(line)));
  for (const member of cluster.members) {
    member.onUnexpectedEnd = ({ exit, lastLines }: UnexpectedEnd) => {
      follower.catchUp();
      const how = exit.signal ?? `exit code ${exit.code}`;
      screen.problem(`${member.name} exited unexpectedly (${how}). Last log lines:`);
      for (const line of lastLines) screen.log(member.name, readableLine(line));
      screen.info(`To start it again: restart ${member.name}`);
    };
  }
  return follower;
}

function openInput(screen: Screen, stopping: AbortController): Interface {
  const isTerminal = process.stdin.isTTY && process.stdout.isTTY;
  const input = createInterface({
    input: process.stdin,
    ...(isTerminal && { output: process.stdout, terminal: true, prompt: "cluster> " }),
  });
  // On a terminal, readline intercepts Ctrl-C.
  input.on("SIGINT", () => stopping.abort());
  input.on("close", () => {
    screen.prompt = undefined;
  });
  return input;
}
