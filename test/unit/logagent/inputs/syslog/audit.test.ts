import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { audit } from "../../../../../logagent/cli/audit/audit.ts";
import { auditText } from "../../../../../logagent/cli/audit/audit-text.ts";
import { readAccounts } from "../../../../../logagent/cli/audit/read-accounts.ts";
import type { PortAccount } from "../../../../../logagent/inputs/syslog/commands/audit.ts";
import { dataPath } from "../../../../../logagent/state/data-files.ts";
import { eventually } from "../../../../support/process.ts";
import { SLOW, SyslogFixture } from "./syslog-fixture.ts";

async function auditOf(fixture: SyslogFixture) {
  assert.equal(fixture.buffers, dataPath(fixture.dataDir, "syslogBuffers"));
  return audit(await readAccounts(dataPath(fixture.dataDir, "checkpoints")), {
    locations: new Map(),
    hasAgent: true,
  });
}

test("the audit shows buffered bytes, even before the first checkpoint write", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  const socket = await fixture.connect();
  socket.write("<13>a\n");
  await fixture.arrived(["<13>a"]);
  fixture.sink.autoAck = false;
  await once(socket.end("<13>b\n"), "close");
  await fixture.arrived(["<13>a", "<13>b"]);
  await eventually(async () => {
    const { sections, problems } = await auditOf(fixture);
    const ports = sections.find(({ field }) => field === "ports")?.accounts as readonly PortAccount[];
    const { path, bytesBehind } = fixture.status;
    assert.ok(bytesBehind > 0);
    assert.deepEqual([ports.map(({ entry, held }) => [entry, held]), problems], [[[path, bytesBehind]], []]);
  }, SLOW);
});

test("the audit reports the port and reason of a loss, and a damaged state file", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  (await fixture.connect()).write("<13>a\n");
  await fixture.arrived(["<13>a"]);
  await fixture.stop();
  const result = await auditOf(fixture);
  assert.deepEqual(result.problems, []);
  assert.match(
    auditText(result),
    /^syslog:tcp:\/\/127.0.0.1:\d+: .* 1 loss of unknown size.*\n {2}\S+ {2}unknown size: syslog: connections were closed/m,
  );
  writeFileSync(join(fixture.buffers, `tcp-127.0.0.1-${fixture.port}`, "state.json"), "{");
  assert.match((await auditOf(fixture)).problems.join(), /state\.json/);
});
