import assert from "node:assert/strict";
import { test } from "node:test";
import { allCommands, describeCommand } from "../../../scripts/generate/commands.ts";
import { bashCompletion } from "../../../scripts/package/manuals/completion.ts";
import { commandPage } from "../../../scripts/package/manuals/man-pages.ts";
import { text } from "../../../scripts/package/manuals/roff.ts";
import type { CommandName } from "../../../scripts/package/programs.ts";
import { run, runBin } from "../../support/process.ts";

const EDITION = { version: "1.2.3", timeSeconds: 1_700_000_000 };

for (const [name, ...words] of [
  ["logagent", "preview"],
  ["logstore"],
  ["logstore", "gateway", "start"],
  ["logctl", "rollout", "undo"],
] as const)
  test(`the man page has each flag that \`${[name, ...words].join(" ")} --help\` shows`, async () => {
    const page = commandPage(name, await describeCommand(name), EDITION);
    const flags =
      (await runBin(name, [...words, "--help"])).stdout.match(/(?<=^ {2}(-\w, )?)--[a-z0-9-]+/gm) ?? [];
    assert.ok(flags.length > 1);
    assert.deepEqual(
      flags.filter((flag) => !page.includes(text(flag))),
      [],
    );
  });

test("describeCommand() knows which flags of the store take a value", async () => {
  const flags = allCommands(await describeCommand("logstore")).flatMap((command) => command.flags);
  const takesValue = (long: string) => flags.find((flag) => flag.long === long)?.values !== undefined;
  assert.deepEqual(["--data-dir", "--config-file", "--client-cert-auth", "--help"].map(takesValue), [
    true,
    true,
    false,
    false,
  ]);
});

test("text() escapes roff's special characters", () => {
  assert.equal(text(".a 'b' --c \\n … `d`"), "\\&.a \\(aqb\\(aq \\-\\-c \\en \\[u2026] \\fBd\\fR");
});

/** `words` are split as bash would. The last one is being completed. */
async function offers(name: CommandName, ...words: string[]): Promise<string> {
  const script = `${bashCompletion(await describeCommand(name))}
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _${name}; echo "\${COMPREPLY[*]}"`;
  const { stdout, stderr } = await run("bash", ["--norc", "-c", script, "bash", name, ...words]);
  assert.equal(stderr, "");
  return stdout.trim();
}

test("bashCompletion() offers commands, their flags and a flag's choices", async () => {
  assert.equal(await offers("logagent", "pre"), "preview");
  assert.equal(await offers("logagent", "preview", "a.log", "--f"), "--from --follow");
  assert.equal(await offers("logagent", "preview", "--from", ""), "beginning end");
  assert.equal(await offers("logagent", "preview", "--from", "="), "beginning end");
  assert.equal(await offers("logagent", "preview", "--from", "=", "e"), "end");
  assert.equal(await offers("logstore", "--data"), "--data-dir");
  assert.equal(await offers("logstore", "gateway", ""), "start");
  assert.equal(await offers("logstore", "gateway", "start", "--re"), "--retry-delay");
});

test("bashCompletion() leaves flag values and paths to bash's file completion", async () => {
  assert.equal(await offers("logstore", "--data-dir", "g"), "");
  assert.equal(await offers("logagent", "preview", ""), "");
});

test("the man page of the agent says how to start it, and what to do if no line arrives", async () => {
  const page = commandPage("logagent", await describeCommand("logagent"), EDITION);
  for (const line of ["systemctl enable --now logagent", "logagent doctor"])
    assert.ok(page.includes(`\n${text(line)}\n`), line);
});
