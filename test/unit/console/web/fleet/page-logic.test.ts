import assert from "node:assert/strict";
import { test } from "node:test";
import { countHealths, type HostRow } from "../../../../../console/protocol/fleet.ts";
import { bytesText, durationText, rateText, sentence } from "../../../../../console/web/components/format.ts";
import { selectHosts, withMessage } from "../../../../../console/web/fleet/fleet-state.ts";
import { offsetsOf, renderedRows } from "../../../../../console/web/fleet/row-window.ts";
import { FrameReader } from "../../../../../console/web/shell/frames.ts";

const row = (id: string, more: Partial<HostRow> = {}): HostRow => ({
  ...{ key: id, id, health: "healthy", groups: [] },
  ...more,
});
const message = (rows: HostRow[], removed: string[] = []) => ({
  ...{ nowMs: 0, counts: countHealths(rows), samples: [], hasMore: false },
  ...{ rows, removed },
});
const ALL = { state: "", group: "", q: "", sort: "" };

test("withMessage() sorts the worst first, then by address in numeric order", () => {
  const first = withMessage(undefined, message(["h10", "h9", "h2", "h1"].map((id) => row(id))), 0);
  const { hosts } = withMessage(first, message([row("h9", { health: "down" })], ["h1"]), 0);
  assert.deepEqual(
    hosts.map((host) => host.row.id),
    ["h9", "h2", "h10"],
  );
});

test("selectHosts() counts the hosts that pass the other filters, and treats a search as literal words", () => {
  const rows = [
    row("h1", { health: "down", groups: ["web"], why: "Cannot read (a.log" }),
    row("h10", { health: "down" }),
    row("h2", { groups: ["web"], linesPerSecond: 0 }),
  ];
  const { hosts } = withMessage(undefined, message(rows), 0);
  const ids = (filters: object) => selectHosts(hosts, { ...ALL, ...filters }).rows.map(({ id }) => id);
  const { counts } = selectHosts(hosts, { ...ALL, state: "down", group: "web" });
  assert.deepEqual([counts.down, counts.healthy], [1, 1]);
  assert.deepEqual(ids({ q: " (A.log  WEB " }), ["h1"]);
  assert.deepEqual(ids({ q: "h1", state: "down" }), ["h1"]);
  assert.deepEqual(ids({ sort: "rate" }), ["h2", "h1", "h10"]);
  assert.equal(ids({ state: "constructor", sort: "constructor", group: "all" }).length, 3);
});

test("selectHosts() sorts the earliest watermark first, and hosts without one last", () => {
  const rows = [row("h1"), row("h2", { watermarkMs: 2_000 }), row("h3", { watermarkMs: 1_000 })];
  const { hosts } = withMessage(undefined, message(rows), 0);
  assert.deepEqual(
    selectHosts(hosts, { ...ALL, sort: "watermark" }).rows.map(({ id }) => id),
    ["h3", "h2", "h1"],
  );
});

test("renderedRows() returns the rows in the viewport, plus the focused row", () => {
  const offsets = offsetsOf([3, 3, 2, 2, 2, 2], (height) => height);
  assert.deepEqual(renderedRows(offsets, { from: 6, to: 9, kept: 0 }), [0, 2, 3]);
  assert.deepEqual(renderedRows(offsets, { from: -9, to: 2, kept: 5 }), [0, 5]);
  assert.deepEqual(renderedRows(offsets, { from: 90, to: 99, kept: 5 }), [5]);
});

test("FrameReader.take() returns the same frames wherever the chunks are split", () => {
  const text = 'data: {"kind":"beat"}\n\ndata: {"kind":"hello","page":"a\\nb"}\n\n';
  for (let at = 0; at <= text.length; at += 1) {
    const reader = new FrameReader();
    const frames = [...reader.take(text.slice(0, at)), ...reader.take(text.slice(at))];
    assert.deepEqual(frames, [{ kind: "beat" }, { kind: "hello", page: "a\nb" }]);
  }
});

test("sizes, durations, rates and advice are formatted for display", () => {
  assert.deepEqual([0, 999, 1_200, 999_999].map(bytesText), ["0 B", "999 B", "1.2 kB", "1.0 MB"]);
  assert.deepEqual([-5, 90_000, 7_200_000].map(durationText), ["0 s", "90 s", "2 h"]);
  assert.deepEqual([0, 0.01, 1234.5, 2_345_678].map(rateText), ["0", "<0.1", "1,235", "2.35M"]);
  assert.deepEqual(["start it", "logctl put checks it"].map(sentence), [
    "Start it.",
    "logctl put checks it.",
  ]);
});
