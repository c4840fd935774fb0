/** What is measured inside the page, by its own clock. The scripts are text, because this side knows no DOM. */
import assert from "node:assert/strict";
import type { Page } from "playwright-core";

/** The last one that is drawn. */
const HOST_LINK = `[...document.querySelectorAll('main a[href^="#/host/"]')].at(-1)`;
const SCROLL_MS = 3_000;
const STILL_MS = 1_000;
/** A fast turn of a wheel: each frame has new rows. */
const SCROLL_PIXELS_PER_FRAME = 120;

/** From the start of the navigation, until the frame that has the first host is painted. */
export function firstViewMs(page: Page): Promise<number> {
  return page.evaluate(`new Promise((resolve) => {
    const look = () => (${HOST_LINK} ? setTimeout(() => resolve(performance.now())) : requestAnimationFrame(look));
    requestAnimationFrame(look);
  })`);
}

export async function scrolling(page: Page) {
  const lastHost = () => page.evaluate(`${HOST_LINK}.href`);
  const still = await frameTimes(page, { pixels: 0, forMs: STILL_MS });
  const before = await lastHost();
  const moving = await frameTimes(page, { pixels: SCROLL_PIXELS_PER_FRAME, forMs: SCROLL_MS });
  assert.notEqual(await lastHost(), before, "the list has scrolled");
  const rate = (times: readonly number[]) => (1_000 * times.length) / times.reduce((sum, ms) => sum + ms);
  return {
    framesPerSecond: rate(moving),
    stillFramesPerSecond: rate(still),
    slowestFrameMs: Math.max(...moving),
  };
}

/** What is left after a collection. */
export async function heapMb(page: Page): Promise<number> {
  const session = await page.context().newCDPSession(page);
  await session.send("HeapProfiler.collectGarbage");
  return (await session.send("Runtime.getHeapUsage")).usedSize / 1e6;
}

/** Milliseconds from each frame to the next one. */
function frameTimes(
  page: Page,
  { pixels, forMs }: Readonly<Record<"pixels" | "forMs", number>>,
): Promise<number[]> {
  return page.evaluate(`(async () => {
    const scrolls = (one) => one.scrollHeight > 2 * one.clientHeight && /auto|scroll/.test(getComputedStyle(one).overflowY);
    let list = ${HOST_LINK};
    while (list !== document.scrollingElement && !scrolls(list)) list = list.parentElement;
    const frame = () => new Promise(requestAnimationFrame);
    const moments = [await frame()];
    while (moments.at(-1) - moments[0] < ${forMs}) {
      list.scrollTop += ${pixels};
      moments.push(await frame());
    }
    return moments.slice(1).map((moment, i) => moment - moments[i]);
  })()`);
}
