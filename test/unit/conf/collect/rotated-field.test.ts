import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { listChecks } from "../../../../conf/collect/list-checks.ts";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";
import { checkConfig } from "../../../../ctl/fleet/lists/check-config.ts";

const check = (rotated: unknown, input: object = { path: "/var/log/app.log" }) =>
  checkConfig(Buffer.from(JSON.stringify([{ topic: "t", ...input, rotated }])));

suite("The rotated field", () => {
  test("accepts relative and absolute globs", () => {
    for (const glob of ["app-*.log", "./old/*", "../archive/app-*", "/archive/app/*"])
      assert.deepEqual(check(glob), []);
  });

  test("is rejected by name if it is not a usable glob", () => {
    for (const glob of ["", "old/", "app-[.log", "app\0", ["$", "{HOST}/*"].join(""), ["*.1"]])
      assert.throws(() => check(glob), /"rotated"/, JSON.stringify(glob));
  });

  test("gets a warning if allow does not cover it", () => {
    const warnings = (rotated: string, path = "/var/log/app/*.log") =>
      parseCollectConfig(Buffer.from(JSON.stringify([{ path, topic: "t", rotated }])), {
        checks: listChecks({ allow: ["/var/log/**"], variables: new Map() }),
      }).warnings;
    for (const glob of ["app-*", "../old/*", "/var/log/old/**"]) assert.deepEqual(warnings(glob), []);
    assert.deepEqual(warnings("*.1", "/var/log/{a/x,b/y}.log"), []);
    for (const glob of ["/archive/*", "../../../archive/*"])
      assert.match(warnings(glob).join(), /"rotated" is not covered .* add "\/archive\/\*" to allow/);
  });

  test("is rejected for inputs other than files", () => {
    assert.throws(() => check("*.1", { journal: {} }), /"rotated" applies only to files/);
  });
});
