import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { LIST_FIELDS } from "../../../../../conf/collect/parse-config.ts";
import { listedEntries } from "../../../../../ctl/fleet/agents/agent-tasks.ts";
import { validatePut } from "../../../../../ctl/fleet/guards/validate-put.ts";
import { checkKnownFields } from "../../../../../ctl/fleet/lists/check-config.ts";
import { chooseQueries, DEFAULT_SAMPLE } from "../../../../../ctl/fleet/plan/choose-queries.ts";
import { exportFleet, exportText } from "../../../../../ctl/fleet/plan/export-fleet.ts";
import { planText } from "../../../../../ctl/fleet/plan/plan-text.ts";
import { alive, applied, entry, fleetOf, type Keys, planOf, writesOf } from "./plan-fixture.ts";

const json = (value: unknown) => Buffer.from(JSON.stringify(value));
const forAll = (collect: readonly object[], keys: Keys) =>
  planOf(JSON.stringify({ groups: { all: { collect } } }), keys);
const syslog = (listen: string) => ({ syslog: { listen }, topic: "net" });
const NGINX = { journal: { units: ["nginx.service"] }, topic: "web" };
const OLDER = {
  version: "0.1.0",
  knownFields: LIST_FIELDS.filter((name) => !["journal", "syslog"].includes(name)),
};

suite("a plan with journal and syslog entries", () => {
  test("shows them by their derived paths, and an edited one as a change", () => {
    const keys = { "groups/all/collect_config": [NGINX], ...alive("10.0.0.1") };
    const text = planText(forAll([syslog("udp://0.0.0.0:514"), { ...NGINX, topic: "www" }], keys));
    assert.match(text, /\+ syslog:udp:\/\/0\.0\.0\.0:514\n/);
    assert.match(text, /~ journal:nginx\.service\n +~ topic: "web" → "www"\n/);
  });

  test("does not query hosts for files that match them", () => {
    const { affected } = forAll([NGINX, entry("a"), syslog("udp://0.0.0.0:514")], alive("10.0.0.1"));
    const { entries } = chooseQueries(affected, DEFAULT_SAMPLE);
    assert.deepEqual(
      entries.map((subject) => subject.entry),
      [{ path: "/var/log/a.log" }],
    );
  });

  test("reports the line of an invalid value", () => {
    const text =
      "groups:\n  all:\n    collect:\n      - topic: t\n        journal:\n          priority: warn\n";
    assert.match(planOf(text).refusals.join(), /line 6.*"journal.priority" is "warn".*write "warning"/);
  });

  test("coerces YAML numbers and words to the field types", () => {
    const text =
      "groups:\n  all:\n    collect:\n      - {journal: {name: 2024}, topic: 7}\n      - {journal: {}, off: yes}\n";
    assert.deepEqual(writesOf(planOf(text))["groups/all/collect_config"], [
      { journal: { name: "2024" }, topic: "7" },
      { journal: {}, off: true },
    ]);
  });

  test("names the hosts where a host entry and a group entry use the same port", () => {
    const own = [syslog("tls://10.0.0.1:514")];
    const keys = {
      ...alive("10.0.0.1"),
      ...alive("10.0.0.2"),
      "10.0.0.1/collect_config": own,
      "10.0.0.2/collect_config": own,
    };
    const [refusal, ...others] = forAll([syslog("tcp://${ip}:514")], keys).refusals;
    assert.match(
      refusal ?? "",
      /^1 host \(10.0.0.1\) would reject the config: group all, .*TCP port 514 is already used by "syslog:tls:\/\/10.0.0.1:514" of the host's own collect config/,
    );
    assert.deepEqual(others, []);
  });

  test("names the hosts whose identity is not an address, or whose allow lacks the journal", () => {
    const narrow = alive("10.0.0.2", { accepts: { allow: ["/srv/**"], variables: { ip: "10.0.0.2" } } });
    const { refusals } = forAll([syslog("tcp://${ip}:514"), NGINX], {
      ...alive("10.0.0.1"),
      ...narrow,
      ...alive("web1"),
    });
    assert.equal(refusals.length, 2);
    assert.match(
      refusals.join("\n"),
      /^1 host \(10.0.0.2\) .* is not covered by the allow option.*\n1 host \(web1\) .*"tcp:\/\/web1:514"/,
    );
  });

  test("leaves validation to the agent if the status redacts a variable", () => {
    const keys = alive("10.0.0.1", { accepts: { allow: ["/var/log/**"], variables: { authport: null } } });
    assert.deepEqual(forAll([syslog("tcp://0.0.0.0:${authport}")], keys).refusals, []);
  });

  test("exports them to a file that plans no changes", () => {
    const collect = [
      NGINX,
      { journal: {}, topic: "all" },
      syslog("udp://[::]:514"),
      syslog("tcp://${ip}:514"),
      { path: "journal:x", off: true },
    ];
    const keys = applied({}, forAll(collect, {}));
    const exported = exportFleet(fleetOf(keys));
    assert.deepEqual(exported.groups.get("all")?.collect, collect);
    assert.deepEqual(planOf(exportText(exported), keys).changes, []);
  });
});

suite("an agent without journal and syslog support", () => {
  const older = alive("10.0.0.1", OLDER);
  const UNKNOWN = /10\.0\.0\.1\) would reject.*version 0\.1\.0 does not support the field "journal"/;

  test("cannot be given such an entry in its own list", () => {
    assert.throws(() => checkKnownFields(json([NGINX]), { ip: "10.0.0.1", ...OLDER }), {
      message:
        'entry 1 has the field "journal", which agent 10.0.0.1 (version 0.1.0) does not support: upgrade the agent first',
    });
  });

  test("cannot be given one through a group", () => {
    const put = { setting: { kind: "group list", group: "all" } as const, value: json([NGINX]) };
    assert.match(validatePut(put, fleetOf(older)).refusals.join(), UNKNOWN);
    assert.match(forAll([NGINX], older).refusals.join(), UNKNOWN);
  });

  test("would reject one even if it is off", () => {
    assert.match(forAll([{ ...NGINX, off: true }], older).refusals.join(), UNKNOWN);
    const own = { "10.0.0.1/collect_config": [{ path: "journal:nginx.service", off: true }] };
    assert.match(forAll([NGINX], { ...older, ...own }).refusals.join(), UNKNOWN);
  });
});

test("listedEntries() has the derived paths", () => {
  const list = { group: "web", key: "k", revision: 1, isStaged: false, value: json([NGINX, entry("a")]) };
  assert.deepEqual(listedEntries(undefined, [list]), [
    { path: "journal:nginx.service", topic: "web", group: "web" },
    { path: "/var/log/a.log", topic: "a", group: "web" },
  ]);
});
