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
});
