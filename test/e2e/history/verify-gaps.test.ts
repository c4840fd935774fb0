import assert from "node:assert/strict";
import { rmSync, truncateSync } from "node:fs";
import { test } from "node:test";
import { eventually } from "../../support/process.ts";
import { numbered, PATIENT, startFleet, writeLines } from "./fixture.ts";

for (const fate of ["deselected", "lost", "rejected"] as const)
  test(`logctl verify fails for ${fate} lines until they are acknowledged, and then shows them`, async () => {
    await using fleet = await startFleet();
    await using host = await fleet.host();
    const topic = await fleet.topic({ configs: { "max.message.bytes": "20000" } });
    const entry = {
      path: `${host.logs}/app.log`,
      topic,
      compression: "none",
      rateLimit: { linesPerSecond: 20 },
    };
    writeLines(
      entry.path,
      fate === "rejected"
        ? ["one", "x".repeat(50_000), "two"]
        : numbered(0, 20_000, (n) => `${n}`.padEnd(99, "x")),
    );
    await host.collect(entry);
    await fleet.records(topic, 2);
    if (fate === "deselected") await host.collect({ ...entry, path: `${host.logs}/other.log` });
    if (fate === "lost") truncateSync(entry.path);
    await eventually(
      async () => assert.partialDeepStrictEqual(await host.verify(), { code: 1, result: "lost" }),
      PATIENT,
    );
    assert.partialDeepStrictEqual(
      await fleet.json("verify", "--host", host.ip, "--drained", "--timeout=3s"),
      {
        code: fate === "deselected" ? 1 : 0,
        hosts: [{ gaps: [{ fate }] }],
      },
    );

    assert.equal((await fleet.ctl("watermark", "--host", host.ip, "--acknowledge=known")).code, 0);
    assert.partialDeepStrictEqual(await host.verify(), {
      code: 0,
      result: "complete",
      hosts: [{ gaps: [{ fate, acknowledged: { reason: "known" } }] }],
    });
    await host.drained();
  });

test("logctl verify fails for skipped lines whose file is gone, which have no loss record", async () => {
  await using fleet = await startFleet();
  await using host = await fleet.host();
  const rateLimit = { bytesPerSecond: 20_000, maxBacklogBytes: 65_536 };
  const entry = { path: `${host.logs}/app.log`, topic: await fleet.topic(), rateLimit };
  writeLines(entry.path, ["first"]);
  await host.collect(entry);
  await fleet.records(entry.topic, 1);
  writeLines(
    entry.path,
    numbered(0, 20_000, (n) => `${n}`.padEnd(99, "x")),
  );
  await host.drained();
  assert.equal((await host.verify()).result, "complete");
  rmSync(entry.path);
  const lost = { code: 1, result: "lost", hosts: [{ gaps: [{ fate: "lost" }] }] };
  await eventually(async () => assert.partialDeepStrictEqual(await host.verify(), lost), PATIENT);
});
