import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { StoreClient } from "../../../store/client/client.ts";
import { etcdProgram } from "../../support/etcd/etcd.ts";
import { type RunningStore, STORES } from "../../support/etcd/stores.ts";
import { eventually, startProcess } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const signal = AbortSignal.timeout(120_000);
/** The value of the last event. Once it is printed, the output is complete. */
const LAST = "the-last-value";
const LAST_JSON = Buffer.from(LAST).toString("base64");

for (const { name, start } of STORES) {
  suite(`logctl watch against ${name}`, () => {
    let store: RunningStore;
    let client: StoreClient;
    let endpoint: string;

    before(async () => {
      store = await start();
      endpoint = store.endpoint;
      client = StoreClient.create({ endpoints: [endpoint] });
      await client.put("h/1", "one", { signal });
      await client.put("h/1", "two", { signal });
      await client.delete("h/1", { signal });
      await client.put("h/2", '<&>"\n\u00e9', { signal });
      await client.put("h/3", LAST, { signal });
    });
    after(async () => {
      client.close();
      await store[Symbol.asyncDispose]();
    });

    /** Runs a command until it has printed `until`, and returns its output. */
    async function untilPrinted(args: readonly string[], until: string, stdin = ""): Promise<string> {
      const enough = new AbortController();
      const onOut = (soFar: string) => {
        if (soFar.includes(until)) enough.abort();
      };
      const { code, stdout } = await logctl(args, { endpoint, stdin, signal: enough.signal, onOut });
      assert.equal(code, 0, "an interrupted watch is done");
      return stdout.toString();
    }

    for (const format of ["simple", "json", "fields"]) {
      test(`prints history as etcdctl does, as ${format}`, async () => {
        const args = ["watch", "--rev", "2", "--prefix", "h/", "--prev-kv", "-w", format];
        await using reference = await startProcess(await etcdProgram("etcdctl"), args, {
          env: { ETCDCTL_ENDPOINTS: endpoint },
        });
        const until = format === "json" ? LAST_JSON : LAST;
        const ours = await untilPrinted(args, until);
        await eventually(() => assert.equal(ours, reference.output()));
      });
    }

    test("prints new events", async () => {
      let done = false;
      const printed = untilPrinted(["watch", "now", "--prev-kv"], "DELETE\nnow\nlater\n").finally(() => {
        done = true;
      });
      // Writes before the watch is created are missed, so keep writing.
      while (!done) {
        await client.put("now", "later", { signal });
        await client.delete("now", { signal });
      }
      assert.match(await printed, /DELETE\nnow\nlater\nnow\n\n/);
    });

    test("runs a command for each event, with the event in its environment", async () => {
      const script = 'echo "$ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE $ETCD_WATCH_REVISION"';
      const args = ["watch", "h/3", "--rev", "2", "--", "sh", "-c", script];
      const printed = await untilPrinted(args, `"PUT" "h/3" "${LAST}"`);
      assert.match(printed, new RegExp(`^PUT\nh/3\n${LAST}\n"PUT" "h/3" "${LAST}" \\d+\n$`));
    });

    test("takes the key from the environment, and rejects a conflicting argument", async () => {
      const env = { ETCDCTL_WATCH_KEY: "h/3" };
      const enough = new AbortController();
      const onOut = (soFar: string) => soFar.includes(LAST) && enough.abort();
      const { stdout } = await logctl(["watch", "--rev=2"], { endpoint, env, signal: enough.signal, onOut });
      assert.equal(stdout.toString(), `PUT\nh/3\n${LAST}\n`);
      const twice = await logctl(["watch", "h/3"], { endpoint, env });
      assert.equal(twice.code, 2);
      assert.match(twice.stderr, /^Error: bad number of arguments \(found conflicting environment key\)\n$/);
      const alone = await logctl(["watch"], { endpoint, env: { ETCDCTL_WATCH_RANGE_END: "b" } });
      assert.match(alone.stderr, /ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END="b"/);
    });

    test("-i handles the `progress` command", async () => {
      const enough = new AbortController();
      // The store ignores a progress request while a watch is unsynced, so repeat it.
      async function* input(): AsyncGenerator<Uint8Array> {
        yield Buffer.from("watch quiet\n");
        for (;;) {
          yield Buffer.from("progress\n");
          await client.get("quiet", { signal });
        }
      }
      const { header } = await client.get("quiet", { signal });
      const { stdout } = await logctl(["watch", "-i"], {
        endpoint,
        input: input(),
        signal: AbortSignal.any([signal, enough.signal]),
        onOut: () => enough.abort(),
      });
      assert.ok(stdout.toString().startsWith(`progress notify: ${header.revision}\n`), stdout.toString());
    });

    test("-i starts a watch for each input line, and exits at EOF", async () => {
      const stdin = "watch --rev 2 h/3\nfrob\nwatch 'h/1' --rev=2 --prev-kv\n";
      const { code, stderr } = await logctl(["watch", "-i"], { endpoint, stdin });
      assert.equal(code, 1);
      assert.match(stderr, /^Invalid command frob \(only support watch\)\n/);
      assert.match(stderr, /Error: error reading watch request line: EOF\n$/);
    });
  });
}
