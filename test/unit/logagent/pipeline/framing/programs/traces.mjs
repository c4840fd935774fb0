// Logs what goes wrong in the ways that Node has. Behind each record stands a line with the record separator.
import assert from "node:assert";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import vm from "node:vm";

const end = () => console.log("\x1e");
const lines = "no key\nof two lines\n\nor four";
const extra = { code: "E1", info: { a: 1, b: [1, { c: {} }], long: "l".repeat(100) }, text: "a\nb" };
const troubles = [
  () => {
    throw new Error("no key");
  },
  () => {
    throw new TypeError(lines);
  },
  () => {
    throw new Error("behind it", { cause: new Error(lines, { cause: new RangeError("deep") }) });
  },
  () => {
    throw new AggregateError([new Error("one"), new Error(lines)], "many");
  },
  () => Promise.any([Promise.reject(new Error(lines))]),
  () => {
    throw Object.assign(new Error("with properties"), extra);
  },
  () => readFileSync("/none"),
  () => JSON.parse("{a"),
  () => new vm.Script("a = ;", { filename: "shop.cfg" }),
  () => assert.deepStrictEqual({ a: 1, b: [1] }, { a: 2, b: [1, 2] }),
];

for (const trouble of troubles) {
  try {
    await trouble();
  } catch (error) {
    console.log("2030-01-02 03:04:05 ERROR request failed", error);
    end();
    console.log("request failed:", error);
    end();
  }
}
console.log("\x1d");
for (const trouble of troubles) {
  try {
    await trouble();
  } catch (error) {
    console.log(error);
    end();
    console.log({ error, n: 1 });
    end();
  }
}
console.log(new Error("x").stack);
end();
for (const program of [
  "throw new Error('a\\nb', { cause: new TypeError('c') })",
  "Promise.reject({ a: 1 })",
  "Promise.reject(Object.assign(new Error('rejected'), { code: 1 }))",
  "\n\tnull.x",
  "function (",
  "process.emitWarning('old')",
]) {
  const { stderr } = spawnSync(process.execPath, ["-e", program], { encoding: "utf8" });
  process.stdout.write(stderr);
  end();
}
