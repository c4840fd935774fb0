import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { SESSION_IDLE_MS } from "../../../console/server/http/sessions.ts";
import { CHECK_EVERY_MS } from "../../../console/server/http/store-user.ts";
import { FLEETS_MAX } from "../../../console/server/http/users.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { startEtcd } from "../../support/etcd/etcd.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { temporaryFolder } from "../../support/process.ts";
import { Caller } from "../../unit/console/server/http/caller.ts";
import { serve } from "../../unit/console/server/http/console-fixture.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const args = ["--bcrypt-cost=4"];
const STORES = {
  logstore: () => startLogstore({ folder: temporaryFolder("store"), args }),
  etcd: () => startEtcd({ args }),
};

for (const [name, start] of Object.entries(STORES))
  suite(`console authentication on ${name}`, () => {
    let store: Awaited<ReturnType<typeof start>>;
    const asRoot = async (...lines: string[]) => {
      for (const line of lines) {
        const { code, stderr } = await logctl(["--user=root:pw", ...line.split(" ")], store);
        assert.equal(code, 0, `${line}: ${stderr}`);
      }
    };
    /** Adds a user with read permission on the fleet, and logs in. */
    const reader = async (user: string, url: string) => {
      await asRoot(
        `user add ${user}:pw`,
        `role add ${user}`,
        `role grant-permission ${user} read /logagent/ --prefix`,
        `user grant-role ${user} ${user}`,
      );
      const caller = new Caller(url);
      assert.equal((await caller.post("login", { user, password: "pw" })).status, 200);
      return caller;
    };
    before(async () => {
      store = await start();
      await asRoot("put /logagent/a 1", "user add root:pw", "user grant-role root root");
    });
    after(() => store[Symbol.asyncDispose]());

    test("enabling auth takes effect immediately, also for an open page", async () => {
      await using served = await serve(store.endpoint);
      const caller = new Caller(served.url);
      using stream = await caller.follow("keys");
      await stream.shows(/logagent\/a/);
      await asRoot("auth enable");
      await served.advanceUntil(() => assert.ok(stream.hasEnded));
      assert.equal((await caller.refusal()).code, "login");
    });

    test("unauthenticated requests share one auth check against the store", async ({ mock }) => {
      await using served = await serve(store.endpoint);
      const [caller, created] = [new Caller(served.url), mock.method(StoreClient, "create").mock];
      for (let count = 0; count < 5; count++) assert.equal((await caller.refusal()).code, "login");
      assert.equal(created.callCount(), 1);
      served.clock.advance(CHECK_EVERY_MS);
      await caller.refusal();
      assert.equal(created.callCount(), 2);
    });

    test("revoking a permission of a token's user ends its stream", async () => {
      await using first = await serve(store.endpoint);
      await reader("tom", first.url);
      const body = JSON.stringify({ name: "tom", password: "pw" });
      const url = new URL("/v3/auth/authenticate", store.endpoint.replace(/^(?!http)/, "http://"));
      const { token } = (await (await fetch(url, { method: "POST", body })).json()) as { token: string };
      await using served = await serve(store.endpoint, { store: { credentials: { token } } });
      const caller = new Caller(served.url);
      await caller.post("login", { secret: served.url.split("#secret=")[1] });
      using stream = await caller.follow("keys");
      await stream.shows(/logagent\/a/);
      await asRoot("role revoke-permission tom /logagent/ --prefix");
      await served.advanceUntil(() => assert.ok(stream.hasEnded));
      using again = await caller.follow("keys");
      await again.shows(/"code":"denied"/);
    });

    test("a session has its user's permissions until logout or idle timeout", async () => {
      await using served = await serve(store.endpoint);
      const [ann, root] = [await reader("ann", served.url), new Caller(served.url)];
      const { cookie } = await root.post("login", { user: "root", password: "pw" });
      assert.match(cookie, /^logagent-console-\d+=[\w-]{43}; HttpOnly; SameSite=Strict$/);
      assert.equal((await root.post("actions/put", { key: "/logagent/b" })).user, "root");
      assert.equal((await ann.post("actions/put", { key: "/logagent/b" })).code, "denied");
      using stream = await ann.follow("keys");
      await stream.shows(/"user":"ann".*logagent\/b/);
      const old = ann.cookie;
      await ann.post("logout", {});
      await served.advanceUntil(() => assert.ok(stream.hasEnded));
      assert.equal((await ann.refusal({ cookie: old })).code, "login");
      served.clock.advance(SESSION_IDLE_MS);
      assert.equal((await root.refusal()).code, "login");
    });

    test("a wrong password is rejected, even while that user is logged in", async () => {
      await using served = await serve(store.endpoint);
      await reader("bob", served.url);
      await asRoot("user add keyless --no-password");
      for (const user of ["bob", "nobody", "keyless"]) {
        const { status, cookie, message } = await new Caller(served.url).post("login", {
          user,
          password: "no",
        });
        assert.deepEqual([status, cookie, message], [401, undefined, "Incorrect user name or password."]);
      }
    });

    test("revoking a permission ends the stream, and the cached fleet is not served again", async () => {
      await using served = await serve(store.endpoint);
      const caller = await reader("cy", served.url);
      using stream = await caller.follow("keys");
      await stream.shows(/logagent\/a/);
      await asRoot("role revoke-permission cy /logagent/ --prefix");
      await served.advanceUntil(() => assert.ok(stream.hasEnded));
      using again = await caller.follow("keys");
      await again.shows(/"code":"denied"/);
    });

    test("users without read permission do not count against the limit of cached fleets", async () => {
      await using served = await serve(store.endpoint);
      using pages = new DisposableStack();
      for (let count = 0; count <= FLEETS_MAX; count++) {
        const [user, caller] = [`guest${count}`, new Caller(served.url)];
        await asRoot(`user add ${user}:pw`);
        await caller.post("login", { user, password: "pw" });
        const stream = pages.use(await caller.follow("keys"));
        await stream.shows(/"problem"/);
        assert.match(JSON.stringify(stream.frames), /"code":"denied"/);
      }
      using stream = await (await reader("gil", served.url)).follow("keys");
      await stream.shows(/logagent\/a/);
    });

    test("deleting a user or changing its password ends the session", async () => {
      await using served = await serve(store.endpoint);
      const callers = [await reader("di", served.url), await reader("ed", served.url)];
      const streams = await Promise.all(callers.map((caller) => caller.follow("keys")));
      await asRoot("user delete di");
      await logctl(["--user=root:pw", "user", "passwd", "ed", "--interactive=false"], {
        endpoint: store.endpoint,
        stdin: "new\n",
      });
      await served.advanceUntil(() => assert.ok(streams.every(({ hasEnded }) => hasEnded)));
      for (const caller of callers) assert.equal((await caller.refusal()).code, "login");
    });

    test("behind a proxy, login requires TLS and the cookie is Secure", async () => {
      await using served = await serve(store.endpoint);
      const caller = new Caller(served.url);
      const logIn = (origin: string) =>
        caller.post("login", { user: "root", password: "pw" }, { origin, "sec-fetch-site": "same-origin" });
      assert.match((await logIn("http://ops.example")).message, /requires TLS/);
      assert.match((await logIn("https://ops.example")).cookie, /; Secure$/);
      assert.equal(
        (await caller.refusal({ "x-forwarded-for": "192.0.2.1", "x-forwarded-proto": "https" })).code,
        "open",
      );
    });

    test("using the console's own credentials requires its secret", async () => {
      await using served = await serve(store.endpoint, {
        store: { credentials: { user: "root", password: "pw" } },
      });
      const caller = new Caller(served.url);
      assert.equal((await caller.refusal()).code, "secret");
      assert.equal((await caller.post("login", { secret: "" })).code, "secret");
      await caller.post("login", { secret: served.url.split("#secret=")[1] });
      assert.equal((await caller.post("actions/put", { key: "k" })).user, "root");
    });

    test("disabling auth ends all sessions", async () => {
      await using served = await serve(store.endpoint);
      const caller = await reader("flo", served.url);
      using stream = await caller.follow("keys");
      await asRoot("auth disable");
      await served.advanceUntil(() => assert.ok(stream.hasEnded));
      assert.equal((await caller.refusal({ host: "ops.example" })).code, "refused");
    });
  });
