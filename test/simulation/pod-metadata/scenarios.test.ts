import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { criLines } from "../../support/fakes/api-pod.ts";
import { startNode } from "./node.ts";

const HOUR_MS = 3_600_000;
const ENTRY = { kubernetes: { hints: true } };

const codesOf = (problems: readonly { readonly code: string }[]) => problems.map(({ code }) => code);

for (const bufferBytesMax of [0, 1024 ** 2])
  test(`an unknown pod's lines get a loss record a day after its deletion, with a buffer of ${bufferBytesMax} bytes`, async () => {
    await using node = await startNode(ENTRY, { bufferBytesMax });
    node.write("a", "one");
    await node.run(5 * HOUR_MS, HOUR_MS);
    node.deletePod("a");
    await node.run(120_000, 5_000);
    await node.run(23 * HOUR_MS, HOUR_MS);
    assert.deepEqual(node.losses(), []);
    await node.run(3 * HOUR_MS, HOUR_MS);
    assert.deepEqual([node.problems(), node.fixture.registry.buffer.copies.all.size], [[], 0]);
    await node.restart({ missingMetadata: "ship" });
    await node.run(15_000);
    assert.deepEqual(
      node.losses().map(({ from, to, reason }) => [from, to, reason]),
      [[0, criLines("one").length, "deleted, and its metadata stayed unknown"]],
    );
    assert.deepEqual(node.records(), []);
  });

test("missingMetadata releases a deleted pod's lines from the disk buffer", async () => {
  await using node = await startNode(ENTRY);
  node.write("a", "one");
  await node.run(3_000);
  node.deletePod("a");
  await node.restart();
  await node.run(20 * HOUR_MS, HOUR_MS);
  assert.deepEqual(node.records(), []);
  await node.restart({ missingMetadata: "ship" });
  await node.run(15_000);
  assert.deepEqual([node.records().length, node.losses()], [1, []]);
});

test("a static pod's deleted rotated file waits for its mirror pod for more than a day", async () => {
  await using node = await startNode(ENTRY);
  node.write("a", "one");
  await node.run(3_000);
  rmSync(node.rotate("a"));
  node.write("a", "two");
  await node.run(30 * HOUR_MS, HOUR_MS);
  assert.deepEqual(codesOf(node.problems()), ["pod-not-found", "waiting-for-metadata"]);
  await node.restart();
  node.api.add("a", { uid: "mirror", annotations: { "kubernetes.io/config.mirror": "uid-a" } });
  await node.run(10_000);
  assert.deepEqual(
    node.records().map((record) => JSON.parse(record).line),
    ["one", "two"],
  );
  assert.deepEqual([node.problems(), node.losses()], [[], []]);
});

for (const [state, cause] of [
  ["silent", /timed out/],
  ["forbidding", /RBAC.*pods/],
] as const)
  test(`the status blames an API server that turns ${state}, and never the pod`, async () => {
    await using node = await startNode(ENTRY);
    await node.run(20_000);
    node.api.become(state);
    node.api.add("a", {});
    node.write("a", "one");
    for (let second = 0; second < 30; second++) {
      await node.run(1_000);
      assert.ok(!codesOf(node.problems()).includes("pod-not-found"));
    }
    assert.deepEqual(codesOf(node.problems()), ["kubernetes-unavailable", "waiting-for-metadata"]);
    assert.match(node.problems()[0]?.message ?? "", cause);
    node.api.become("healthy");
    await node.run(40_000);
    assert.deepEqual([node.records().length, node.problems()], [1, []]);
  });

for (const kind of ["once", "restart", "final"] as const)
  test(`a stop of the kind ${kind} reports the lines that lack metadata, also above the limit of open files`, async () => {
    await using node = await startNode(ENTRY, { openFilesMax: 2 });
    for (const pod of "abcd") node.write(pod, "one");
    for (let second = 0; second < 30; second++) {
      node.catchUp(kind);
      await node.run(1_000);
    }
    const { bytes, isPending, errors } = node.catchUp(kind);
    assert.deepEqual(
      [bytes, isPending, codesOf(errors), node.records()],
      [4 * criLines("one").length, kind === "final", ["waiting-for-metadata"], []],
    );
  });

for (const [option, lines, reasons] of [
  ["shipUnknown", ["a"], []],
  ["discardUnknown", [], ["deleted, and its metadata stayed unknown"]],
] as const)
  test(`${option} settles one deleted pod, and affects neither another nor a known one`, async () => {
    await using node = await startNode(ENTRY);
    node.api.add("known", { annotations: { "logagent/exclude": "true" } });
    for (const pod of ["a", "b"]) node.write(pod, pod);
    await node.run(3_000);
    for (const pod of ["a", "b"]) node.deletePod(pod);
    await node.restart({ kubernetes: { hints: true, [option]: ["shop_a_uid-a", "shop_known_uid-known"] } });
    node.write("known", "secret");
    await node.run(30_000);
    assert.deepEqual(
      node.records().map((record) => JSON.parse(record).line),
      lines,
    );
    assert.deepEqual(
      node.losses().map(({ reason }) => reason),
      reasons,
    );
    assert.partialDeepStrictEqual(node.problems().at(-1)?.params, { files: 1, pod: "shop_b_uid-b" });
  });

for (const [kubernetes, annotations, reason] of [
  [{}, { "logagent/exclude": "true" }, /hints is off/],
  [{ hints: true }, { "logagent/exclude": "yes" }, /its value/],
  [{ hints: true }, { "logagent/exclude.ap": "true" }, /no such container/],
  [{ hints: true }, { "logagent/exclude": "true" }, /^$/],
  [{ selector: "app" }, { "logagent/exclude": "true" }, /^$/],
  [{}, { "logagent/exclude": "true", "logagent/exclude.app": "false" }, /^$/],
] as const)
  test(`the status matches ${reason} while a pod has ${JSON.stringify(annotations)}, with ${JSON.stringify(kubernetes)}`, async () => {
    await using node = await startNode({ kubernetes });
    for (const pod of ["a", "b"]) {
      node.api.add(pod, { annotations });
      node.write(pod, "one");
    }
    await node.run(3 * HOUR_MS, HOUR_MS);
    assert.match(node.problems()[0]?.message ?? "", reason);
    node.api.add("a", {});
    node.deletePod("b");
    await node.run(3 * HOUR_MS, HOUR_MS);
    assert.deepEqual(node.problems(), []);
  });
