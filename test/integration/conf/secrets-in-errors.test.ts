import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { parseAgentConfig } from "../../../conf/agent/load.ts";
import { runBin, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

/** Every password here contains this on both sides of a character that might split it. */
const CANARY = /zq[79]x/i;
const PASSWORDS = ["", ...",:@/#= ]}\"'"].map((middle) => `zq7x${middle}zq9x`);

/** The error message, or else the warnings and all options that may appear in logs and statuses. */
function shownOf(text: string, env: Record<string, string> = {}): string {
  try {
    const { config, warnings } = parseAgentConfig({ path: "agent.yaml", text }, env);
    const isHidden = (name: string) => ["password", "variables", "tokenUrl"].includes(name);
    return JSON.stringify([warnings, config], (name, value) => (isHidden(name) ? undefined : value));
  } catch (error) {
    assert.equal(errorCode(error), "EBADCONFIG");
    return errorMessage(error);
  }
}

function fileWith(text: string): string {
  const file = path.join(temporaryFolder("secrets"), "config.yaml");
  writeFileSync(file, text);
  return file;
}

suite("the agent's config never echoes a password", () => {
  for (const template of [
    "store: {password:%}",
    "store: {password=%}",
    "store: {password %}",
    "store: {pasword: %}",
    "store: {password: %}",
    "store: {password: %",
    'store: {password: "%}',
    "store: {username: ann password:%}",
    "store: {ann:%}",
    "store:\n  password:%",
    "store:\n  username: ann\n  password:%",
    "store:\n  username: ann\n    password:%",
    "store:\n\tpassword: %",
    "store:\n  password: [%]",
    ...["*", "&", "!", "!a!", "|", ">", "@"].map((sign) => `store:\n  password: ${sign}%`),
    "sink:\n  sasl:\n    mechanism: plain\n      password:%",
    "sink: {sasl: {password:%}}",
    "sink:\n  sasl: ann:%",
    "store:\n  endpoints:\n    - http://ann:%@etcd:2379",
    "store:\n  endpoints: [http://ann:%@etcd:2379]",
    "store:\n  endpoints: http://ann:%@etcd:2379",
    "sink:\n  brokers: [ann:%@kafka:9092]",
    "sink:\n  sasl:\n    tokenUrl: htps://ann:%@idp/token",
    "sink:\n  sasl:\n    tokenUrl: idp/token?key=%",
    "variables: {token:%}",
    "variables:\n  api-key: %",
    "variables: env=prod token=%",
  ]) {
    test(JSON.stringify(template), () => {
      for (const password of PASSWORDS) assert.doesNotMatch(shownOf(template.replace("%", password)), CANARY);
    });
  }

  test("in a variable, or in a file that holds only a password", () => {
    for (const password of PASSWORDS) {
      const env = { LOGAGENT_STORE_ENDPOINTS: `http://ann:${password}@etcd:2379` };
      assert.doesNotMatch(shownOf("", env), CANARY);
    }
    assert.doesNotMatch(shownOf("", { "LOGAGENT_STORE_PASSWORD: zq7x": "" }), CANARY);
    for (const text of ["zq7x", "zq7x==", "store: zq7x", "store: {endpoints: [http://zq7x@etcd:2379]}"])
      assert.doesNotMatch(shownOf(text), CANARY);
  });

  test("but still gives the error's position and a fix", () => {
    assert.match(
      shownOf("store: {password:zq7x}"),
      /line 1, column 9: .*store\.password.*write "password: <value>"/,
    );
    assert.match(shownOf("store: {endpoints: [http://a:b@etcd:2379]}"), /endpoints\[0\].*store\.username/);
    assert.match(shownOf("store: {endpoints: [etcd]}"), /is "etcd"/);
  });
});

test("logagent check, doctor and run do not print the password", async () => {
  const config = fileWith("store: {password:zq7x}");
  for (const command of ["check", "doctor", "run"]) {
    const { code, stdout, stderr } = await runBin("logagent", [command, "--config", config]);
    assert.equal(code, 1);
    assert.match(stdout + stderr, /line 1, column 9/);
    assert.doesNotMatch(stdout + stderr, CANARY);
  }
  const { code, stderr } = await runBin("logagent", ["check", "--config", config, "--password=zq7x"]);
  assert.equal(code, 2);
  assert.doesNotMatch(stderr, CANARY);
});

test("logctl does not print the password of an endpoint or of a mistyped flag", async () => {
  const lines = [
    ["get", "a", "--pasword=zq7x"],
    ["get", "a", "-uann:zq7x"],
    ["get", "a", "--user:ann:zq7x"],
    ["console", "--listen=http://ann:zq7x@127.0.0.1:0"],
    ["console", "--advertise-url=http://ann:zq7x@127.0.0.1:1"],
    ...PASSWORDS.flatMap((password) => [
      ["get", "a", `--endpoints=http://ann:${password}@127.0.0.1:1`],
      ["endpoint", "health", "-w", "json", `--endpoints=ann:${password}@127.0.0.1:1`],
    ]),
  ];
  for (const line of lines) {
    const { code, stdout, stderr } = await logctl(line);
    assert.equal(code, 2, stderr);
    assert.doesNotMatch(stdout + stderr, CANARY);
  }
});

test("logstore does not print the password of a URL, a flag or a key", async () => {
  const url = "http://ann:zq7x,zq9x@127.0.0.1:1";
  for (const line of [
    [`--advertise-client-urls=${url}`],
    [`--initial-cluster=a=${url}`],
    ["--discovery-password", "zq7x", "zq9x"],
    ["--discovery-password:zq7x"],
    ["--config-file", fileWith("{discovery-password:zq7x}")],
    ["--config-file", fileWith("{discovery-password: zq7x,zq9x}")],
    ["grpc-proxy", "start", `--metrics-addr=${url}`],
  ]) {
    const { code, stdout, stderr } = await runBin("logstore", line, { cwd: temporaryFolder("store") });
    assert.equal(code, 2, stderr);
    assert.doesNotMatch(stdout + stderr, CANARY);
  }
});
