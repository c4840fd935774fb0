import assert from "node:assert/strict";
import { test } from "node:test";
import { packageVersion } from "../../../base/version.ts";
import { VERSIONS } from "./fixture.ts";

test("the package's version is later than that of every release", () => {
  const isEarlier = (version: string) => version.localeCompare(packageVersion(), "en", { numeric: true }) < 0;
  assert.deepEqual(
    Object.values(VERSIONS).filter((version) => !isEarlier(version)),
    [],
  );
});
