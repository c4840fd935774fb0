import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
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
  return { code, said: stderr.trimEnd().split("\n").filter(Boolean) };
}

suite("logagent check of a collect config", () => {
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
    const { code, said } = await check([entry], config);
    assert.equal(code, 0, said.join("\n"));
    assert.equal(said.length, 1, said.join("\n"));
    assert.ok(said[0]?.includes(`"fields.other" has the unknown variable ${variable("nosuch")}`), said[0]);
  });

  test("rejects an unknown variable in a path or topic, and names it", async () => {
    const { code, said } = await check([
      { path: `/srv/${variable("HOSTNAM")}/a.log` },
      { path: "/srv/b.log", topic: `logs-${variable("region")}` },
    ]);
    assert.equal(code, 1);
    assert.ok(
      said.join().includes(`"path" has the unknown variable ${variable("HOSTNAM")}, known are`),
      said[0],
    );
    assert.ok(said.join().includes(`"topic" has the unknown variable ${variable("region")}`), said[0]);
  });

  test("warns about a path that ends with a space", async () => {
    const { code, said } = await check([{ path: "/srv/a.log " }]);
    assert.equal(code, 0);
    assert.match(said.join(), /entry 1 .*: the path ends with " "/);
  });

  test("explains how to allow everything in a folder", async () => {
    const config = configFile("folder.yaml", ["allow: [/var/log]"]);
    const { code, said } = await check([{ path: "/var/log/app.log" }], config);
    assert.equal(code, 1);
    assert.match(said.join(), /not inside allow, .*write "\/var\/log\/\*\*" in allow/);
  });
});
