import assert from "node:assert/strict";
import { truncateSync } from "node:fs";
import { suite, test } from "node:test";
import { Story } from "./story.ts";
import { copyTruncate } from "./tail-case.ts";

const HEADER = "time,user,action,object,result,duration,client address,server address,request id";

suite("a log with the same header is no copy of a truncated file", () => {
  for (const stranger of ["db2.log", "db-6380.log", "db.log.31337", "site/db.log.1"]) {
    test(`${stranger}, and the true copy is read`, async () => {
      await using story = await Story.open();
      await story.write("db.log", HEADER);
      await story.start("db.log");
      await story.whileDown(async () => {
        await story.writeForeign(stranger, HEADER);
        await story.writeForeign(stranger);
        await story.write("db.log");
        copyTruncate(story.fixture.path("db.log"), story.fixture.path("db.log.1"));
        await story.write("db.log");
      });
      await story.settle();
      await story.writeForeign(stranger);
      await story.assertShipped();
    });
  }

  test("without a copy there is a loss record, and a note on the stranger", async () => {
    await using story = await Story.open();
    await story.write("db.log", HEADER);
    await story.start("db.log");
    await story.writeForeign("db2.log", HEADER);
    await story.writeForeign("db2.log");
    truncateSync(story.fixture.path("db.log"));
    await story.write("db.log");
    await story.assertShipped({ lossRecords: 1 });
    assert.match(story.notes.join(), /^Not shipped: db2.log may be a rotated db.log/);
  });

  test("nor is a compressed generation of that log", async () => {
    await using story = await Story.open();
    await story.write("db.log", HEADER);
    await story.start("db.log");
    await story.whileDown(async () => {
      await story.writeForeign("web.log", HEADER);
      await story.writeForeign("web.log");
      await story.move("web.log", "web.log.1.gz");
      await story.writeForeign("web.log", HEADER);
      await story.move("db.log", "far/away/db.log");
      await story.write("db.log");
    });
    await story.assertShipped({ lossRecords: 1 });
  });

  test("but a copy with such a name is read if more than a header is the same", async () => {
    await using story = await Story.open();
    await story.write("db.log", HEADER.repeat(100));
    await story.start("db.log");
    await story.whileDown(async () => {
      await story.write("db.log");
      copyTruncate(story.fixture.path("db.log"), story.fixture.path("db2.log"));
      await story.write("db.log");
    });
    await story.assertShipped();
  });
});

suite("the rotated files of a log in a folder below only get a note, while that log has no live file", () => {
  for (const own of [undefined, "old/access.log.1", "access.log-20261221"]) {
    test(own === undefined ? "our log is not rotated" : `our log is rotated to ${own}`, async () => {
      await using story = await Story.open();
      await story.write("access.log");
      await story.start("access.log");
      await story.whileDown(async () => {
        await story.writeForeign("site/access.log");
        await story.move("site/access.log", "site/access.log.1");
        if (own !== undefined) await story.move("access.log", own);
        await story.write("access.log");
      });
      await story.assertShipped();
      assert.match(story.notes.join(), /^Not shipped: site\/access.log.1 may be/);
    });
  }
});

suite("the dated generations of a numbered sibling are not shipped", () => {
  for (const separator of ["", "-"]) {
    for (const isLive of [true, false]) {
      const dated = (stem: string, day: number) => `${stem}${separator}2026122${day}.log`;
      const sibling = `app${separator}2`;
      test(`${dated(sibling, 1)}, ${isLive ? "beside" : "without"} its live file`, async () => {
        await using story = await Story.open();
        await story.write("app.log");
        await story.start("app.log");
        await story.whileDown(async () => {
          for (const day of [1, 2]) {
            await story.writeForeign(`${sibling}.log`);
            await story.move("app.log", dated("app", day));
            await story.move(`${sibling}.log`, dated(sibling, day));
            if (isLive) await story.writeForeign(`${sibling}.log`);
            await story.write("app.log");
          }
        });
        await story.assertShipped();
        if (isLive) assert.doesNotMatch(story.notes.join(), /2026/);
      });
    }
  }
});

for (const stranger of ["app.log.1", "app.log.2026-12-25"]) {
  test(`a new ${stranger} only gets a note if the live file has just grown`, async () => {
    await using story = await Story.open();
    await story.write("app.log");
    await story.start("app.log");
    await story.whileDown(async () => {
      await story.writeForeign(stranger);
      await story.write("app.log");
    });
    await story.assertShipped();
    assert.equal(story.notes.length, 1);
  });
}
