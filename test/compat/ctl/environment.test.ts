import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { type RunningStore, STORES } from "../../support/etcd/stores.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

suite("logctl environment variables", () => {
  let store: RunningStore;
  before(async () => {
    store = await (STORES[1] ?? assert.fail("no store")).start();
    assert.equal((await logctl(["put", "key", "value"], store)).code, 0);
  });
  after(() => store[Symbol.asyncDispose]());
  const get = async (env: Readonly<Record<string, string>>, args: readonly string[] = []) => {
    const { code, stdout, stderr } = await logctl(["get", "key", ...args], { endpoint: store.endpoint, env });
    return { code, stdout: stdout.toString(), stderr };
  };

  const REFUSED = [
    ["ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "no"],
    ["ETCDCTL_HEX", "maybe"],
    ["ETCDCTL_DIAL_TIMEOUT", "5"],
    ["ETCDCTL_COMMAND_TIMEOUT", "0s"],
  ] as const;
  for (const [name, value] of REFUSED) {
    test(`${name}=${value} is rejected with the variable's name`, async () => {
      const { code, stdout, stderr } = await get({ [name]: value });
      assert.deepEqual([code, stdout], [2, ""]);
      assert.ok(stderr.startsWith(`Error: invalid argument "${value}" for ${name}: `), stderr);
    });
  }

  test("line endings, spaces and quotes around a value are ignored", async () => {
    const expected = { code: 0, stdout: "\\x6b\\x65\\x79\n\\x76\\x61\\x6c\\x75\\x65\n", stderr: "" };
    for (const quoted of [(text: string) => `${text}\r`, (text: string) => ` "${text}" `]) {
      const env = {
        ETCDCTL_ENDPOINTS: quoted(`${store.endpoint},`),
        ETCDCTL_HEX: quoted("true"),
        ETCDCTL_COMMAND_TIMEOUT: quoted("20s"),
        ETCDCTL_WRITE_OUT: quoted("simple"),
      };
      assert.deepEqual(await get(env), expected);
    }
  });

  test("--flag=false overrides a variable set to true", async () => {
    const { stdout } = await get({ ETCDCTL_HEX: "true" }, ["--hex=false"]);
    assert.equal(stdout, "key\nvalue\n");
  });

  test("--flag=no is rejected", async () => {
    const { code, stderr } = await get({}, ["--hex=no"]);
    const reason = 'strconv.ParseBool: parsing "no": invalid syntax';
    assert.deepEqual([code, stderr], [2, `Error: invalid argument "no" for "--hex" flag: ${reason}\n`]);
  });

  test("a likely misspelled variable gets a warning", async () => {
    const { code, stderr } = await get({ ETCDCTL_ENDPOINT: "127.0.0.1:1", ETCDCTL_API: "3", ETCDCTL_X: "" });
    const warning =
      "Warning: unknown environment variable ETCDCTL_ENDPOINT, did you mean ETCDCTL_ENDPOINTS?\n";
    assert.deepEqual([code, stderr], [0, warning]);
  });
});
