import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import type { AxeResults } from "axe-core";
import { type BrowserContext, type Browser as Chromium, chromium, type Page } from "playwright-core";
import { ensureChromium } from "../../../support/deps/chromium.js";

const SCREENSHOTS = path.resolve(import.meta.dirname, "../../../../.cache/screenshots");
/** Timeout of each Playwright wait. It allows for a machine that is ten times slower than usual. */
const WAIT_MS = 60_000;
export const DESKTOP = { width: 1280, height: 800 } as const;
export const PHONE = { width: 390, height: 844 } as const;
/** Disables update checks and name resolution, so that tests stay on this machine. */
const FLAGS = [
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--no-proxy-server",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.*, EXCLUDE ::1",
];

export interface TabOptions {
  readonly colorScheme?: "light" | "dark";
  readonly viewport?: { readonly width: number; readonly height: number };
  /** Screenshot pixels per CSS pixel. */
  readonly deviceScaleFactor?: number;
  /** For a console with a test certificate. */
  readonly ignoreHTTPSErrors?: boolean;
}

/** A real Chromium. It is slow to start, so each test file has one, with a tab per test. */
export class Browser implements AsyncDisposable {
  readonly chromium: Chromium;

  private constructor(started: Chromium) {
    this.chromium = started;
  }

  /** Chromium exits with this process at the latest, because its pipe closes. */
  static async start(): Promise<Browser> {
    const { program, env } = await ensureChromium();
    const options = { executablePath: program, args: FLAGS, env: { ...process.env, ...env } };
    return new Browser(await chromium.launch(options));
  }

  /** Each tab has its own cookies and cache, like a separate user. */
  async open(url: string, options: TabOptions = {}): Promise<Tab> {
    const same = { viewport: DESKTOP, locale: "en-US", timezoneId: "UTC" };
    const context = await this.chromium.newContext({ ...same, ...options });
    context.setDefaultTimeout(WAIT_MS);
    const tab = new Tab(await context.newPage(), new URL(url).origin);
    await logViolations(context);
    await tab.page.goto(url);
    return tab;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.chromium.close();
  }
}

/**
 * A monitored page. Disposing it fails the test if the page violated its content security policy, threw, logged an
 * error, opened a dialog, or made a cross-origin request.
 */
export class Tab implements AsyncDisposable {
  readonly page: Page;
  readonly #faults: string[] = [];

  constructor(page: Page, origin: string) {
    this.page = page;
    page.on("pageerror", (error) => this.#faults.push(`the page threw ${error.stack ?? error.message}`));
    page.on("crash", () => this.#faults.push("the page crashed"));
    page.on("console", (message) => {
      // Chromium logs every 4xx or 5xx response and every broken stream. The page must handle those.
      if (message.type() === "error" && !message.text().startsWith("Failed to load resource"))
        this.#faults.push(`the page logged: ${message.text()}`);
    });
    page.on("dialog", (dialog) => {
      const isLeaving = dialog.type() === "beforeunload";
      if (!isLeaving) this.#faults.push(`the page opened a dialog: ${dialog.message()}`);
      (isLeaving ? dialog.accept() : dialog.dismiss()).catch(() => undefined);
    });
    page.context().on("request", (request) => {
      if (new URL(request.url()).origin !== origin) this.#faults.push(`the page asked for ${request.url()}`);
    });
  }

  /** Fails with all axe-core violations in the current page. */
  async assertAccessible(): Promise<void> {
    // Scripts evaluated through the debugger bypass the page's CSP, which stays in force.
    if (await this.page.evaluate("typeof axe === 'undefined'"))
      await this.page.evaluate(
        readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8"),
      );
    const { violations } = await this.page.evaluate<AxeResults>(
      "axe.run({ preload: false, resultTypes: ['violations'] }).then(({ violations }) => ({ violations }))",
    );
    const found = violations.flatMap(({ id, nodes }) =>
      nodes.map(({ html, failureSummary }) => `${id}: ${html}\n${failureSummary}`),
    );
    assert.deepEqual(found, []);
  }

  /** Writes .cache/screenshots/NAME.png, and returns its path. */
  async screenshot(name: string, { fullPage = false } = {}): Promise<string> {
    const file = path.join(SCREENSHOTS, `${name}.png`);
    // Playwright would inject styles to hide the caret.
    await this.page.screenshot({ path: file, fullPage, caret: "initial" });
    return file;
  }

  /** Writes NAME-light.png, NAME-dark.png and NAME-phone.png. Leaves the tab in light mode at desktop size. */
  async screenshots(name: string): Promise<void> {
    for (const colorScheme of ["dark", "light"] as const) {
      await this.page.emulateMedia({ colorScheme });
      await this.screenshot(`${name}-${colorScheme}`);
    }
    await this.page.setViewportSize(PHONE);
    await this.screenshot(`${name}-phone`, { fullPage: true });
    await this.page.setViewportSize(DESKTOP);
  }

  /** Returns and clears the faults so far, for a test that expects them. */
  takeFaults(): readonly string[] {
    return this.#faults.splice(0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.page.context().close();
    assert.deepEqual(this.takeFaults(), []);
  }
}

/** Chromium does not log every CSP violation on its own. */
async function logViolations(context: BrowserContext): Promise<void> {
  await context.addInitScript(`addEventListener("securitypolicyviolation", (event) =>
    console.error("a violation of", event.violatedDirective, "by", event.blockedURI, "in", event.sourceFile))`);
}
