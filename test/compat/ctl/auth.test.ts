import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import { Connection } from "../../../store/client/connection.ts";
import { parseEndpoint } from "../../../store/client/endpoint.ts";
import { clientLimits } from "../../../store/client/limits.ts";
import { METHODS } from "../../../store/client/method.ts";
import { logctlOnTerminal } from "../../support/ctl/on-terminal.ts";
import { type RunningStore, STORES } from "../../support/etcd/stores.ts";
import { freePort } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

for (const { name, start } of STORES) {
  suite(`logctl connection options and authentication on ${name}`, () => {
    let store: RunningStore;
    let endpoint: string;

    const outputOf = async (...args: string[]) => {
      const { code, stdout, stderr } = await logctl(args, { endpoint });
      return `${code} ${stdout}${stderr}`;
    };

    before(async () => {
      store = await start(["--bcrypt-cost=4"]);
      endpoint = store.endpoint;
    });
    after(() => store[Symbol.asyncDispose]());

    test("--max-request-bytes and --max-recv-bytes limit the message size", async () => {
      assert.match(
        await outputOf("put", "large", "x".repeat(200), "--max-request-bytes=100"),
        /^1 Error: .*larger than/,
      );
      assert.equal(await outputOf("put", "large", "x".repeat(200)), "0 OK\n");
      assert.match(await outputOf("get", "large", "--max-recv-bytes=100"), /^1 Error: .*larger than/);
    });

    test("defrag continues with the next member after an unreachable one", async () => {
      assert.match(
        await outputOf("defrag", "--cluster"),
        new RegExp(`^0 Finished defragmenting etcd member\\[${endpoint}\\]. took \\S+\n$`),
      );
      const unreachable = `127.0.0.1:${await freePort()}`;
      const both = await outputOf("defrag", `--endpoints=${unreachable},${endpoint}`, "--command-timeout=3s");
      assert.match(
        both,
        new RegExp(
          `^1 Finished .*\nFailed to defragment etcd member\\[${unreachable}\\]. took \\S+ \\(context deadline exceeded: .*\\)\n$`,
        ),
      );
    });

    test("a password prompt does not echo, and supports backspace", async () => {
      const { code, output } = await logctlOnTerminal(
        ["user", "add", "root", `--endpoints=${endpoint}`],
        { ready: "Password of root: ", keys: "secrez\x7ft\r" },
        { ready: "confirmation: ", keys: "secret\r" },
      );
      assert.deepEqual(
        [code, output],
        [0, "Password of root: \r\nType password of root again for confirmation: \r\nUser root created\r\n"],
      );
      assert.equal(await outputOf("auth", "enable"), "0 Authentication Enabled\n");
    });

    test("terminal echo is restored after a password prompt", async () => {
      const { code, output } = await logctlOnTerminal(
        ["txn", "-i", "--user=root", `--endpoints=${endpoint}`],
        { ready: "Password: ", keys: "secret\r" },
        { ready: "compares:", keys: "\rget a\r\r\r" },
      );
      assert.equal(code, 0);
      assert.match(output, /^Password: \r\ncompares:.*get a.*SUCCESS/s);
    });

    test("Ctrl-C cancels a prompt", async () => {
      const { code } = await logctlOnTerminal(["get", "a", "--user=root", `--endpoints=${endpoint}`], {
        ready: "Password: ",
        keys: "se\x03",
      });
      assert.equal(code, 130);
    });

    test("defrag --cluster prompts for the password only once", async () => {
      const { code, stdout } = await logctl(["defrag", "--cluster", "--user=root"], {
        endpoint,
        stdin: "secret\n",
      });
      assert.equal(code, 0);
      assert.match(stdout.toString(), /^Password: \nFinished .*\n$/);
    });

    test("a prompt without input is a usage error", async () => {
      const message = "Error: --user root requires a password: use --user root:PASSWORD or --password\n";
      assert.equal(await outputOf("get", "a", "--user=root"), `2 Password: \n${message}`);
    });

    test("--auth-jwt-token uses a token that was obtained elsewhere", async () => {
      const connection = new Connection(parseEndpoint(endpoint), { limits: clientLimits({}), tls: {} });
      const call = { timeoutMs: 30_000, signal: AbortSignal.timeout(60_000), metadata: new Metadata() };
      await connection.settled(call);
      const { token } = await connection.unary(
        METHODS.authenticate,
        { name: "root", password: "secret" },
        call,
      );
      connection.close();
      assert.equal(await outputOf("put", "a", "1", `--auth-jwt-token=${token}`), "0 OK\n");
      assert.equal(
        await outputOf("get", "a", "--auth-jwt-token=other"),
        "1 Error: etcdserver: invalid auth token\n",
      );
    });
  });
}
