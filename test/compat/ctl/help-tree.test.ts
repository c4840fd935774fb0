import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { before, suite, test } from "node:test";
import type { Command } from "commander";
import { arrangeArguments } from "../../../ctl/cli/arguments.ts";
import { findOption } from "../../../ctl/cli/flags.ts";
import { Session } from "../../../ctl/cli/session.ts";
import { splitVerbs } from "../../../ctl/cli/verbs.ts";
import { FORMATS } from "../../../ctl/format/format.ts";
import { addVerbs, createProgram } from "../../../ctl/program.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import { type Flag, helpTree, type Verb } from "./help-tree.ts";
import { EVERY_VERB } from "./parity/every-verb.ts";
import { toFullStep } from "./parity/steps.ts";

suite("logctl supports everything in etcdctl's help", () => {
  let verbs: Verb[];
  before(async () => {
    verbs = await helpTree();
  });

  test("helpTree() finds commands and flags of each kind", () => {
    const flagsOf = (name: string) => verbs.find(({ path }) => path.join(" ") === name)?.flags ?? [];
    assert.ok(verbs.length > 60 && verbs.flatMap(({ flags }) => flags).length > 150);
    for (const [name, flag] of [
      ["", { long: "--write-out", short: "-w", takesValue: true, byDefault: "simple" }],
      ["user add", { long: "--interactive", short: undefined, takesValue: false, byDefault: "true" }],
      ["endpoint hashkv", { long: "--cluster", short: undefined, takesValue: false, byDefault: "" }],
    ] as const) {
      assert.deepEqual(
        flagsOf(name).find(({ long }) => long === flag.long),
        flag,
      );
    }
  });

  test("each command by its name, its aliases, and the shortest prefix that etcdctl accepts", async () => {
    for (const { path, aliases } of verbs.slice(1)) {
      const [above, name = ""] = [path.slice(0, -1), path.at(-1)];
      const others = verbs
        .find((one) => one.path.join() === above.join())
        ?.below.filter((one) => one !== name);
      const beginnings = [...name].map((_, index) => name.slice(0, index + 1));
      const shortest = beginnings.find((begun) => !others?.some((other) => other.startsWith(begun)));
      for (const word of [name, shortest ?? name, ...aliases]) {
        const { code, stdout } = await logctl([...above, word, "--help"]);
        const usage = /^Usage: logctl ?([a-z -]*)/.exec(stdout.toString())?.[1]?.trim();
        assert.deepEqual([word, code, usage], [word, 0, name === "help" ? "" : path.join(" ")]);
      }
    }
  });

  test("the parity tests cover each command in each format", () => {
    const names = verbs.filter(({ below }) => below.length === 0).map(({ path }) => path.join(" "));
    const steps = Object.values(EVERY_VERB).flat().map(toFullStep);
    const missing = FORMATS.flatMap((format) => names.map((name) => `-w ${format} ${name} `)).filter(
      (begun) => !steps.some(({ line }) => `${line} `.startsWith(begun)),
    );
    assert.deepEqual(missing, []);
  });

  test("each flag, with its short form and its default", async () => {
    for (const { path, flags } of verbs) {
      const { command } = splitVerbs(await newProgram(), path);
      for (const flag of flags.filter(({ long }) => long !== "--help"))
        assert.deepEqual({ path, flag: flagOf(command, flag.long) }, { path, flag });
    }
  });

  test("each boolean flag accepts =true and =false", async () => {
    for (const { path, flags } of verbs) {
      for (const { long } of flags.filter((flag) => !flag.takesValue && flag.long !== "--help")) {
        for (const value of [true, false]) {
          const program = await newProgram();
          const { command } = splitVerbs(program, path);
          const { words } = arrangeArguments(program, [...path, `${long}=${value}`]);
          for (let at: Command | null = command; at !== null; at = at.parent) at.parseOptions([...words]);
          const name = findOption(command, long)?.attributeName() ?? "";
          assert.equal(command.optsWithGlobals()[name], value, `${path.join(" ")} ${long}`);
        }
      }
    }
  });
});

/** Builds the program with all commands loaded, for inspection only. */
async function newProgram(): Promise<Command> {
  const { signal } = new AbortController();
  const io = {
    out: () => undefined,
    err: () => undefined,
    input: Readable.from([]),
    isTerminal: false,
    env: {},
    signal,
  };
  const program = createProgram(io);
  await addVerbs(program, new Session(program, io), []);
  return program;
}

function flagOf(command: Command, long: string): Flag | undefined {
  const option = findOption(command, long);
  if (option === undefined) return undefined;
  return {
    long,
    short: option.short,
    takesValue: option.required,
    byDefault: String(option.defaultValue || ""),
  };
}
