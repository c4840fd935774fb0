import assert from "node:assert/strict";
import { test } from "node:test";
import { nextStep, type Registration } from "../../../../store/discovery/roster.ts";

function member(name: string, order: number, id = name): Registration {
  return { id, text: `${name}=http://${id}:2380`, order };
}

const [a, b, c] = [member("a", 7), member("b", 8), member("c", 9)] as const;

function reason(
  sizeText: string | undefined,
  registrations: readonly Registration[],
  own: Registration,
): string {
  const step = nextStep({ sizeText, registrations }, own);
  return step.kind === "refuse" ? step.reason : assert.fail(`it says ${step.kind}`);
}

test("nextStep() registers, waits, then bootstraps with the first members in registration order", () => {
  assert.deepEqual(nextStep({ sizeText: "2", registrations: [a] }, b), { kind: "register" });
  assert.deepEqual(nextStep({ sizeText: "2", registrations: [a] }, a), { kind: "wait", found: 1, size: 2 });
  for (const own of [a, b]) {
    assert.deepEqual(nextStep({ sizeText: "2\n", registrations: [c, b, a] }, own), {
      kind: "begin",
      initialCluster: `${a.text},${b.text}`,
    });
  }
});

test("nextStep() refuses a surplus member, even if it managed to register", () => {
  assert.match(reason("2", [a, b], c), /^discovery: cluster is full/);
  assert.match(reason("2", [c, a, b], c), /^discovery: cluster is full/);
});

test("nextStep() refuses a size that is missing or not a positive integer", () => {
  assert.match(reason(undefined, [], a), /^discovery: size key not found/);
  for (const bad of ["", "0", "-3", "three", "1.5", "0x3"])
    assert.match(reason(bad, [], a), /^discovery: size key is bad/);
});

test("nextStep() refuses a name or an id that another member has", () => {
  const twin = member("a", 8, "other");
  assert.match(
    reason("3", [a], twin),
    /found duplicate name: "a=http:\/\/a:2380" and "a=http:\/\/other:2380"/,
  );
  assert.match(reason("3", [a, twin, c], c), /found duplicate name/);
  assert.match(reason("3", [a], member("b", 0, "a")), /found duplicate id: a is registered as "a=http/);
});

test("nextStep() ignores a key that is not a member registration", () => {
  const registrations = [{ id: "_config", text: "", order: 1 }, a];
  assert.deepEqual(nextStep({ sizeText: "1", registrations }, a), { kind: "begin", initialCluster: a.text });
});
