import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { runBin, temporaryFolder } from "../../support/process.ts";

const folder = temporaryFolder("checked-lists");
/** A dollar and a brace in plain text are taken for a slip. */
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
  test("takes variables in every field that has them, and says which it leaves as it is written", async () => {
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

  test("refuses an unknown variable in a path and in a topic, by its name", async () => {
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

  test("says that a path ends with a blank", async () => {
    const { code, said } = await check([{ path: "/srv/a.log " }]);
    assert.equal(code, 0);
    assert.match(said.join(), /entry 1 .*: the path ends with " "/);
  });

  test("says how all that is in a folder is allowed", async () => {
    const config = configFile("folder.yaml", ["allow: [/var/log]"]);
    const { code, said } = await check([{ path: "/var/log/app.log" }], config);
    assert.equal(code, 1);
    assert.match(said.join(), /not inside allow, .*write "\/var\/log\/\*\*" in allow/);
  });
});
