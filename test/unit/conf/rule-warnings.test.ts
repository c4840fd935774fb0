import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseCollectConfig } from "../../../conf/collect/parse-config.ts";

const warningsOf = (fields: object) =>
  parseCollectConfig(Buffer.from(JSON.stringify([{ path: "/a", topic: "t", ...fields }]))).warnings.map(
    (warning) => warning.replace('entry 1 ("/a"): ', ""),
  );

suite("parseCollectConfig() warns about ineffective line rules:", () => {
  test("a pattern with the slashes and flags of other languages", () => {
    assert.deepEqual(warningsOf({ redact: [{ pattern: "/password=\\S+/gi" }] }), [
      'field "redact" has "/password=\\\\S+/gi", whose slashes are part of the pattern: write "(?i)password=\\\\S+"',
    ]);
    assert.deepEqual(warningsOf({ exclude: ["/debug/g"] }), [
      'field "exclude" has "/debug/g", whose slashes are part of the pattern: write "debug"',
    ]);
    assert.deepEqual(warningsOf({ exclude: ["/health/", "GET /api/v1/status"] }), []);
  });

  test("a replacement that refers to capture groups", () => {
    assert.deepEqual(warningsOf({ redact: [{ pattern: "(user)=x", replacement: "$1=***" }] }), [
      'field "redact" has the replacement "$1=***", which is written as it is: it refers to no groups',
    ]);
    assert.deepEqual(warningsOf({ redact: [{ pattern: "x", replacement: "$" }] }), []);
  });

  test("a key that names a field in another tool's syntax", () => {
    for (const name of ["$.user", '"user"', "<user>", ".user"]) {
      assert.deepEqual(warningsOf({ key: `field:${name}` }), [
        `field "key" looks for a field that is called ${JSON.stringify(name)}, expected a name alone, as in "field:user"`,
      ]);
    }
    for (const name of ["user", "user.id", "@timestamp", "k8s/pod"]) {
      assert.deepEqual(warningsOf({ key: `field:${name}` }), []);
    }
  });
});

test("parseCollectConfig() suggests the object form of a string, and our term for another tool's", () => {
  for (const [fields, hint] of [
    [{ multiline: "java" }, 'write {"preset":"java"}'],
    [{ multiline: "^\\d" }, 'write {"start":"^\\\\d"}'],
    [{ redact: ["password=\\S+"] }, 'write {"pattern":"password=\\\\S+"}'],
    [{ multiline: { preset: "csharp" } }, 'write "dotnet"'],
    [{ container: "containerd" }, 'write "cri"'],
    [{ from: "tail" }, 'write "end"'],
  ] as const) {
    assert.throws(
      () => warningsOf(fields),
      (error: Error) => error.message.endsWith(hint) || assert.fail(error.message),
    );
  }
});
