import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { logctl } from "../run-logctl.ts";

suite("help", () => {
  const UNKNOWN = [
    ["help", "nosuch"],
    ["nosuch", "--help"],
    ["--hex", "nosuch", "-h"],
    ["--help", "nosuch"],
    ["help", "lease", "nosuch"],
    ["lease", "help", "nosuch"],
    ["lease", "nosuch", "--help"],
    ["member", "nosuch", "--help"],
  ];
  for (const args of UNKNOWN) {
    test(`for an unknown verb is a usage error: ${args.join(" ")}`, async () => {
      const { code, stdout, stderr } = await logctl(args);
      assert.deepEqual([code, stdout.toString(), stderr], [2, "", "Error: unknown command 'nosuch'\n"]);
    });
  }

  test("for a mistyped verb suggests the nearest", async () => {
    const { code, stderr } = await logctl(["help", "gte"]);
    assert.deepEqual([code, stderr], [2, "Error: unknown command 'gte'\n(Did you mean get?)\n"]);
  });

  const KNOWN = [
    [["help"], "logctl [options] [command]"],
    [["help", "put"], "logctl put [options]"],
    [["put", "--help"], "logctl put [options]"],
    [["help", "lease", "grant"], "logctl lease grant [options]"],
    [["lease", "help", "grant"], "logctl lease grant [options]"],
    [["lease", "--help"], "logctl lease [options]"],
  ] as const;
  for (const [args, usage] of KNOWN) {
    test(`for a known verb prints its usage: ${args.join(" ")}`, async () => {
      const { code, stdout } = await logctl(args);
      assert.equal(code, 0);
      assert.ok(stdout.toString().startsWith(`Usage: ${usage}`), stdout.toString());
    });
  }

  test("t still stands for txn, as in etcdctl", async () => {
    assert.match(String((await logctl(["t", "--help"])).stdout), /^Usage: logctl txn/);
  });

  test("lists the fleet commands first, then the etcd commands, examples and options", async () => {
    const help = (await logctl(["--help"])).stdout.toString();
    assert.deepEqual(help.match(/^\S.*:$/gm), [
      "Fleet commands:",
      "Key commands:",
      "Cluster commands:",
      "Maintenance commands:",
      "Authentication commands:",
      "Other commands:",
      "Examples:",
      "Global options:",
    ]);
    assert.deepEqual(commandsIn(help.slice(0, help.indexOf("Key commands:"))), [
      "agents",
      "top",
      "explain",
      "plan",
      "apply",
      "rollout",
      "replay",
      "verify",
      "watermark",
      "export",
      "fleet",
      "kubernetes",
      "console",
    ]);
    assert.match(help, /docs\/README\.md/);
  });

  test("shows only examples whose commands and flags exist", async () => {
    const help = (await logctl(["--help"])).stdout.toString();
    const examples = help.match(/(?<=^ {2}logctl )\S+( \S+)*/gm) ?? [];
    assert.equal(examples.length, 3);
    for (const example of examples) {
      const words = example.split(" ");
      const flag = words.find((word) => word.startsWith("-"));
      const { code, stdout } = await logctl([...words, "--help"]);
      assert.equal(code, 0, example);
      if (flag !== undefined) assert.match(stdout.toString(), new RegExp(`^ {2}(-\\w, )?${flag}\\b`, "m"));
    }
  });

  test("fits into 100 columns for every command", async () => {
    const paths: string[][] = [[]];
    for (const path of paths) {
      const help = (await logctl([...path, "--help"])).stdout.toString();
      assert.deepEqual(wideLines(help), [], path.join(" "));
      paths.push(...commandsIn(help).map((name) => [...path, name]));
    }
    assert.ok(paths.length > 70);
    assert.deepEqual(wideLines((await logctl(["options"])).stdout.toString()), []);
  });
});

function commandsIn(help: string): string[] {
  const sections = help.split("\n\n").filter((section) => /^.*commands:\n/i.test(section));
  return (sections.join("\n").match(/(?<=^ {2})[a-z-]+/gm) ?? []).filter((name) => name !== "help");
}

function wideLines(text: string): string[] {
  return text.split("\n").filter((line) => line.length > 100);
}
