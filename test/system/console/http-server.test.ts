import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { after, before, suite, test } from "node:test";
import type { TLSSocket } from "node:tls";
import { BODIES_BYTES_MAX } from "../../../console/server/http/messages.ts";
import type { ConsoleModule, RequestContext } from "../../../console/server/http/module.ts";
import { ACTION_BYTES_MAX, REQUESTS_MAX } from "../../../console/server/http/routes.ts";
import { LINGER_MS } from "../../../console/server/http/store-user.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { Certificates } from "../../support/certificates.ts";
import { type HarnessStore, startLogstore } from "../../support/harness.ts";
import { eventually, freePort, temporaryFolder } from "../../support/process.ts";
import { Caller, LONG_TIMEOUT } from "../../unit/console/server/http/caller.ts";
import { serve } from "../../unit/console/server/http/console-fixture.ts";

suite("a console for a store without users", () => {
  let store: HarnessStore;
  before(async () => {
    store = await startLogstore();
  });
  after(() => store[Symbol.asyncDispose]());

  test("serves its page with a strict CSP, and returns 304 for a matching ETag", async () => {
    await using served = await serve(store.endpoint);
    const response = await fetch(served.url);
    assert.equal(await response.text(), "<!doctype html>");
    assert.match(
      response.headers.get("content-security-policy") ?? "",
      /^default-src 'none'; script-src 'self'; .*frame-ancestors 'none'/,
    );
    const headers = { "if-none-match": response.headers.get("etag") ?? "" };
    assert.equal((await new Caller(served.url).send("page.js", { headers })).statusCode, 304);
  });

  test("runs an action, and passes the decoded path and query to a feed", async () => {
    await using served = await serve(store.endpoint);
    const caller = new Caller(served.url);
    assert.equal((await caller.post("actions/put", { key: "/logagent/a" })).status, 200);
    using stream = await caller.follow("keys/a%2Fb?path=x");
    await stream.shows(/"path":\["a\/b"\],"query":"path=x","keys":\["\/logagent\/a"\]/);
    await caller.follow("nothing").then((other) => other.shows(/"code":"missing"/));
  });

  test("explains what is wrong with a request", async () => {
    await using served = await serve(store.endpoint);
    const caller = new Caller(served.url);
    assert.match((await caller.post("actions/put", { key: 1 })).message, /^key: /);
    assert.match((await caller.post("actions/put", "{")).message, /not valid JSON/);
    assert.match((await caller.post("actions/put", " ".repeat(ACTION_BYTES_MAX + 1))).message, /larger than/);
    assert.equal((await caller.post("actions/constructor", {})).status, 404);
    assert.match(
      (await caller.post("login", { user: "a", password: "b" })).message,
      /authentication is disabled/,
    );
    assert.equal((await caller.send("api/stream/keys/%")).statusCode, 400);
  });

  test("refuses cross-site requests, unknown host names and proxies", async () => {
    await using served = await serve(store.endpoint);
    const caller = new Caller(served.url);
    const put = async (headers: Record<string, string>) =>
      (await caller.post("actions/put", { key: "k" }, headers)).status;
    assert.equal(await put({ "content-type": "text/plain" }), 400);
    assert.equal(await put({ origin: "http://127.0.0.1:1" }), 403);
    assert.equal((await caller.refusal({ "sec-fetch-site": "same-site" })).code, "refused");
    assert.match(
      (await caller.refusal({ host: "rebound.example" })).message,
      /accepts only direct connections/,
    );
    assert.match(
      (await caller.refusal({ "x-forwarded-for": "192.0.2.1" })).message,
      /accepts only direct connections/,
    );
    assert.equal((await caller.refusal({ host: "localhost:8000" })).code, "open");
  });

  test("applies backpressure to a feed for a slow client, and then disconnects it", async () => {
    const feed = { given: 0, hasEnded: false };
    async function* flood() {
      using _end = { [Symbol.dispose]: () => Object.assign(feed, { hasEnded: true }) };
      for (; ; feed.given += 1) yield "x".repeat(2 ** 20);
    }
    await using served = await serve(store.endpoint, { modules: [{ feeds: { flood } }] });
    const response = await new Caller(served.url).send("api/stream/flood");
    assert.equal(response.headers["x-accel-buffering"], "no");
    await served.advanceUntil(() => assert.ok(feed.hasEnded));
    assert.ok(feed.given < 64, `${feed.given} MiB`);
    response.destroy();
  });

  test("restarts a failed feed, and sends heartbeats while idle", async () => {
    let starts = 0;
    async function* shaky() {
      if (++starts === 1) throw new Error("not yet");
      yield "whole";
    }
    await using served = await serve(store.endpoint, { modules: [{ feeds: { shaky } }] });
    using stream = await new Caller(served.url).follow("shaky");
    await served.advanceUntil(() =>
      assert.match(JSON.stringify(stream.frames), /"hello".*"not yet".*"whole".*"beat"/),
    );
  });

  test("shares one fleet cache, and drops it after it has been unused for a while", async () => {
    const kept: (RequestContext & Disposable)[] = [];
    const module: ConsoleModule = { actions: { keep: async (context) => kept.push(context.detach()) } };
    await using served = await serve(store.endpoint, { modules: [module] });
    for (const _ of [1, 2]) await new Caller(served.url).post("actions/keep", {});
    const [fleet, other] = await Promise.all(kept.map((context) => context.fleet()));
    assert.equal(fleet, other);
    served.clock.advance(2 * LINGER_MS);
    await kept[0]?.client.put("k", "", kept[0]);
    assert.equal(fleet?.hasEnded, false);
    for (const context of kept) context[Symbol.dispose]();
    served.clock.advance(LINGER_MS);
    await served.advanceUntil(() => assert.ok(fleet?.hasEnded));
  });

  test("limits the number of open streams, and frees a slot when one closes", async () => {
    await using served = await serve(store.endpoint);
    const caller = new Caller(served.url);
    const streams = await Promise.all(
      Array.from({ length: REQUESTS_MAX.ofUser }, () => caller.follow("keys")),
    );
    assert.equal((await caller.refusal()).code, "busy");
    streams[0]?.[Symbol.dispose]();
    await eventually(async () => assert.equal((await caller.refusal()).code, "open"), LONG_TIMEOUT);
  });

  test("limits the total body size of concurrent actions, but still accepts a small one", async () => {
    const [done, begun] = [Promise.withResolvers<void>(), { count: 0 }];
    const wait = () => {
      begun.count += 1;
      return done.promise;
    };
    await using served = await serve(store.endpoint, { modules: [{ actions: { wait } }] });
    const caller = new Caller(served.url);
    const post = (bytes: number) => caller.post("actions/wait", "{}".padEnd(bytes));
    const large = Array.from({ length: BODIES_BYTES_MAX / ACTION_BYTES_MAX }, () => post(ACTION_BYTES_MAX));
    await eventually(() => assert.equal(begun.count, large.length), LONG_TIMEOUT);
    assert.equal((await post(20_000)).code, "busy");
    assert.equal((await caller.post("actions/put", { key: "k" })).status, 200);
    done.resolve();
    await Promise.all(large);
    assert.equal((await post(20_000)).status, 200);
  });

  test("cancels the store request of a login whose client has disconnected", async ({ mock }) => {
    await using served = await serve(store.endpoint);
    const requested = Promise.withResolvers<AbortSignal>();
    mock.method(StoreClient.prototype, "get", async (_key: string, { signal }: { signal: AbortSignal }) => {
      requested.resolve(signal);
      await once(signal, "abort");
      throw signal.reason;
    });
    const person = new AbortController();
    const login = fetch(`${served.url}api/login`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ user: "ann", password: "pw" }),
      signal: person.signal,
    });
    const signal = await requested.promise;
    person.abort();
    await assert.rejects(login);
    await eventually(() => assert.ok(signal.aborted), LONG_TIMEOUT);
  });

  test("loads a renewed certificate without a restart", async () => {
    const certificates = new Certificates(temporaryFolder("tls"));
    const [tls, renewed] = [certificates.sign("old"), certificates.sign("new")];
    await using served = await serve(store.endpoint, {
      tls,
      listen: [{ host: "127.0.0.1", port: 0, isSecure: true }],
    });
    for (const name of ["cert", "key"] as const) copyFileSync(renewed[name], tls[name]);
    await served.advanceUntil(async () => {
      const response = await new Caller(served.url, readFileSync(certificates.ca.cert)).send("");
      const { subject } = new X509Certificate((response.socket as TLSSocket).getPeerCertificate().raw);
      await text(response);
      assert.equal(subject, "CN=new");
    });
  });
});

test("a console whose store is offline opens a stream, and reports the outage", async () => {
  await using served = await serve(`http://127.0.0.1:${await freePort()}`, {
    store: { limits: { retriesMax: 1 } },
  });
  using stream = await new Caller(served.url).follow("keys");
  await stream.shows(/"code":"store-away"/);
});
