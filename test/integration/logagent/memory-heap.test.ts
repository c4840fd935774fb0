import assert from "node:assert/strict";
import { test } from "node:test";
import { run } from "../../support/process.ts";

const PROGRAM = `
  const { allowCompilers } = await import(${JSON.stringify(import.meta.resolve("../../../logagent/runtime/memory/heap.ts"))});
  const isInterpreted = new Function("work", "return %ActiveTierIsIgnition(work)");
  const work = (number) => Math.imul(number, 3) % 7;
  for (const isAllowed of [false, true]) {
    allowCompilers(isAllowed);
    Array.from({ length: 2e6 }, (_, number) => number).forEach(work);
    console.log(isInterpreted(work));
  }`;

test("allowCompilers() keeps a hot function interpreted until compilers are allowed", async () => {
  const flags = ["--allow-natives-syntax", "--no-concurrent-recompilation", "--input-type=module"];
  const { stdout, stderr } = await run(process.execPath, [...flags, "-e", PROGRAM]);
  assert.equal(stdout + stderr, "true\nfalse\n");
});
