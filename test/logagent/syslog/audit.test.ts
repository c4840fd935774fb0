import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { audit } from "../../../logagent/cli/audit/audit.ts";
import { auditText } from "../../../logagent/cli/audit/audit-text.ts";
import { readAccounts } from "../../../logagent/cli/audit/read-accounts.ts";
import { dataPath } from "../../../logagent/runtime/own-files/data-files.ts";
import { eventually } from "../../support/process.ts";
import { SLOW, SyslogBed } from "./syslog-bed.ts";

async function auditOf(bed: SyslogBed) {
  assert.equal(bed.buffers, dataPath(bed.dataDir, "syslogBuffers"));
  return audit(await readAccounts(dataPath(bed.dataDir, "checkpoints")), {
    places: new Map(),
    hasAgent: true,
  });
}

test("the audit shows what waits in a buffer, also before the first checkpoints", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  const socket = await bed.connect();
  socket.write("<13>a\n");
  await bed.arrived(["<13>a"]);
  bed.sink.autoAck = false;
  await once(socket.end("<13>b\n"), "close");
  await bed.arrived(["<13>a", "<13>b"]);
  await eventually(async () => {
    const { ports, problems } = await auditOf(bed);
    const { path, bytesBehind } = bed.status;
    assert.ok(bytesBehind > 0);
    assert.deepEqual([ports.map(({ entry, held }) => [entry, held]), problems], [[[path, bytesBehind]], []]);
  }, SLOW);
});

test("the audit names the port and the reason of a loss, and a damaged state", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  (await bed.connect()).write("<13>a\n");
  await bed.arrived(["<13>a"]);
  await bed.stop();
  const result = await auditOf(bed);
  assert.deepEqual(result.problems, []);
  assert.match(
    auditText(result),
    /^syslog:tcp:\/\/127.0.0.1:\d+: .* 1 losses of unknown extent.*\n {2}\S+ {2}unknown extent: syslog: connections were closed/m,
  );
  writeFileSync(join(bed.buffers, `tcp-127.0.0.1-${bed.port}`, "state.json"), "{");
  assert.match((await auditOf(bed)).problems.join(), /state\.json/);
});
