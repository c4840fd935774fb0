import assert from "node:assert/strict";
import { test } from "node:test";
import { agentConfigSchema } from "../../../../../conf/agent/config.ts";
import { grantReadFile } from "../../../../../logagent/doctor/checks/access.ts";
import { type AgentFacts, checkAgent } from "../../../../../logagent/doctor/checks/agent.ts";
import { connectionFix } from "../../../../../logagent/doctor/checks/connections.ts";
import { type Finding, failed, ok } from "../../../../../logagent/doctor/checks/finding.ts";
import { command } from "../../../../../logagent/doctor/checks/format.ts";
import { checkIdentity } from "../../../../../logagent/doctor/checks/list.ts";
import { reportJson, reportText } from "../../../../../logagent/doctor/checks/report.ts";
import { checkSyslog } from "../../../../../logagent/doctor/checks/syslog.ts";
import type { Target } from "../../../../../logagent/doctor/checks/target.ts";
import { checkCertificates, checkClock } from "../../../../../logagent/doctor/checks/time.ts";
import { checkTopic } from "../../../../../logagent/doctor/checks/topics.ts";
import { unitIn } from "../../../../../logagent/doctor/facts/unit.ts";
import { statusOf } from "../../../ctl/fleet/status-fixture.ts";

const DAY_MS = 86_400_000;
const TARGET: Target = {
  configFile: "/etc/logagent/agent.yaml",
  origin: "option",
  user: "logagent",
  account: { uid: 999, gid: 999, groups: [999], capabilities: [] },
  groupNames: ["logagent"],
  running: undefined,
  isInvisible: false,
  unit: undefined,
  descriptorsMax: 1024,
  variables: {},
  variablesFrom: "this shell",
  hasPermissions: true,
  hasMounts: false,
  programs: ["apt-get"],
};

const statuses = (findings: readonly Finding[]) => findings.map(({ status }) => status).join();

const FACTS: AgentFacts = {
  unreadableVariableFiles: [],
  ignoredVariables: [],
  maskedUnit: undefined,
  requestedUser: undefined,
  isConfigNewer: false,
  isConfigUsable: true,
  args: [],
};
const unitThatIs = (fileState: string) =>
  unitIn(`Id=logagent.service\nLoadState=loaded\nActiveState=inactive\nUnitFileState=${fileState}`);

test("checkAgent() fails a unit that is masked, or enabled and not started", () => {
  const of = (fileState: string) => checkAgent({ ...TARGET, unit: unitThatIs(fileState) }, FACTS)[0]?.status;
  assert.deepEqual([of("disabled"), of("enabled")], ["warning", "failed"]);
  const [masked] = checkAgent(TARGET, { ...FACTS, maskedUnit: "logagent.service" });
  assert.equal(masked?.status, "failed");
  assert.equal(masked.commands?.[0], "systemctl unmask logagent.service");
});

test("checkAgent() suggests running the agent as its own user, not as root", () => {
  const of = (user: string) => checkAgent({ ...TARGET, user }, FACTS)[0]?.commands?.join() ?? "";
  assert.match(of("logagent"), /^runuser -u logagent -- logagent run /);
  assert.match(of("999"), /^setpriv --reuid=999 .* logagent run /);
});

test("checkAgent() does not suggest a restart with a config that cannot be loaded", () => {
  const running = {
    pid: 7,
    ownPid: 7,
    account: TARGET.account,
    isStopped: false,
    descriptorsMax: 1024,
    descriptors: 20,
    variables: {},
    sockets: [],
  };
  const target = { ...TARGET, running, unit: unitThatIs("enabled") };
  const of = (isConfigUsable: boolean) =>
    checkAgent(target, { ...FACTS, isConfigNewer: true, isConfigUsable }).flatMap(
      ({ commands = [] }) => commands,
    );
  assert.deepEqual([of(true), of(false)], [["systemctl restart logagent.service"], []]);
});

test("connectionFix() names the file or variable that sets the address", () => {
  const peer = { section: "sink", address: { host: "127.0.0.1", port: 9092 } } as const;
  assert.match(
    connectionFix({ code: "ECONNREFUSED" }, peer, TARGET).advice ?? "",
    /sink.brokers in \/etc\/logagent\/agent.yaml/,
  );
  const byVariable = {
    ...TARGET,
    variables: { LOGAGENT_SINK_BROKERS: "127.0.0.1:9092" },
    variablesFrom: "/etc/a.env",
  };
  assert.match(
    connectionFix({ code: "ECONNRESET" }, peer, byVariable).commands?.join() ?? "",
    /\/etc\/a.env$/,
  );
});

test("command() quotes each argument as one shell word on one line", () => {
  assert.equal(
    command("ls", "/var/log/a.log", "", "a b", "$(id)'", "~", "a\n\x1b'\\"),
    String.raw`ls /var/log/a.log '' 'a b' '$(id)'\''' '~' $'a\x0a\x1b\'\\'`,
  );
});

test("grantReadFile() suggests only log groups, and installs setfacl if it is missing", () => {
  const obstacle = { wanted: "/var/log/a/b/c.log", path: "/var/log/a", owner: "root", mode: 0o750 };
  assert.deepEqual(grantReadFile(TARGET, { ...obstacle, group: "adm" }).commands, [
    "usermod -aG adm logagent",
  ]);
  assert.deepEqual(grantReadFile(TARGET, { ...obstacle, group: "docker" }).commands, [
    "apt-get install -y acl",
    "setfacl -m u:logagent:x /var/log/a /var/log/a/b",
    "setfacl -m u:logagent:r /var/log/a/b/c.log",
  ]);
});

test("checkClock() reports only skew that the round-trip time cannot explain", () => {
  const of = (ms: number, errorMs: number) =>
    statuses(checkClock({ isSynchronized: true, skew: { ms, errorMs, endpoint: "store" } }, TARGET));
  assert.equal(of(9_000, 4_500), "ok,ok");
  assert.equal(of(-9_000, 500), "ok,warning");
  assert.equal(of(4_000_000, 500), "ok,failed");
  assert.equal(
    statuses(checkClock({ isSynchronized: "no libc", skew: "no answer" }, TARGET)),
    "skipped,skipped",
  );
});

test("checkCertificates() warns a month before expiry, or later for a short-lived certificate", () => {
  const of = (fromDay: number, toDay: number) =>
    statuses(
      checkCertificates(
        [{ where: "a", name: "b", shownBy: "c", fromMs: fromDay * DAY_MS, toMs: toDay * DAY_MS }],
        0,
      ),
    );
  assert.deepEqual(
    [of(-300, 31), of(-300, 29), of(-1, 1), of(-6, 1), of(-9, -1), of(1, 9)],
    ["ok", "warning", "ok", "warning", "failed", "failed"],
  );
});

test("checkTopic() skips the permission check if the broker does not report permissions", () => {
  const partitions = [{ index: 0, leader: "reachable", replicas: 1, inSync: 1 } as const];
  const topic = {
    name: "app",
    hasLinesWithoutKey: true,
    error: undefined,
    partitions,
    mayWrite: undefined,
    settings: {},
  };
  const findings = checkTopic(topic, { sink: agentConfigSchema.parse({}).sink, principal: "User:a" });
  assert.equal(statuses(findings), "ok,skipped");
  assert.doesNotMatch(findings[0]?.text ?? "", /writable/);
});

test("checkSyslog() fails only for listeners whose addresses overlap", () => {
  const of = (host: string, other: string) => {
    const address = { protocol: "tcp", host, port: 5514 } as const;
    const facts = {
      path: "syslog",
      address,
      isOwnAddress: true,
      unprivilegedFrom: 1024,
      listeners: [{ host: other, inode: 1 }],
    };
    return statuses(checkSyslog(facts, { target: TARGET, hasCertificate: false }));
  };
  assert.deepEqual(
    [of("127.0.0.1", "127.0.0.2"), of("::1", "0.0.0.0"), of("127.0.0.1", "0.0.0.0"), of("127.0.0.1", "::")],
    ["ok", "ok", "failed", "failed"],
  );
});

test("reportText() orders the checks, collapses long lists, and escapes terminal control characters", () => {
  const many = Array.from({ length: 11 }, (_, number) => ok(`topic ${number}`));
  const results = [
    { check: "topics", findings: many },
    { check: "sources", findings: [failed("a\nok \x1b[2J", { advice: "Look\nrm x", commands: ["ls"] })] },
  ] as const;
  assert.deepEqual(reportText(results, (_, label) => label).split("\n"), [
    String.raw`FAIL  sources       a\u000aok \u001b[2J`,
    String.raw`        # Look\u000arm x`,
    "        ls",
    ...many.slice(0, 10).map(({ text }) => `ok    topics        ${text}`),
    "ok    topics        and 1 more; use --json to list all",
    "",
  ]);
  assert.partialDeepStrictEqual(JSON.parse(reportJson(results)), {
    version: 1,
    ok: false,
    counts: { ok: 11, failed: 1 },
  });
});

test("reportText() labels checks with standard terms, and reportJson() keeps their IDs", () => {
  const results = [
    { check: "login", findings: [ok("a")] },
    { check: "list", findings: [ok("b")] },
  ] as const;
  assert.equal(
    reportText(results, (_, label) => label),
    "ok    auth          a\nok    collect       b\n",
  );
  assert.partialDeepStrictEqual(JSON.parse(reportJson(results)), {
    findings: [{ check: "login" }, { check: "list" }],
  });
});

test("checkIdentity() advises a new identity only if the key's holder is known to be alive", () => {
  const context = { store: agentConfigSchema.parse({}).store, target: TARGET };
  const adviceAt = (flag: string) => {
    const claimants = [
      { status: statusOf(), hasOurLease: false },
      { status: statusOf({ flags: [flag] }), hasOurLease: true },
    ];
    return checkIdentity({ ip: "a", hostname: "web-1", warnings: [], claimants }, context)[0]?.advice ?? "";
  };
  assert.match(adviceAt("identity-awaited"), /^Do not change the agent ID/);
  assert.match(adviceAt("identity-conflict"), /a different ip/);
});

test("checkIdentity() describes the agent's flags in words", () => {
  const running = { pid: 77, ownPid: 77 } as Target["running"];
  const context = { store: agentConfigSchema.parse({}).store, target: { ...TARGET, running } };
  const claimants = [
    { status: statusOf({ flags: ["topic-waiting:a", "checkpoints-lost"] }), hasOurLease: true },
  ];
  const text = checkIdentity({ ip: "a", hostname: "web-1", warnings: [], claimants }, context)
    .map((one) => one.text)
    .join();
  assert.match(text, /topic a cannot be written to/);
  assert.doesNotMatch(text, /topic-waiting|checkpoints-lost/);
});

test("checkTopic() reports a compacted topic with or without keys, and never advises a key", () => {
  const partitions = [{ index: 0, leader: "reachable", replicas: 1, inSync: 1 } as const];
  const topic = { name: "app", error: undefined, partitions, mayWrite: true };
  const check = (policy: string, hasLinesWithoutKey: boolean) =>
    checkTopic(
      { ...topic, hasLinesWithoutKey, settings: { "cleanup.policy": policy } },
      { sink: agentConfigSchema.parse({}).sink, principal: "User:a" },
    );
  assert.equal(statuses(check("delete", false)), "ok");
  for (const policy of ["compact", "compact,delete"]) {
    const findings = [...check(policy, true), ...check(policy, false)];
    assert.equal(statuses(findings), "failed,warning");
    assert.doesNotMatch(JSON.stringify(findings), /"advice":"[^}]*key/);
  }
});
