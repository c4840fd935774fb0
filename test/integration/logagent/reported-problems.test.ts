import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import {
  CONFIG_KEY,
  type HarnessAgent,
  type HarnessStore,
  startAgent,
  startLogstore,
} from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const LONG_WAIT = { timeoutMs: 60_000, intervalMs: 250 };
const BRACKETS = "[shop][sql server].log";

suite("problems reported for an entry that ships nothing", () => {
  const out = temporaryFolder("out");
  let store: HarnessStore;
  let agent: HarnessAgent;

  before(async () => {
    store = await startLogstore();
    agent = await startAgent({ endpoint: store.endpoint, sink: { type: "file", path: out } });
  });
  after(async () => {
    await agent[Symbol.asyncDispose]();
    await store[Symbol.asyncDispose]();
  });

  const write = (name: string, text: string) => {
    const file = path.join(agent.logs, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, text);
    return file;
  };
  const put = (value: string) => logctl(["put", CONFIG_KEY], { endpoint: store.endpoint, stdin: value });
  /** Waits until the agent's row in `logctl agents` matches. */
  const expectProblems = (...problems: readonly RegExp[]) =>
    eventually(async () => {
      const { stdout } = await logctl(["agents"], { endpoint: store.endpoint });
      for (const problem of problems) assert.match(stdout.toString(), problem);
    }, LONG_WAIT);

  test("put and agents warn about a trailing space in a path, and about brackets that miss the literal file name", async () => {
    const list = [
      { path: `${write("a.log", "a\n")} `, topic: "blank" },
      { path: write(BRACKETS, "b\n"), topic: "brackets" },
    ];
    const { code, stderr } = await put(JSON.stringify(list));
    assert.equal(code, 0, stderr);
    assert.match(stderr, /^Warning: entry 1 .*: the path ends with whitespace \(" "\)/m);
    assert.match(stderr, /^Warning: entry 2 .*: "\[shop\]" in the path is a character class/m);
    await expectProblems(
      /entry 1 .*: the path ends with whitespace \(" "\)/,
      /Cannot find a file: .*write ".*\[shop.*sql server.*\.log"/,
    );
  });

  test("agents names an invalid topic, and the lines wait until the config is fixed", async () => {
    write("pods/shop_web/0.log", "shop\n");
    write("pods/my shop_web/0.log", "my shop\n");
    const entry = {
      path: `${agent.logs}/pods/*/*.log`,
      pathPattern: "/pods/(?P<namespace>[^_]+)_",
      topic: "logs-$".concat("{namespace}"),
    };
    assert.equal((await put(JSON.stringify([entry]))).code, 0);
    await expectProblems(/Cannot ship .*my shop_web\/0\.log yet: its topic would be "logs-my shop"/);
    const { pathPattern: _, ...plain } = entry;
    assert.equal((await put(JSON.stringify([{ ...plain, topic: "all" }]))).code, 0);
    const lines = (topic: string) => readFileSync(path.join(out, `${topic}.log`), "utf8");
    await eventually(() => assert.equal(lines("all"), "my shop\n"), LONG_WAIT);
    assert.equal(lines("logs-shop"), "shop\n");
  });

  test("a config with a byte order mark can be put for a live agent, and runs", async () => {
    const list = [{ path: write("marked.log", "marked\n"), topic: "marked" }];
    const { code, stderr } = await put(`\ufeff${JSON.stringify(list)}\r\n`);
    assert.deepEqual([code, stderr], [0, ""]);
    await eventually(async () => assert.match(await agent.tasks(), /"topic":"marked"/), LONG_WAIT);
  });
});
