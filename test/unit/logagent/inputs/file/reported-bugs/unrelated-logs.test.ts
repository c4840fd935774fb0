import assert from "node:assert/strict";
import { truncateSync } from "node:fs";
import { suite, test } from "node:test";
import { Scenario } from "./scenario.ts";
import { copyTruncate } from "./tail-case.ts";

const HEADER = "time,user,action,object,result,duration,client address,server address,request id";

suite("a log with the same header is not a copy of a truncated file", () => {
  for (const unrelated of ["db2.log", "db-6380.log", "db.log.31337", "site/db.log.1"]) {
    test(`${unrelated} is ignored, and the real copy is read`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("db.log", HEADER);
      await scenario.start("db.log");
      await scenario.whileDown(async () => {
        await scenario.writeForeign(unrelated, HEADER);
        await scenario.writeForeign(unrelated);
        await scenario.write("db.log");
        copyTruncate(scenario.fixture.path("db.log"), scenario.fixture.path("db.log.1"));
        await scenario.write("db.log");
      });
      await scenario.settle();
      await scenario.writeForeign(unrelated);
      await scenario.assertShipped();
    });
  }

  test("without a copy there is a loss record, and the other log is reported as ambiguous", async () => {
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

  test("a compressed rotated file of that log is not a copy either", async () => {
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

  test("a copy with such a name is read if more than the header matches", async () => {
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

suite("the rotated files of a log in a subdirectory are only reported, while that log has no active file", () => {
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

suite("the dated rotated files of a numbered sibling are not shipped", () => {
  for (const separator of ["", "-"]) {
    for (const isLive of [true, false]) {
      const dated = (stem: string, day: number) => `${stem}${separator}2026122${day}.log`;
      const sibling = `app${separator}2`;
      test(`${dated(sibling, 1)}, ${isLive ? "beside" : "without"} its active file`, async () => {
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

for (const unrelated of ["app.log.1", "app.log.2026-12-25"]) {
  test(`a new ${unrelated} is only reported if the active file has merely grown`, async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("app.log");
    await scenario.whileDown(async () => {
      await scenario.writeForeign(unrelated);
      await scenario.write("app.log");
    });
    await scenario.assertShipped();
    assert.equal(scenario.notes.length, 1);
  });
}
