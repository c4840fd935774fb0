import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { loadAgentConfig } from "../../../conf/agent/load.ts";
import { temporaryFolder } from "../../support/process.ts";

const file = path.join(temporaryFolder("saved-files"), "agent.yaml");

async function load(content: string | Buffer, env: Record<string, string> = {}) {
  writeFileSync(file, content);
  return (await loadAgentConfig(file, env)).config;
}

suite("loadAgentConfig()", () => {
  test("reads the options behind a comment in a file with the line ends of an old Mac", async () => {
    const { ip, dataDir } = await load("# the agent\rip: web1\rdataDir: /srv/data\r");
    assert.deepEqual([ip, dataDir], ["web1", "/srv/data"]);
  });

  test("refuses a file in Windows-1252, which would make a folder of another name", async () => {
    const message = `Cannot use config file ${file}: line 2, column 16: the byte 0xFC is not UTF-8 ("ü" in Windows-1252): save it as UTF-8`;
    await assert.rejects(load(Buffer.from("ip: web1\ndataDir: /srv/m\xfcller\n", "latin1")), { message });
  });

  test("names the file and the line of a pattern that needs quotes", async () => {
    await assert.rejects(load("ip: web1\nallow: [*.log]\n"), {
      message: `Cannot use config file ${file}: line 2, column 9: * at the beginning of a value is YAML's sign for an alias: put the value in quotes, as in "*.log"`,
    });
  });

  test("takes AUTO for auto, and not for a name that the whole fleet shares", async () => {
    assert.equal((await load("ip: AUTO\n")).ip, "auto");
  });

  test("leaves a comma within braces in a list of a variable", async () => {
    const { allow } = await load("", { LOGAGENT_ALLOW: "/srv/{a,b}/*.log,/var/log/**" });
    assert.deepEqual(allow, ["/srv/{a,b}/*.log", "/var/log/**"]);
  });

  test("leaves out the line end of Windows behind a variable", async () => {
    assert.equal((await load("", { LOGAGENT_SINK_PATH: "/srv/out\r" })).sink.path, "/srv/out");
  });
});
