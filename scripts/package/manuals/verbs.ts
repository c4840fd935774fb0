import type { Command } from "commander";
import { z } from "zod";
import { BOOLEAN_FLAGS } from "../../../conf/store/etcd-flags.ts";
import { COMMAND_FLAGS, storeFlagsSchema } from "../../../conf/store/flags.ts";
import { gatewayFlagsSchema, grpcProxyFlagsSchema } from "../../../conf/store/proxy-flags.ts";
import type { Io } from "../../../ctl/cli/io.ts";
import { Session } from "../../../ctl/cli/session.ts";
import { addVerbs, createProgram as createLogctl } from "../../../ctl/program.ts";
import { createProgram as createLogagent } from "../../../logagent/main.ts";
import type { CommandName } from "../programs.ts";

/** A command or subcommand, taken from its definition. Man pages and completion are generated from this. */
export interface Verb {
  /** For example ["logctl", "lease", "grant"]. */
  readonly words: readonly string[];
  /** The part of the synopsis after `words`. */
  readonly usage: string;
  readonly description: string;
  readonly operands: readonly Term[];
  readonly flags: readonly Flag[];
  readonly verbs: readonly Verb[];
}

export interface Term {
  /** As help shows it: "-w, --write-out <format>". */
  readonly term: string;
  readonly description: string;
}

interface Flag extends Term {
  readonly long: string;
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

export async function describeCommand(name: CommandName): Promise<Verb> {
  if (name === "logstore") return describeStore();
  if (name === "logagent") return fromCommander(await createLogagent(""), []);
  const program = createLogctl(NO_IO);
  using session = new Session(program, NO_IO);
  await addVerbs(program, session, []);
  return fromCommander(program, []);
}

/** A verb and all its descendants. */
export function allVerbs(verb: Verb): Verb[] {
  return [verb, ...verb.verbs.flatMap(allVerbs)];
}

function fromCommander(command: Command, before: readonly string[]): Verb {
  const help = command.createHelp();
  const words = [...before, command.name()];
  const options = help.visibleOptions(command).filter(({ long }) => long !== "--help" || before.length === 0);
  return {
    words,
    usage: command.usage(),
    description: command.description(),
    operands: help
      .visibleArguments(command)
      .map((operand) => ({ term: operand.name(), description: help.argumentDescription(operand) }))
      .filter(({ description }) => description !== ""),
    flags: options.map((option) => ({
      term: option.flags,
      long: option.long ?? option.flags,
      description: help.optionDescription(option),
      ...(option.required && { values: option.argChoices ?? [] }),
    })),
    verbs: help
      .visibleCommands(command)
      .filter((verb) => command.commands.includes(verb))
      .map((verb) => fromCommander(verb, words)),
  };
}

function describeStore(): Verb {
  const verb = (words: string, description: string, parts: Partial<Verb>): Verb => ({
    ...{ words: words.split(" "), usage: "[flags]", description, operands: [], flags: [], verbs: [] },
    ...parts,
  });
  const proxy = (kind: string, description: string, { shape }: z.ZodObject) =>
    verb(`logstore ${kind}`, "", {
      verbs: [verb(`logstore ${kind} start`, description, { flags: fromSchemas(shape) })],
    });
  const ownFlags = Object.entries(COMMAND_FLAGS).map(([name, { doc }]) =>
    flagOf(name, doc, BOOLEAN_FLAGS.has(name)),
  );
  return verb("logstore", "keeps the config of logagent, and speaks the API of etcd", {
    flags: [...fromSchemas(storeFlagsSchema.shape), ...ownFlags],
    verbs: [
      proxy(
        "gateway",
        "Passes TCP connections on to the members. It reads no variables.",
        gatewayFlagsSchema,
      ),
      proxy("grpc-proxy", "Passes calls on to the members. It reads no variables.", grpcProxyFlagsSchema),
    ],
  });
}

function fromSchemas(shape: Readonly<Record<string, z.ZodType>>): Flag[] {
  return Object.entries(shape).map(([name, schema]) => {
    const written = schema instanceof z.ZodPrefault ? schema.def.defaultValue : schema.parse(undefined);
    const shown = written === false || String(written) === "" ? "" : ` (default: ${String(written)})`;
    return flagOf(name, `${schema.description}${shown}`, typeof written === "boolean");
  });
}

function flagOf(name: string, description: string, isBoolean: boolean): Flag {
  const long = `--${name}`;
  return isBoolean
    ? { term: long, long, description }
    : { term: `${long} <value>`, long, description, values: [] };
}
