import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentStatus } from "../../../../../conf/diagnostics/agent-status.ts";
import { fleetReport } from "../../../../../ctl/fleet/agents/report.ts";
import { readLag } from "../../../../../ctl/fleet/agents/selection.ts";
import { changesView, screenView, type View } from "../../../../../ctl/fleet/agents/watch-views.ts";
import { keyValue, NOW_MS, statusOf } from "../status-fixture.ts";

function show(view: View, statuses: readonly Partial<AgentStatus>[], storeError?: string): void {
  const kvs = statuses.map((status, index) => keyValue(`/p/h${index}/status`, statusOf(status), 9));
  const agents = fleetReport("/p", kvs, NOW_MS);
  view({ agents, nowMs: NOW_MS, storeError }, agents);
}

test("changesView() is silent while only stats change, and reports a store outage once", () => {
  const [out, err]: [string[], string[]] = [[], []];
  const view = changesView(
    { out: (text) => out.push(String(text)), err: (text) => err.push(text) },
    { isJson: true },
  );
  show(view, [{}]);
  show(view, [{ totals: { ...statusOf().totals, bytesBehind: 5 } }], "refused");
  show(view, [{ flags: ["checkpoints-lost"] }], "refused");
  show(view, []);
  assert.deepEqual(
    out.map((line) => JSON.parse(line)).map(({ event, agent }) => `${event} ${agent}`),
    ["added h0", "changed h0", "gone h0"],
  );
  assert.deepEqual(err, [
    "Warning: The store is unavailable, so this may be out of date: refused\n",
    "The store is available again\n",
  ]);
});

test("screenView() fits the terminal, redraws only on a change, and strips escape sequences", () => {
  const out: string[] = [];
  const screenSize = () => ({ columns: 60, rows: 8 });
  const view = screenView({ out: (text) => out.push(String(text)), isTerminal: true, screenSize }, undefined);
  const statuses = Array.from({ length: 9 }, () => ({ flags: [`\x1b[5A${"x".repeat(99)}`] }));
  show(view, statuses, "refused");
  show(view, statuses, "refused");
  const lines = out.join("").split("\x1b[2K").slice(1);
  assert.deepEqual([out.length, lines.length], [1, 7]);
  assert.match(lines[3] ?? "", /^h0 [^\p{Cc}]{56}…\n$/u);
  assert.match(lines[6] ?? "", /^and 6 more\n/);
});

test("readLag() distinguishes sizes from durations", () => {
  const read = (text: string) => Object.values(readLag(text) ?? {}).join(" ");
  assert.deepEqual(["5m", "5M", "5mb", "1.5 kB", "1KiB", "0", "-1", "soon"].map(read), [
    "ms 300000",
    "bytes 5000000",
    "bytes 5000000",
    "bytes 1500",
    "bytes 1024",
    "bytes 0",
    "",
    "",
  ]);
});
