import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { loadAgentConfig } from "../../../../conf/agent/load.ts";
import { temporaryFolder } from "../../../support/process.ts";

const file = path.join(temporaryFolder("saved-files"), "agent.yaml");

async function load(content: string | Buffer, env: Record<string, string> = {}) {
  writeFileSync(file, content);
  return (await loadAgentConfig(file, env)).config;
}

suite("loadAgentConfig()", () => {
  test("reads the options after a comment in a file with CR line endings", async () => {
    const { ip, dataDir } = await load("# the agent\rip: web1\rdataDir: /srv/data\r");
    assert.deepEqual([ip, dataDir], ["web1", "/srv/data"]);
  });

  test("rejects a Windows-1252 file, which would otherwise create a misnamed folder", async () => {
    const message = `Cannot use config file ${file}: line 2, column 16: the byte 0xFC is not UTF-8 ("ü" in Windows-1252): save it as UTF-8`;
    await assert.rejects(load(Buffer.from("ip: web1\ndataDir: /srv/m\xfcller\n", "latin1")), { message });
  });

  test("names the file and the line of a pattern that needs quotes", async () => {
    await assert.rejects(load("ip: web1\nallow: [*.log]\n"), {
      message: `Cannot use config file ${file}: line 2, column 9: a value that starts with * is a YAML alias: put it in quotes, as in "*.log"`,
    });
  });

  test("reads AUTO as auto, not as an identity that the whole fleet would share", async () => {
    assert.equal((await load("ip: AUTO\n")).ip, "auto");
  });

  test("does not split a list in a variable at a comma in braces", async () => {
    const { allow } = await load("", { LOGAGENT_ALLOW: "/srv/{a,b}/*.log,/var/log/**" });
    assert.deepEqual(allow, ["/srv/{a,b}/*.log", "/var/log/**"]);
  });

  test("strips a trailing CR from a variable", async () => {
    assert.equal((await load("", { LOGAGENT_SINK_PATH: "/srv/out\r" })).sink.path, "/srv/out");
  });
});
