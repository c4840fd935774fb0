import assert from "node:assert/strict";
import { truncateSync } from "node:fs";
import { suite, test } from "node:test";
import { Scenario } from "./scenario.ts";
import { copyTruncate } from "./tail-case.ts";

const HEADER = "time,user,action,object,result,duration,client address,server address,request id";

suite("a log with the same header is no copy of a truncated file", () => {
  for (const stranger of ["db2.log", "db-6380.log", "db.log.31337", "site/db.log.1"]) {
    test(`${stranger}, and the true copy is read`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("db.log", HEADER);
      await scenario.start("db.log");
      await scenario.whileDown(async () => {
        await scenario.writeForeign(stranger, HEADER);
        await scenario.writeForeign(stranger);
        await scenario.write("db.log");
        copyTruncate(scenario.fixture.path("db.log"), scenario.fixture.path("db.log.1"));
        await scenario.write("db.log");
      });
      await scenario.settle();
      await scenario.writeForeign(stranger);
      await scenario.assertShipped();
    });
  }

  test("without a copy there is a loss record, and a note on the stranger", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("db.log", HEADER);
    await scenario.start("db.log");
    await scenario.writeForeign("db2.log", HEADER);
    await scenario.writeForeign("db2.log");
    truncateSync(scenario.fixture.path("db.log"));
    await scenario.write("db.log");
    await scenario.assertShipped({ lossRecords: 1 });
    assert.match(scenario.notes.join(), /^Not shipped: db2.log may be a rotated db.log/);
  });

  test("nor is a compressed generation of that log", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("db.log", HEADER);
    await scenario.start("db.log");
    await scenario.whileDown(async () => {
      await scenario.writeForeign("web.log", HEADER);
      await scenario.writeForeign("web.log");
      await scenario.move("web.log", "web.log.1.gz");
      await scenario.writeForeign("web.log", HEADER);
      await scenario.move("db.log", "far/away/db.log");
      await scenario.write("db.log");
    });
    await scenario.assertShipped({ lossRecords: 1 });
  });

  test("but a copy with such a name is read if more than a header is the same", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("db.log", HEADER.repeat(100));
    await scenario.start("db.log");
    await scenario.whileDown(async () => {
      await scenario.write("db.log");
      copyTruncate(scenario.fixture.path("db.log"), scenario.fixture.path("db2.log"));
      await scenario.write("db.log");
    });
    await scenario.assertShipped();
  });
});

suite("the rotated files of a log in a folder below only get a note, while that log has no live file", () => {
  for (const own of [undefined, "old/access.log.1", "access.log-20261221"]) {
    test(own === undefined ? "our log is not rotated" : `our log is rotated to ${own}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("access.log");
      await scenario.start("access.log");
      await scenario.whileDown(async () => {
        await scenario.writeForeign("site/access.log");
        await scenario.move("site/access.log", "site/access.log.1");
        if (own !== undefined) await scenario.move("access.log", own);
        await scenario.write("access.log");
      });
      await scenario.assertShipped();
      assert.match(scenario.notes.join(), /^Not shipped: site\/access.log.1 may be/);
    });
  }
});

suite("the dated generations of a numbered sibling are not shipped", () => {
  for (const separator of ["", "-"]) {
    for (const isLive of [true, false]) {
      const dated = (stem: string, day: number) => `${stem}${separator}2026122${day}.log`;
      const sibling = `app${separator}2`;
      test(`${dated(sibling, 1)}, ${isLive ? "beside" : "without"} its live file`, async () => {
        await using scenario = await Scenario.open();
        await scenario.write("app.log");
        await scenario.start("app.log");
        await scenario.whileDown(async () => {
          for (const day of [1, 2]) {
            await scenario.writeForeign(`${sibling}.log`);
            await scenario.move("app.log", dated("app", day));
            await scenario.move(`${sibling}.log`, dated(sibling, day));
            if (isLive) await scenario.writeForeign(`${sibling}.log`);
            await scenario.write("app.log");
          }
        });
        await scenario.assertShipped();
        if (isLive) assert.doesNotMatch(scenario.notes.join(), /2026/);
      });
    }
  }
});

for (const stranger of ["app.log.1", "app.log.2026-12-25"]) {
  test(`a new ${stranger} only gets a note if the live file has just grown`, async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("app.log");
    await scenario.whileDown(async () => {
      await scenario.writeForeign(stranger);
      await scenario.write("app.log");
    });
    await scenario.assertShipped();
    assert.equal(scenario.notes.length, 1);
  });
}
