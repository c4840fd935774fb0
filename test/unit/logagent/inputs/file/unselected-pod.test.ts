import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { withLinkedPaths } from "../../../../../conf/collect/pod-volumes.ts";
import { EXCLUDED, PathOwners } from "../../../../../logagent/inputs/file/discovery/owners.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

test("the file of an unselected pod stays with its entry, so it is no deselected backlog", () => {
  const owners = new PathOwners();
  const entry = { path: "/logs/a.log", kubernetes: { volumes: true } as never };
  const path = withLinkedPaths(entry, owners.links).path.replaceAll("*", "pod");
  owners.setOrder([entry]);
  owners.selectPodsBy(() => false);
  assert.deepEqual(
    [owners.ownerOf(path), owners.shipperOf({ path, entry: entry.path })],
    [EXCLUDED, entry.path],
  );
});

test("a file stops holding the watermark when its pod turns out to be unselected", async ({ mock }) => {
  await using fixture = await SourceFixture.open();
  const path = fixture.path("a.log");
  writeFileSync(path, "A record that waits\n");
  const running = fixture.start({ path, multiline: { start: "^A", timeoutMs: 60_000 } as never });
  const barrier = { wallMs: 1, monotonicMs: 0, isUrgent: true };
  running.source.watermark(barrier);
  await fixture.run(running, 2_000);
  assert.equal(running.source.watermark(barrier).lags.length, 1);
  mock.method(fixture.owners, "newOwnerOf", () => EXCLUDED);
  assert.deepEqual(running.source.watermark(barrier).lags, []);
  await fixture.stop(running);
});
