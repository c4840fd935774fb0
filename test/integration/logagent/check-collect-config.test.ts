import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { runBin, temporaryFolder } from "../../support/process.ts";

const folder = temporaryFolder("checked-lists");
/** The linter flags `${` in a plain string. */
const variable = (name: string) => `$\{${name}}`;

function configFile(name: string, lines: readonly string[]): string {
  const file = path.join(folder, name);
  writeFileSync(file, `${lines.join("\n")}\n`);
  return file;
}

const CONFIG = configFile("agent.yaml", ["ip: web1", "allow: [/srv/**]"]);

async function check(entries: readonly object[], config = CONFIG) {
  const list = entries.map((entry) => ({ topic: "t", ...entry }));
  const { code, stderr } = await runBin("logagent", ["check", "--config", config, "--collect", "-"], {
    stdin: JSON.stringify(list),
  });
  return { code, messages: stderr.trimEnd().split("\n").filter(Boolean) };
}

suite("logagent check of a collect config", () => {
  test("warns about a local entry's symlink that leads outside of allow", async () => {
    const logs = path.join(folder, "logs");
    mkdirSync(logs);
    symlinkSync(configFile("target.log", []), path.join(logs, "link.log"));
    const config = configFile("links.yaml", [
      `allow: [${logs}/**]`,
      `collect: [{path: ${logs}/*.log, topic: t}]`,
    ]);
    const { code, stderr } = await runBin("logagent", ["check", "--config", config]);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /link\.log is not shipped.*target\.log/);
  });

  test("accepts variables in every field that supports them, and warns about those left unexpanded", async () => {
    const config = configFile("variables.yaml", ["allow: [/srv/**]", "variables: {env: prod}"]);
    const fields = { region: variable("env"), other: variable("nosuch"), literal: `$${variable("nosuch")}` };
    const entry = {
      path: `/srv/${variable("hostname")}/*.log`,
      excludePaths: [`/srv/${variable("hostname")}/debug.log`],
      topic: `${variable("env")}-app`,
      key: `${variable("ip")}/${variable("env")}`,
      format: "json",
      fields,
    };
    const { code, messages } = await check([entry], config);
    assert.equal(code, 0, messages.join("\n"));
    assert.equal(messages.length, 1, messages.join("\n"));
    assert.ok(
      messages[0]?.includes(`"fields.other" has the unknown variable ${variable("nosuch")}`),
      messages[0],
    );
  });

  test("rejects an unknown variable in a path or topic, and names it", async () => {
    const { code, messages } = await check([
      { path: `/srv/${variable("HOSTNAM")}/a.log` },
      { path: "/srv/b.log", topic: `logs-${variable("region")}` },
    ]);
    assert.equal(code, 1);
    assert.ok(
      messages.join().includes(`"path" has the unknown variable ${variable("HOSTNAM")}, expected one of`),
      messages[0],
    );
    assert.ok(
      messages.join().includes(`"topic" has the unknown variable ${variable("region")}`),
      messages[0],
    );
  });

  test("suggests normalize for a parsed log with the schema ecs", async () => {
    const { code, messages } = await check([
      { path: "/srv/a.log", schema: "ecs", parse: { preset: "json" } },
    ]);
    assert.equal(code, 0);
    assert.match(messages.join(), /"normalize": true/);
  });

  test("warns about a path that ends with a space", async () => {
    const { code, messages } = await check([{ path: "/srv/a.log " }]);
    assert.equal(code, 0);
    assert.match(messages.join(), /entry 1 .*: the path ends with whitespace \(" "\)/);
  });

  test("explains how to allow everything in a folder", async () => {
    const config = configFile("folder.yaml", ["allow: [/var/log]"]);
    const { code, messages } = await check([{ path: "/var/log/app.log" }], config);
    assert.equal(code, 1);
    assert.match(messages.join(), /not covered by the allow option, .*add "\/var\/log\/\*\*" to allow/);
  });
});
