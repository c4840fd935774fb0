/**
 * Runs the whole `npm start` demo as a user sees it. The system suite runs it non-interactively, which takes a third of
 * the time.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { stripVTControlCharacters } from "node:util";
import { Browser } from "../e2e/console/harness/browser.ts";
import { onTerminal } from "../support/ctl/on-terminal.ts";
import { startProcess } from "../support/process.ts";
import { TOUR_LIMIT_MS, tourCommand } from "../system/demo/tour-command.ts";

const LAST_LINE = /The console is at (http:\S+)\s*$/;

test("npm start -- --keep ends with the URL of a console that matches the tour's output", async () => {
  const { args, env } = tourCommand("--keep");
  await using tour = await startProcess(process.execPath, args, {
    env,
    readyLine: LAST_LINE,
    readyTimeoutMs: TOUR_LIMIT_MS,
  });
  const url = LAST_LINE.exec(tour.output())?.[1] ?? assert.fail(tour.output());
  await using browser = await Browser.start();
  {
    await using tab = await browser.open(url);
    const { page } = tab;
    const row = page.getByRole("row").filter({ hasText: "127.0.0.1" });
    await row.getByText("Healthy").waitFor();
    await tab.screenshot("tour-1-fleet");

    await row.getByRole("link").click();
    for (const name of ["app", "api"]) {
      const printed = new RegExp(`Size of the rotated ${name}\\.log: ([1-9].*B)`).exec(tour.output());
      const files = page.getByRole("list", { name: new RegExp(`^Files of .*/${name}\\.log$`) });
      const rotated = files.getByRole("listitem").filter({ has: page.getByText("rotated", { exact: true }) });
      await rotated
        .getByText(`${printed?.[1] ?? assert.fail(tour.output())} shipped`, { exact: true })
        .waitFor();
      assert.deepEqual([await rotated.count(), await files.getByRole("listitem").count()], [1, 2]);
    }
    await page.getByText("previous run did not stop cleanly").waitFor();
    await tab.screenshots("tour-2-host");

    await page.getByRole("link", { name: /^Live tail of .*app\.log$/ }).click();
    await page
      .getByText(/ app #\d+ /)
      .first()
      .waitFor();
    await tab.screenshot("tour-3-tail");

    await page.getByRole("link", { name: "Config", exact: true }).click();
    for (const text of ["add api.log", "remove app.log", "add app.log again"])
      await page.locator("summary").filter({ hasText: text }).waitFor();
    const put = page.locator("details").filter({ has: page.getByText("manual edit", { exact: true }) });
    await put.locator("summary").click();
    await put
      .getByText(/app\.log/)
      .first()
      .waitFor();
    await tab.screenshot("tour-4-history");
  }
  assert.match(tour.output(), LAST_LINE);
  assert.equal((await tour.stop({ timeoutMs: TOUR_LIMIT_MS })).code, 0);
  await assert.rejects(fetch(url));
});

for (const [name, keys] of Object.entries({ Enter: "\r", "Ctrl-C": "\x03" }))
  test(`at a terminal, npm start runs until ${name} and then stops its console`, async () => {
    const { args, env } = tourCommand();
    const turns = [{ ready: "The console is at", keys }];
    const { code, output } = await onTerminal([process.execPath, ...args], turns, {
      env,
      timeoutMs: TOUR_LIMIT_MS,
    });
    const url = /The console is at (http:[\d/.:]+)/.exec(stripVTControlCharacters(output))?.[1];
    assert.equal(code, 0, output);
    await assert.rejects(fetch(url ?? assert.fail(output)));
  });
