import type { Command } from "commander";
import type { z } from "zod";
import { BOOLEAN_FLAGS } from "../../conf/store/etcd-flags.ts";
import { COMMAND_FLAGS, FLAG_GROUPS } from "../../conf/store/flags.ts";
import { PROXY_SUMMARIES, writtenDefault } from "../../conf/store/help.ts";
import { gatewayFlagsSchema, grpcProxyFlagsSchema } from "../../conf/store/proxy-flags.ts";
import type { Io } from "../../ctl/cli/io.ts";
import { Session } from "../../ctl/cli/session.ts";
import { addVerbs, createProgram as createLogctl } from "../../ctl/program.ts";
import { createProgram as createLogagent } from "../../logagent/main.ts";
import type { CommandName } from "../package/programs.ts";

/** A command or subcommand, taken from the same definition as `--help`. The reference, man pages and completion use it. */
export interface CommandInfo {
  /** For example ["logctl", "lease", "grant"]. */
  readonly words: readonly string[];
  /** The part of the synopsis after `words`. */
  readonly usage: string;
  readonly description: string;
  /** The heading under which help lists it, or "". */
  readonly group: string;
  readonly operands: readonly Term[];
  readonly flags: readonly Flag[];
  readonly subcommands: readonly CommandInfo[];
}

export interface Term {
  /** As help shows it: "-w, --write-out <format>". */
  readonly term: string;
  readonly description: string;
}

interface Flag extends Term {
  readonly long: string;
  /** The heading under which help lists it, or "". */
  readonly group: string;
  /** The allowed values; empty if any is allowed. Absent if the flag takes no value. */
  readonly values?: readonly string[];
}

const NO_IO: Io = {
  out: () => undefined,
  err: () => undefined,
  input: (async function* () {
    yield* [];
  })(),
  isTerminal: false,
  env: {},
  signal: new AbortController().signal,
};

export async function describeCommand(name: CommandName): Promise<CommandInfo> {
  if (name === "logstore") return describeStore();
  if (name === "logagent") return fromCommander(await createLogagent(""), []);
  const program = createLogctl(NO_IO);
  using session = new Session(program, NO_IO);
  await addVerbs(program, session, []);
  return fromCommander(program, []);
}

/** A command and all its descendants. */
export function allCommands(command: CommandInfo): CommandInfo[] {
  return [command, ...command.subcommands.flatMap(allCommands)];
}

/** The descendants that need their own section: all except those that only group other commands and have no details. */
export function documentedCommands(program: CommandInfo): CommandInfo[] {
  return allCommands(program)
    .slice(1)
    .filter(
      ({ subcommands, flags, description }) =>
        subcommands.length === 0 || flags.length > 0 || description.includes("\n\n"),
    );
}

/** The arguments of a command, without the placeholder for flags if it has none of its own. */
export function usageOf({ usage, flags }: CommandInfo): string {
  return flags.length === 0 ? usage.replace("[options]", "").trim() : usage;
}

/** Help omits the final period. */
export function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1).replace(/\.?$/, ".")}`;
}

function fromCommander(command: Command, before: readonly string[]): CommandInfo {
  const help = command.createHelp();
  const words = [...before, command.name()];
  const options = help.visibleOptions(command).filter(({ long }) => long !== "--help" || before.length === 0);
  return {
    words,
    usage: command.usage(),
    description: command.description(),
    group: command.helpGroup().replace(/:$/, ""),
    operands: help
      .visibleArguments(command)
      .map((operand) => ({ term: operand.name(), description: help.argumentDescription(operand) }))
      .filter(({ description }) => description !== ""),
    flags: options.map((option) => ({
      term: option.flags,
      long: option.long ?? option.flags,
      description: help.optionDescription(option),
      group: "",
      ...(option.required && { values: option.argChoices ?? [] }),
    })),
    subcommands: help
      .visibleCommands(command)
      .filter((one) => command.commands.includes(one))
      .map((one) => fromCommander(one, words)),
  };
}

function describeStore(): CommandInfo {
  const command = (words: string, description: string, parts: Partial<CommandInfo>): CommandInfo => ({
    ...{
      words: words.split(" "),
      usage: "[flags]",
      description,
      group: "",
      operands: [],
      flags: [],
      subcommands: [],
    },
    ...parts,
  });
  const proxy = (kind: keyof typeof PROXY_SUMMARIES, { shape }: z.ZodObject) =>
    command(`logstore ${kind}`, "", {
      subcommands: [
        command(`logstore ${kind} start`, PROXY_SUMMARIES[kind], { flags: fromSchemas(shape, "") }),
      ],
    });
  const ownFlags = Object.entries(COMMAND_FLAGS).map(([name, { doc }]) => ({
    ...storeFlag(name, BOOLEAN_FLAGS.has(name)),
    description: doc,
    group: "General",
  }));
  return command("logstore", "", {
    flags: [
      ...Object.entries(FLAG_GROUPS).flatMap(([group, shape]) => fromSchemas(shape, group)),
      ...ownFlags,
    ],
    subcommands: [proxy("gateway", gatewayFlagsSchema), proxy("grpc-proxy", grpcProxyFlagsSchema)],
  });
}

function fromSchemas(shape: Readonly<Record<string, z.ZodType>>, group: string): Flag[] {
  return Object.entries(shape).map(([name, schema]) => {
    const written = writtenDefault(schema);
    const shown = written === false || String(written) === "" ? "" : ` (default: \`${String(written)}\`)`;
    return {
      ...storeFlag(name, typeof written === "boolean"),
      description: `${schema.description}${shown}`,
      group,
    };
  });
}

function storeFlag(name: string, isBoolean: boolean): Pick<Flag, "term" | "long" | "values"> {
  const long = `--${name}`;
  return isBoolean ? { term: long, long } : { term: `${long} <value>`, long, values: [] };
}
