import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { root } from "../../../../scripts/build/dependency-cache.js";
import { licencesOf } from "../../../../scripts/package/licences.ts";
import { NATIVES } from "../../../../scripts/package/natives.ts";
import { cratesNamedIn, RUST_ADDONS } from "../../../../scripts/package/rust/addons.ts";
import { temporaryFolder } from "../../../support/process.ts";

const installed = (name: string): string => path.join(root, "node_modules", name);

function binaryOf(native: string): string {
  const origin = NATIVES[native]?.origin(process.arch === "arm64" ? "arm64" : "x64");
  assert.ok(origin, native);
  return path.join(installed(origin.name), origin.file);
}

test("RUST_ADDONS has every native addon that rustc compiled", () => {
  assert.deepEqual(
    new Set(Object.values(RUST_ADDONS).map((addon) => addon.native)),
    new Set(Object.keys(NATIVES).filter((native) => readFileSync(binaryOf(native)).includes("/rustc/"))),
  );
});

for (const [library, { native, dependencies }] of Object.entries(RUST_ADDONS))
  test(`licencesOf() covers the standard library and the crates in the binary of ${library}`, () => {
    const licences = licencesOf([installed(library)]);
    const named = cratesNamedIn(binaryOf(native));
    assert.ok(named.some((crate) => crate.name === "napi" && !crate.isOfStd));
    assert.ok(named.some((crate) => crate.name === "gimli" && crate.isOfStd));
    const versions = named.map(({ name, version }) => `${name} ${version}`);
    for (const subject of ["The Rust standard library", ...versions, ...Object.keys(dependencies)])
      assert.ok(licences.includes(`\n${subject} `), subject);
  });

test("licencesOf() has the text of a crate's licence, and that of the C library in a crate", () => {
  assert.match(licencesOf([installed("snappy")]), /Copyright 2011, The Snappy-Rust Authors/);
  assert.match(licencesOf([installed("@node-rs/crc32")]), /Microsoft Corporation, Daan Leijen/);
});

test("licencesOf() refuses a version of a Rust addon that has no notices", () => {
  const folder = temporaryFolder("snappy");
  writeFileSync(
    path.join(folder, "package.json"),
    JSON.stringify({ name: "snappy", version: "99.0.0", license: "MIT" }),
  );
  assert.throws(() => licencesOf([folder]), /Cannot pack snappy 99\.0\.0: .*rust\/generate\.ts/);
});
