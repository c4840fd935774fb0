import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { z } from "zod";
import { readMatchResponse } from "../../../conf/fleet/query.ts";
import { readUntrusted, UNTRUSTED_CHARACTERS_MAX } from "../../../conf/fleet/untrusted-json.ts";
import { hostRow } from "../../../console/server/fleet/host-table.ts";
import { hostView } from "../../../console/server/host/host-view.ts";
import { fleetReport } from "../../../ctl/fleet/agents/report.ts";
import { explain } from "../../../ctl/fleet/explain/explanation.ts";
import { byKey } from "../../../ctl/fleet/fleet-keys.ts";
import { readStatus } from "../../../ctl/fleet/hosts.ts";
import { checkConfig } from "../../../ctl/fleet/lists/check-config.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { type HarnessStore, openClient, startLogstore } from "../../support/harness.ts";
import { fakeFleet, listOf } from "../../unit/ctl/fleet/fake-fleet.ts";
import { keyValue, NOW_MS, statusOf } from "../../unit/ctl/fleet/status-fixture.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const signal = AbortSignal.timeout(240_000);
const bytesOf = (value: unknown) => Buffer.from(JSON.stringify(value));
const LOSS = { path: "/var/log/a.log", from: 1, to: 2, reason: "truncated", at: "2026-01-02T03:04:05.000Z" };
const FULL = statusOf({
  address: "10.0.0.2",
  groups: ["web"],
  config: {
    ...{ applied: 7, digest: "d", sources: [{ group: "web", revision: 1 }], warnings: ["a warning"] },
    conflicts: [{ path: "/var/log/a.log", groups: ["web", "eu"] }],
    failed: { revision: 8, reason: "a reason", digest: "e" },
  },
  linesPerSecond: 1,
  worst: [
    { path: "/var/log/a.log", topic: "a", entry: 1, state: "waiting", bytesBehind: 1, problems: ["p"] },
    {
      ...{ path: "/var/log/b.log", topic: "b", state: "running", bytesBehind: 0, problems: ["p"] },
      problemDetails: [{ code: "topic-waiting", severity: "error", params: { topic: "b", count: 1 } }],
    },
  ],
  losses: [LOSS],
  accepts: { allow: ["/var/log/**"], variables: { hostname: "web-1" }, sink: "file" },
  flags: ["address-changed"],
  details: { "address-changed": "a detail" },
});

/** Copies of `value` in which one string or number is replaced. */
function mutations(value: unknown, replacement: string | number): readonly unknown[] {
  if (typeof value === typeof replacement) return [replacement];
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, part]) =>
    mutations(part, replacement).map((other) =>
      Array.isArray(value) ? value.with(Number(key), other) : { ...value, [key]: other },
    ),
  );
}

test("readStatus() names the field that makes a status invalid", () => {
  const read = (more: object) => readStatus(keyValue("/logagent/a/status", { ...FULL, ...more }, 1));
  assert.deepEqual(read({}), FULL);
  for (const [more, reason] of [
    [{ padding: "x".repeat(70_000) }, /bytes/],
    [{ flags: Array(1_001).fill("f") }, /^flags: /],
    [{ linesPerSecond: 1e308 }, /^linesPerSecond: /],
    [{ startedAt: "soon" }, /^startedAt: /],
    [{ asOf: "2026-13-45" }, /^asOf: /],
    [{ losses: [{ ...LOSS, at: "" }] }, /^losses: /],
    [{ groups: ["../web"] }, /^groups: /],
    [{ config: { applied: 1, sources: Array(100).fill({ revision: 1 }) } }, /^config\.sources: /],
    [{ accepts: { allow: ["/var/log/["], variables: {} } }, /^accepts\.allow\[0\]: /],
    [{ accepts: { allow: [], variables: { a: "x".repeat(256) } } }, /^accepts\.variables: /],
  ] as const) {
    const status = read(more);
    assert.match("unreadable" in status ? status.unreadable : "valid", reason);
  }
});

test("the general limits apply to fields without their own, and to query responses", () => {
  const read = (added: unknown) => readUntrusted(z.object({ added: z.unknown() }), bytesOf({ added }));
  assert.deepEqual(read(["x".repeat(9_000)]), {
    value: { added: [`${"x".repeat(UNTRUSTED_CHARACTERS_MAX)}…`] },
  });
  for (const added of [{ a: [-1e300] }, [Array(1_001).fill(0)], JSON.parse("[".repeat(99) + "]".repeat(99))])
    assert.ok("problem" in read(added));
  const response = (notes: readonly string[]) =>
    bytesOf({ matches: [{ files: 0, bytes: 0, names: [], notes }] });
  assert.notEqual(readMatchResponse(response(["a"])), undefined);
  assert.equal(readMatchResponse(response(Array(1_001).fill("a"))), undefined);
});

test("an allow pattern and a variable that force backtracking do not hang the check", () => {
  const accepts = { allow: [`${"/**/a".repeat(25)}/b`], variables: { hostname: "a/".repeat(50) } };
  const list = (name: string) => bytesOf([{ path: `/\${hostname}/${name}`, topic: "t" }]);
  assert.throws(() => checkConfig(list("c"), accepts), /not covered by the allow option/);
  assert.doesNotThrow(() => checkConfig(list("b"), accepts));
});

test("one login cannot flood the list of agents with duplicates", () => {
  const kvs = Array.from({ length: 1_000 }, (_, index) => keyValue(`/logagent/a/status/${index}`, FULL, 1));
  assert.equal(
    fleetReport("/logagent", kvs, NOW_MS).filter(({ state }) => state === "duplicate").length,
    100,
  );
});

const HOSTILE = ["", "constructor", "__proto__", "/[", "x\x1b[2J\x9b\u202e\nFORGED", 0, 2 ** 53 - 1, 1e308];

test("the console can show a host with any value in any status field", () => {
  for (const status of HOSTILE.flatMap((value) => mutations(FULL, value))) {
    const kvs = [
      keyValue("/logagent/a/status", status, 9),
      keyValue("/logagent/a/collect_config", listOf("a"), 7),
    ];
    for (const report of fleetReport("/logagent", kvs, NOW_MS)) {
      const explanation = explain(report, {
        fleet: { prefix: "/logagent", keys: byKey(kvs) },
        running: undefined,
      });
      const shown = JSON.stringify([hostRow(report), hostView(report, explanation, { kind: "asking" })]);
      assert.doesNotMatch(shown, /NaN|Infinity|\[object|native code/);
    }
  }
});

suite("logctl with an untrusted status", () => {
  let store: HarnessStore;
  let client: StoreClient;
  before(async () => {
    store = await startLogstore();
    client = openClient(store.endpoint);
  });
  after(async () => {
    client.close();
    await store[Symbol.asyncDispose]();
  });
  const stdin = JSON.stringify({ groups: { all: { collect: listOf("b") } } });
  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await logctl(args, { endpoint: store.endpoint, stdin });
    return { code, text: stdout + stderr };
  };

  test("plan, apply and put continue despite an invalid pattern, and name the host", async () => {
    const fleet = fakeFleet(client, signal);
    await fleet.putStatus("web10", { groups: [], accepts: { allow: ["/var/log/["], variables: {} } });
    for (const args of [
      ["plan", "-f", "-", "--ask", "0", "--prefix", fleet.prefix],
      ["apply", "-f", "-", "--prefix", fleet.prefix],
      ["put", `${fleet.prefix}/web10/collect_config`, JSON.stringify(listOf("a"))],
    ]) {
      const { code, text } = await run(...args);
      assert.equal(code, 0, text);
      assert.match(text, /web10.*accepts\.allow\[0\]/);
    }
  });

  test("no field can stop a command, control the terminal or forge a line", async () => {
    const fleet = fakeFleet(client, signal);
    const statuses = HOSTILE.flatMap((value) => mutations(FULL, value));
    await Promise.all(statuses.map((status, index) => fleet.put(`h${index}/status`, status)));
    const forging = statuses.flatMap((status, index) =>
      /FORGED/.test(JSON.stringify(status)) ? `h${index}` : [],
    );
    for (const args of [
      ["agents"],
      ["agents", "--check"],
      ["agents", "-w", "table"],
      ["plan", "-f", "-", "--ask", "0"],
      ...forging.flatMap((host) => [
        ["agents", host],
        ["explain", host],
      ]),
    ]) {
      const { text } = await run(...args, "--prefix", fleet.prefix);
      assert.match(text, /\bh\d+\b/, args.join(" "));
      assert.doesNotMatch(text, /[^\P{C}\n]|^FORGED/mu, args.join(" "));
    }
  });

  test("raw values and JSON output are not escaped", async () => {
    const value = "\x1b[2J\x9b\u202e\r";
    const fleet = fakeFleet(client, signal);
    await fleet.put("value", value);
    await fleet.putStatus("a", { version: value });
    assert.equal((await run("get", `${fleet.prefix}/value`, "--print-value-only")).text, `${value}\n`);
    assert.ok((await run("agents", "-w", "json", "--prefix", fleet.prefix)).text.includes("\x9b\u202e"));
  });
});
