import assert from "node:assert/strict";
import { test } from "node:test";
import { validatePut } from "../../../../../ctl/fleet/guards/validate-put.ts";
import { withPlaceholders } from "../../../../../ctl/fleet/lists/host-validator.ts";
import { alive, fleetOf } from "../plan/plan-fixture.ts";

const HOSTNAME = `\${hostname}`;

/** The indexes in `hostnames` of the hosts that would reject the entry. */
function refusing(entry: object, { allow, hostnames }: Record<"allow" | "hostnames", string[]>): number[] {
  const hosts = hostnames.map((hostname, index) =>
    alive(`h${index}`, { accepts: { allow, variables: { hostname } } }),
  );
  const setting = { kind: "group list", group: "all" } as const;
  const { refusals } = validatePut(
    { setting, value: Buffer.from(JSON.stringify([entry])) },
    fleetOf(Object.assign({}, ...hosts)),
  );
  assert.doesNotMatch(refusals.join(), /QQ/);
  return hostnames.flatMap((_, index) => (new RegExp(`\\bh${index}\\b`).test(refusals.join()) ? index : []));
}

test("withPlaceholders() gives the same rules to hosts whose names have the same length", () => {
  const rulesOf = (hostname: string) =>
    withPlaceholders({ allow: ["/var/log/**", "/srv/*/*.log"], variables: { hostname } });
  assert.ok(rulesOf("web-17"));
  assert.deepEqual(rulesOf("web-17"), rulesOf("db.eu1"));
});

test("validatePut() still distinguishes hosts if the result depends on their names", () => {
  const inPath = { path: `/var/log/${HOSTNAME}/a.log`, topic: "a" };
  const hostnames = ["web1", "db-1", "db-2"];
  assert.deepEqual(refusing(inPath, { allow: ["/var/log/**"], hostnames }), []);
  assert.deepEqual(refusing(inPath, { allow: ["/var/log/web1/**"], hostnames }), [1, 2]);
  assert.deepEqual(refusing(inPath, { allow: ["/var/log/*1/**"], hostnames }), [2]);
  for (const level of ["[A-Z]*", "*Q"])
    assert.deepEqual(refusing(inPath, { allow: [`/var/log/${level}/**`], hostnames: ["web1", "WebQ"] }), [0]);
  const inTopic = { path: "/var/log/a.log", topic: `t-${HOSTNAME}` };
  const odd = ["web1", "a::1", "we b", "w".repeat(250)];
  assert.deepEqual(refusing(inTopic, { allow: ["/var/log/**"], hostnames: odd }), [1, 2, 3]);
});
