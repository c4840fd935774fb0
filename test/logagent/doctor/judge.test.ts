import assert from "node:assert/strict";
import { test } from "node:test";
import { agentConfigSchema } from "../../../conf/agent-config.ts";
import { letReadFile } from "../../../logagent/doctor/judge/access.ts";
import { type Finding, failed, ok } from "../../../logagent/doctor/judge/finding.ts";
import { judgeSyslog } from "../../../logagent/doctor/judge/messages.ts";
import { reportJson, reportText } from "../../../logagent/doctor/judge/report.ts";
import type { Subject } from "../../../logagent/doctor/judge/subject.ts";
import { judgeCertificates, judgeClock } from "../../../logagent/doctor/judge/time.ts";
import { judgeTopic } from "../../../logagent/doctor/judge/topics.ts";
import { command } from "../../../logagent/doctor/judge/words.ts";

const DAY_MS = 86_400_000;
const SUBJECT: Subject = {
  configFile: "/etc/logagent/agent.yaml",
  origin: "option",
  user: "logagent",
  account: { uid: 999, gid: 999, groups: [999], capabilities: [] },
  groupNames: ["logagent"],
  running: undefined,
  isUnseen: false,
  unit: undefined,
  descriptorsMax: 1024,
  variables: {},
  variablesFrom: "this shell",
  hasRights: true,
  hasMounts: false,
  programs: ["apt-get"],
};

const statuses = (findings: readonly Finding[]) => findings.map(({ status }) => status).join();

test("command() keeps each word one word, and one line", () => {
  assert.equal(
    command("ls", "/var/log/a.log", "", "a b", "$(id)'", "~", "a\n\x1b'\\"),
    String.raw`ls /var/log/a.log '' 'a b' '$(id)'\''' '~' $'a\x0a\x1b\'\\'`,
  );
});

test("letReadFile() offers a group only if it is one for logs, and installs setfacl where it lacks", () => {
  const obstacle = { wanted: "/var/log/a/b/c.log", path: "/var/log/a", owner: "root", mode: 0o750 };
  assert.deepEqual(letReadFile(SUBJECT, { ...obstacle, group: "adm" }).commands, [
    "usermod -aG adm logagent",
  ]);
  assert.deepEqual(letReadFile(SUBJECT, { ...obstacle, group: "docker" }).commands, [
    "apt-get install -y acl",
    "setfacl -m u:logagent:x /var/log/a /var/log/a/b",
    "setfacl -m u:logagent:r /var/log/a/b/c.log",
  ]);
});

test("judgeClock() blames the clock only for what a slow answer cannot explain", () => {
  const of = (ms: number, errorMs: number) =>
    statuses(judgeClock({ isSynchronized: true, skew: { ms, errorMs, endpoint: "store" } }, SUBJECT));
  assert.equal(of(9_000, 4_500), "ok,ok");
  assert.equal(of(-9_000, 500), "ok,warning");
  assert.equal(of(4_000_000, 500), "ok,failed");
  assert.equal(
    statuses(judgeClock({ isSynchronized: "no libc", skew: "no answer" }, SUBJECT)),
    "skipped,skipped",
  );
});

test("judgeCertificates() warns a month ahead, and later for one that lasts only days", () => {
  const of = (fromDay: number, toDay: number) =>
    statuses(
      judgeCertificates(
        [{ where: "a", name: "b", shownBy: "c", fromMs: fromDay * DAY_MS, toMs: toDay * DAY_MS }],
        0,
      ),
    );
  assert.deepEqual(
    [of(-300, 31), of(-300, 29), of(-1, 1), of(-6, 1), of(-9, -1), of(1, 9)],
    ["ok", "warning", "ok", "warning", "failed", "failed"],
  );
});

test("judgeTopic() does not pass a right that the broker has not told", () => {
  const partitions = [{ index: 0, leader: "reachable", replicas: 1, inSync: 1 } as const];
  const topic = {
    name: "app",
    hasLinesWithoutKey: true,
    error: undefined,
    partitions,
    mayWrite: undefined,
    settings: {},
  };
  const findings = judgeTopic(topic, { sink: agentConfigSchema.parse({}).sink, principal: "User:a" });
  assert.equal(statuses(findings), "ok,skipped");
  assert.doesNotMatch(findings[0]?.text ?? "", /written/);
});

test("judgeSyslog() minds only the listeners whose addresses overlap", () => {
  const of = (host: string, other: string) => {
    const address = { protocol: "tcp", host, port: 5514 } as const;
    const facts = {
      path: "syslog",
      address,
      isOwnAddress: true,
      unprivilegedFrom: 1024,
      listeners: [{ host: other, inode: 1 }],
    };
    return statuses(judgeSyslog(facts, { subject: SUBJECT, hasCertificate: false }));
  };
  assert.deepEqual(
    [of("127.0.0.1", "127.0.0.2"), of("::1", "0.0.0.0"), of("127.0.0.1", "0.0.0.0"), of("127.0.0.1", "::")],
    ["ok", "ok", "failed", "failed"],
  );
});

test("reportText() orders the checks, folds many of a kind, and lets no text steer the terminal", () => {
  const many = Array.from({ length: 11 }, (_, number) => ok(`topic ${number}`));
  const results = [
    { check: "topics", findings: many },
    { check: "sources", findings: [failed("a\nok \x1b[2J", { advice: "Look\nrm x", commands: ["ls"] })] },
  ] as const;
  assert.deepEqual(reportText(results, (_, label) => label).split("\n"), [
    String.raw`FAIL  sources       a\x0aok \x1b[2J`,
    String.raw`        # Look\x0arm x`,
    "        ls",
    ...many.slice(0, 10).map(({ text }) => `ok    topics        ${text}`),
    "ok    topics        and 1 more; --json names them",
    "",
  ]);
  assert.partialDeepStrictEqual(JSON.parse(reportJson(results)), {
    version: 1,
    ok: false,
    counts: { ok: 11, failed: 1 },
  });
});
