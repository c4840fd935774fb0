import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { debDepends, elfRequirements, rpmRequires } from "../../../../scripts/package/elf-requirements.ts";

const root = path.resolve(import.meta.dirname, "../../../..");
const json = (file: string) => JSON.parse(readFileSync(path.join(root, file), "utf8"));
const LMDB = path.join(root, `node_modules/@lmdb/lmdb-linux-${process.arch}/node.napi.glibc.node`);

// docs/reference/platforms.md lists the oldest supported systems. Update it when these versions change.
test("the agent needs glibc 2.28, and the store, for its LMDB, glibc 2.34", () => {
  const node = elfRequirements([process.execPath]);
  assert.deepEqual(debDepends(node), [
    "libc6 (>= 2.28)",
    "libstdc++6 (>= 7)",
    "libgcc-s1 | libgcc1",
    "libatomic1",
  ]);
  assert.ok(rpmRequires(node).includes("libc.so.6(GLIBC_2.28)(64bit)"));
  assert.ok(rpmRequires(node).includes("libatomic.so.1(LIBATOMIC_1.0)(64bit)"));
  const both = elfRequirements([process.execPath, LMDB]);
  assert.deepEqual(debDepends(both), [
    "libc6 (>= 2.34)",
    "libstdc++6 (>= 11)",
    "libgcc-s1 | libgcc1",
    "libatomic1",
  ]);
  assert.ok(rpmRequires(both).includes("libstdc++.so.6(GLIBCXX_3.4.29)(64bit)"));
});

test("debDepends() rejects an unknown libstdc++ version", () => {
  assert.throws(
    () => debDepends(new Map([["libstdc++.so.6", new Set(["GLIBCXX_3.4.99"])]])),
    /GLIBCXX_3\.4\.99/,
  );
});

test("the packages bundle the Node version that the tests run on", () => {
  const { version } = json("package-lock.json").packages["node_modules/node"];
  const pins: { version: string }[] = Object.values(json("scripts/package/node/pins.json"));
  assert.deepEqual(
    pins.map((pin) => pin.version),
    [version, version],
  );
});
