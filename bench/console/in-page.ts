/** Measurements taken inside the page, by its own clock. The scripts are strings because this side has no DOM types. */
import assert from "node:assert/strict";
import type { Page } from "playwright-core";

/** The last rendered host link. */
const HOST_LINK = `[...document.querySelectorAll('main a[href^="#/host/"]')].at(-1)`;
const SCROLL_MS = 3_000;
const STILL_MS = 1_000;
/** A fast wheel scroll, so that every frame has new rows. */
const SCROLL_PIXELS_PER_FRAME = 120;

/** The time from the start of navigation until the first frame with a host is painted. */
export function firstViewMs(page: Page): Promise<number> {
  return page.evaluate(`new Promise((resolve) => {
    const poll = () => (${HOST_LINK} ? setTimeout(() => resolve(performance.now())) : requestAnimationFrame(poll));
    requestAnimationFrame(poll);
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

/** The JavaScript heap in use after a garbage collection. */
export async function heapMb(page: Page): Promise<number> {
  const session = await page.context().newCDPSession(page);
  await session.send("HeapProfiler.collectGarbage");
  return (await session.send("Runtime.getHeapUsage")).usedSize / 1e6;
}

/** Returns the intervals between frames, in milliseconds. */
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
