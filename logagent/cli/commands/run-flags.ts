// The flags of `logagent run` that take the place of a config file.
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { type Command, Option } from "commander";
import { type LoadedAgentConfig, loadOptions } from "../../../conf/agent/load.ts";
import { allowIssues } from "../../control/config/allow-issues.ts";

export interface RunFlags {
  readonly path?: readonly string[];
  readonly topic?: string;
  readonly brokers?: string;
  readonly from?: "beginning" | "end";
  readonly archives?: true;
  readonly dataDir?: string;
}

const REQUIRED = ["path", "topic", "brokers"] as const;
const ALL = [...REQUIRED, "from", "archives", "dataDir"] as const;

export function withRunFlags(command: Command): Command {
  const append = (path: string, paths: readonly string[] = []) => [...paths, path];
  return command
    .option("--path <glob>", "files to ship without a config file, in quotes; can be repeated", append)
    .option("--topic <name>", "Kafka topic for --path")
    .option("--brokers <addresses>", "comma-separated host:port of Kafka brokers for --path")
    .addOption(
      new Option("--from <position>", "where to start in the files that exist at the first run").choices([
        "beginning",
        "end",
      ]),
    )
    .option("--archives", "also ship the compressed files that --path matches")
    .option(
      "--data-dir <dir>",
      "directory for the checkpoints of --path (default: /var/lib/logagent for root, otherwise ~/.local/state/logagent)",
    );
}

/** Why the arguments of `logagent run` cannot be used. */
export function runFlagsError(command: Command): string | undefined {
  const flags = command.opts<RunFlags>();
  if (command.args.length > 0) {
    const hint =
      flags.path === undefined
        ? ""
        : ": put the glob of --path in quotes, so that the shell does not expand it";
    return `too many arguments for 'run'${hint}`;
  }
  if (ALL.every((name) => flags[name] === undefined)) return undefined;
  if (command.getOptionValueSource("config") === "cli")
    return "--config cannot be used with --path, --topic, --brokers, --from, --archives or --data-dir";
  const missing = REQUIRED.filter((name) => flags[name] === undefined).map((name) => `--${name}`);
  return missing.length === 0 ? undefined : `${missing.join(" and ")} must be specified too`;
}

/** `LOGAGENT_*` variables set the other options. Throws CodedError "EBADCONFIG". */
export function configOfFlags(
  { path = [], topic, brokers = "", from, archives, dataDir }: RunFlags,
  env: NodeJS.ProcessEnv,
): LoadedAgentConfig {
  const paths = path.map((one) => resolve(one));
  const options = {
    collect: paths.map((one) => ({ path: one, topic, from, ...(archives && { archives }) })),
    // Rotated files have other names, and may be in a subdirectory.
    allow: [...new Set(paths.map((one) => join(dirname(one), "**")))],
    sink: { brokers: brokers.split(",").map((broker) => broker.trim()) },
    dataDir: dataDir === undefined ? defaultDataDir(env) : resolve(dataDir),
  };
  // Flags take precedence over variables.
  const overridden = { LOGAGENT_SINK_BROKERS: undefined, ...(dataDir && { LOGAGENT_DATA_DIR: undefined }) };
  return loadOptions(options, { ...env, ...overridden }, allowIssues);
}

/** For read-only commands. The data directory has the agent's entries but not its `allow`, so every path is allowed. */
export function configOfDataDir(dataDir: string, env: NodeJS.ProcessEnv): LoadedAgentConfig {
  const options = { allow: ["/**"], dataDir: resolve(dataDir) };
  return loadOptions(options, { ...env, LOGAGENT_DATA_DIR: undefined }, () => []);
}

/** Undefined for root, who gets the default of the agent config. */
function defaultDataDir({ XDG_STATE_HOME }: NodeJS.ProcessEnv): string | undefined {
  if (process.geteuid?.() === 0) return undefined;
  return join(XDG_STATE_HOME || join(homedir(), ".local", "state"), "logagent");
}
