import assert from "node:assert/strict";
import { suite, test } from "node:test";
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

  test("is rejected for inputs other than files", () => {
    assert.throws(() => check("*.1", { journal: {} }), /"rotated" applies only to files/);
  });
});
