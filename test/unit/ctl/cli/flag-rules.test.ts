import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import type { Command, Option } from "commander";
import { flagRulesOf, inheritedOptions } from "../../../../base/flag-rules.ts";
import { findOption } from "../../../../ctl/cli/flags.ts";
import { Session } from "../../../../ctl/cli/session.ts";
import { addVerbs, createProgram } from "../../../../ctl/program.ts";
import { createProgram as createAgentProgram } from "../../../../logagent/main.ts";
import { logctl } from "../run-logctl.ts";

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

const treeOf = (command: Command): Command[] => [command, ...command.commands.flatMap(treeOf)];
const pathOf = (command: Command): string[] =>
  command.parent ? [...pathOf(command.parent), command.name()] : [];
/** A command that passes the check of its flags then fails on this format, before it connects. */
const withoutStore = (args: readonly string[]) => logctl(args, { env: { ETCDCTL_WRITE_OUT: "none" } });

const VALUES: Readonly<Record<string, string>> = { "--path": "/a.log", "--rate": "1MB", "--deadline": "1h" };
const wordsOf = ({ long = "", required }: Option) => (required ? [long, VALUES[long] ?? "a"] : [long]);

test("every subcommand rejects the flags of its parent that it does not use, and its help omits them", async () => {
  const accepted: Record<string, string[]> = {};
  for (const command of treeOf(program)) {
    const { parent } = command;
    if (!parent?.parent) continue;
    const path = pathOf(command);
    const operands = command.registeredArguments.filter(({ required }) => required).map(() => "1");
    const help = String((await logctl([...path, "--help"])).stdout);
    for (const option of parent.options.filter(({ negate }) => !negate)) {
      const isUsed = inheritedOptions(command).includes(option);
      assert.equal(RegExp(`^  ${option.long}\\b`, "m").test(help), isUsed, `${path} ${option.long}`);
      if (isUsed) accepted[path.join(" ")] = [...(accepted[path.join(" ")] ?? []), option.long ?? ""];
      // The flag may precede the subcommand too.
      for (const at of [path.length - 1, path.length]) {
        const { code, stderr } = await withoutStore([
          ...path.toSpliced(at, 0, ...wordsOf(option)),
          ...operands,
        ]);
        assert.equal(code, 2);
        assert.match(
          stderr,
          isUsed ? /unsupported output format/ : RegExp(`^Error: ${option.long} is a flag of`),
        );
      }
    }
  }
  assert.deepEqual(accepted, {
    "replay status": ["--prefix", "--wait"],
    "replay cancel": ["--prefix"],
    "replay history": ["--prefix"],
    "endpoint status": ["--cluster"],
    "endpoint health": ["--cluster"],
    "endpoint hashkv": ["--cluster"],
  });
});

test("every rule of logctl and logagent names flags that its command has", async () => {
  const commands = [program, await createAgentProgram("")].flatMap(treeOf);
  const named = commands.flatMap((command) =>
    flagRulesOf(command)
      .flatMap((rule) => [
        ...rule.flags,
        ...("requires" in rule ? [rule.requires] : "without" in rule ? [rule.without] : []),
      ])
      .map((flag) => ({ command, flag })),
  );
  assert.ok(named.length > 30);
  for (const { command, flag } of named) assert.ok(findOption(command, flag), `${pathOf(command)} ${flag}`);
});

for (const [line, message] of [
  ["replay --host a --since 1h --dry-run --wait", /^Error: --wait cannot be used with --dry-run/],
  ["verify --host a --drained --sink other", /^Error: --sink cannot be used with --drained/],
  ["verify --host a --drained --rate 1MB", /^Error: --rate requires --repair/],
  ["verify --host a --since 1h --allow-duplicates", /^Error: --allow-duplicates requires --repair/],
  ["rollout undo --force", /^Error: --force requires a group or --host/],
  ["rollout resume --timeout 1m", /^Error: --timeout requires --wait/],
  ["plan -f - --ask 0 --ask-timeout 1s", /^Error: --ask-timeout cannot be used with --ask 0/],
  ["agents --count --sort agent", /^Error: .*--sort.* cannot be used with .*--count/],
  ["rollout undo --host a --host b", /^Warning: --host is given more than once/],
  ["replay status 1 --prefix a --prefix b", /^Warning: --prefix is given more than once/],
  ["rollout status --hex", /^Warning: --hex has no effect/],
  ["get a --password secret", /^Warning: --password requires --user\n/],
  ["user add a --no-password --new-user-password secret", /^Warning: --new-user-password has no effect/],
  // These have an effect.
  ["rollout undo web --force", /^Error: unsupported output format/],
  ["replay --host a --host b --since 1h --dry-run --wait=false", /^Error: unsupported output format/],
  ["get a --hex --endpoints a:1 --endpoints b:1", /^Error: unsupported output format/],
] as const)
  test(`logctl ${line}`, async () => {
    const { code, stderr } = await withoutStore(line.split(" "));
    assert.equal(code, 2);
    assert.match(stderr, message);
  });
