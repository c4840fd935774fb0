import assert from "node:assert/strict";
import path from "node:path";
import { suite, test } from "node:test";
import { run } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const BIN = path.resolve(import.meta.dirname, "../../../ctl/bin.js");

suite("logctl completion", () => {
  const OFFERS: readonly (readonly [line: string, words: string])[] = [
    ["m", "member move-leader make-mirror"],
    ["--endpoints a:1 auth ", "enable disable status"],
    ["ro gr", "grant-permission"],
    ["user add --n", "--new-user-password --no-password"],
    ["lock a --t", "--ttl"],
    ["get --wr", "--write-out"],
    ["get a -w j", "json"],
    ["get --order=D", "--order=DESCEND"],
    ["completion ", "bash zsh fish powershell"],
    ["--cacert ", ""],
    ["lock a -- ls --h", ""],
  ];
  for (const [line, words] of OFFERS) {
    test(`after "${line}" it offers "${words}"`, async () => {
      const { code, stdout } = await logctl(["completion", "--offers", "--", ...line.split(" ")]);
      assert.deepEqual([code, stdout.toString().match(/^\S+/gm)?.join(" ") ?? ""], [0, words]);
    });
  }

  test("bash completes with the script", async () => {
    const script = (await logctl(["completion", "bash"])).stdout.toString();
    const tab = (line: string) =>
      `COMP_LINE='${line}'; COMP_POINT=${line.length}; _logctl logctl; echo "\${COMPREPLY[*]}"`;
    const lines = [
      'logctl() { "$NODE" "$BIN" "$@"; }',
      script,
      tab("logctl --endpoints=http://a:1 auth "),
      tab("logctl get --write-out=j"),
    ];
    const result = await run("bash", ["--norc", "-c", lines.join("\n")], {
      env: { NODE: process.execPath, BIN },
    });
    assert.deepEqual(result, { code: 0, stdout: "enable disable status\njson\n", stderr: "" });
  });

  test("an unknown or missing shell is a usage error", async () => {
    for (const args of [[], ["csh"], ["toString"], ["bash", "zsh"]])
      assert.equal((await logctl(["completion", ...args])).code, 2);
  });
});

test("logctl options lists the global options", async () => {
  const { stdout } = await logctl(["options"]);
  assert.match(stdout.toString(), /^ {2}--endpoints <list> +gRPC endpoints/m);
  assert.doesNotMatch(stdout.toString(), /--no-hex/);
});

test("logctl accepts an abbreviated command only if it is unambiguous", async () => {
  assert.match((await logctl(["help", "compact"])).stdout.toString(), /^Usage: logctl compaction /);
  for (const args of [
    ["comp", "1"],
    ["role", "g", "a"],
  ]) {
    const { code, stderr } = await logctl(args);
    assert.equal(code, 2);
    assert.match(stderr, /^Error: unknown command/);
  }
});
