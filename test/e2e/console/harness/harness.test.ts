import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { eventually } from "../../../support/process.ts";
import { Browser } from "./browser.ts";
import { LONG_TIMEOUT } from "./harness.ts";

const PAGE = `<!doctype html><html lang="en"><title>A page</title><main><h1>A page</h1></main></html>`;

test("a Tab detects each kind of fault, and reports none for a correct page", async () => {
  const policy = "default-src 'none'; connect-src http://localhost:*; require-trusted-types-for 'script'";
  await using server = createServer((_request, response) => {
    response.writeHead(200, { "content-type": "text/html", "content-security-policy": policy }).end(PAGE);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await using browser = await Browser.start();
  const tab = await browser.open(`http://127.0.0.1:${port}/`);
  await tab.assertAccessible();
  assert.deepEqual(tab.takeFaults(), []);

  const faults = {
    "void setTimeout(() => { throw new Error('an error'); })": /threw Error: an error/,
    "document.body.setAttribute('style', 'color: red')": /a violation of style-src-attr/,
    "void setTimeout(() => (document.body.innerHTML = '<b>'))": /a violation of require-trusted-types-for/,
    [`void fetch('http://localhost:${port}/', { mode: 'no-cors' })`]: /asked for http:\/\/localhost/,
    "alert('hello')": /opened a dialog: hello/,
  };
  const seen: string[] = [];
  for (const [script, fault] of Object.entries(faults)) {
    await tab.page.evaluate(script);
    await eventually(() => {
      seen.push(...tab.takeFaults());
      assert.match(seen.join("\n"), fault);
    }, LONG_TIMEOUT);
  }

  await tab.page.evaluate("void document.querySelector('main').append(document.createElement('button'))");
  await assert.rejects(tab.assertAccessible(), /button-name/);
  await tab.page.evaluate("console.error('the last error')");
  await assert.rejects(tab[Symbol.asyncDispose](), /the last error/);
});
