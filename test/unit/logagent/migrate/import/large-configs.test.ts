import assert from "node:assert/strict";
import { test } from "node:test";
import { filebeat, INPUT, OUTPUT, whole } from "./convert-fixture.ts";

const inputs = (count: number, more: (n: number) => string = () => "") =>
  `filebeat.inputs:\n${Array.from({ length: count }, (_, n) => `- {type: filestream, id: s${n}, paths: [/srv/s${n}/*.log]${more(n)}}\n`).join("")}`;

test("import allows exactly the directories of 300 inputs [slow]", () => {
  const converted = filebeat(inputs(300) + OUTPUT);
  assert.equal(whole(converted).length, 300);
  assert.deepEqual(
    converted.agent.allow,
    Array.from({ length: 300 }, (_, n) => `/srv/s${n}/**`),
  );
});

test("import leaves out only the inputs whose constant keys exceed the limit [slow]", () => {
  const { entries, everything } = filebeat(
    `${inputs(258, (n) => `, fields: {site: s${n}}`)}${OUTPUT}  key: "site-%{[fields.site]}"\n`,
  );
  assert.equal(entries.length, 256);
  assert.match(everything, /^unsupported .*inputs\.257.*at most 256 different constant keys/m);
});

test("import refuses inputs that need a larger file than the agent reads", () => {
  const fields = Array.from({ length: 32 }, (_, n) => `f${n}: ${"x".repeat(4_000)}`).join(", ");
  assert.throws(
    () => filebeat(`${inputs(40)}fields: {${fields}}\n${OUTPUT}`),
    /too many for one agent.*import them in parts/,
  );
});

test("import reports an invalid option without a place in a file that it has not written", () => {
  const { everything } = filebeat(`${INPUT}${OUTPUT}  client_id: ${"x".repeat(2_000)}\n`);
  assert.match(everything, /it gets no entry.*sink\.clientId/);
  assert.doesNotMatch(everything, /agent\.yaml/);
});
