import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { errorMessage } from "../../../base/errors.ts";
import { checkConfig } from "../../../ctl/fleet/lists/check-config.ts";
import { readLists } from "../../../logagent/control/config/entry-checks.ts";
import { publishedRules } from "../../../logagent/control/status/build-status.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import {
  AGENT_IP,
  CONFIG_KEY,
  type HarnessAgent,
  type HarnessStore,
  openClient,
  startAgent,
  startLogstore,
} from "../../support/harness.ts";
import { eventually, runBin } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import { ownList } from "../../unit/logagent/control/config/own-list.ts";

const variable = (name: string) => `\${${name}}`;
const signal = AbortSignal.timeout(120_000);

suite("logctl put validates a collect config against the agent's status", () => {
  let store: HarnessStore;
  let agent: HarnessAgent;
  let client: StoreClient;
  let endpoint: string;

  before(async () => {
    store = await startLogstore();
    endpoint = store.endpoint;
    client = openClient(endpoint);
    const more = { variables: { env: "prod", long: "x".repeat(101) } };
    agent = await startAgent({ endpoint, sink: { type: "stdout" }, more });
    await eventually(async () => assert.notEqual(await status(), undefined));
  });
  after(async () => {
    client.close();
    await agent[Symbol.asyncDispose]();
    await store[Symbol.asyncDispose]();
  });

  const status = async () => {
    const { kv } = await client.get(`/logagent/${AGENT_IP}/status`, { signal });
    return kv?.value.toString();
  };
  const put = (entry: object, { key = CONFIG_KEY, flags = [] as readonly string[] } = {}) =>
    logctl(["put", key, JSON.stringify([entry]), ...flags], { endpoint });

  test("refuses a path outside the agent's allow list, unless --force is given", async () => {
    const entry = { path: "/etc/hostname", topic: "t" };
    const refused = await put(entry);
    assert.equal(refused.code, 1);
    assert.match(
      refused.stderr,
      /entry 1 \("\/etc\/hostname"\): the path is not covered by the allow option, expected a path /,
    );
    assert.equal((await client.get(CONFIG_KEY, { signal })).kv, undefined);
    assert.equal((await put(entry, { flags: ["--force"] })).code, 0);
  });

  test("refuses an unknown variable, and lists the known ones", async () => {
    const { code, stderr } = await put({ path: `${agent.logs}/a`, topic: variable("hostnam") });
    assert.equal(code, 1);
    const known = ["hostname", "ip", "env", "long"].map(variable).join(", ");
    assert.ok(
      stderr.includes(`has the unknown variable ${variable("hostnam")}, expected one of ${known}`),
      stderr,
    );
  });

  test("puts a valid config, which the agent then runs", async () => {
    const entry = { path: `${agent.logs}/${variable("long")}/*`, topic: `app-${variable("ENV")}` };
    const { code, stderr } = await put(entry);
    assert.deepEqual([code, stderr], [0, ""]);
    await eventually(async () => assert.match(await agent.tasks(), /"app-prod"/));
  });

  test("skips the check if the agent does not publish its rules", async () => {
    const { accepts, ...older } = JSON.parse((await status()) ?? "");
    assert.deepEqual(accepts.allow, [`${agent.logs}/**`]);
    await client.put("/logagent/older/status", JSON.stringify(older), { signal });
    const entry = { path: "/etc/hostname", topic: variable("hostnam") };
    for (const name of ["older", "nobody"]) {
      const { code, stderr } = await put(entry, { key: `/logagent/${name}/collect_config` });
      assert.deepEqual([code, stderr], [0, ""], name);
    }
  });

  test("loads none of the checks for a key that belongs to no agent", async () => {
    const trace = import.meta.resolve("../../support/ctl/print-modules.js");
    const env = { NODE_OPTIONS: `--import=${trace}`, ETCDCTL_ENDPOINTS: endpoint };
    const { code, stdout } = await runBin("logctl", ["put", "key", "value"], { env, fromSource: true });
    assert.equal(code, 0);
    assert.match(stdout, /\/ctl\/fleet\/guards\/guard-put\.ts$/m);
    assert.doesNotMatch(stdout, /check-config|list-checks|agent-status|\/base\/patterns\/glob/);
  });
});

test("checkConfig() gives the same result as the agent for each config", () => {
  const variables = { env: "prod", dots: "..", star: "a*", space: "a b", long: "y".repeat(101) };
  const config = { ip: "auto", allow: ["/var/log/**", "/srv/{a,b}/*.log", "/run/prod/*"], variables };
  const rules = {
    allow: config.allow,
    variables: new Map(Object.entries({ hostname: "h", ip: "w", ...variables })),
  };
  const accepts = publishedRules(rules);
  const paths = [
    "/var/log/a",
    "/var/log/**/*.log",
    "/srv/a/x.log",
    "/srv/c/x.log",
    "/etc/passwd",
    "/var/log/{a",
  ];
  paths.push(...["env", "dots", "star", "long", "none"].map((name) => `/run/${variable(name)}/x`));
  const topics = ["t", ...["ENV", "space", "long", "none"].map((name) => `t-${variable(name)}`)];
  const errorOf = (read: () => unknown) => {
    try {
      read();
      return "";
    } catch (error) {
      return errorMessage(error);
    }
  };
  for (const first of paths) {
    for (const topic of topics) {
      for (const excludePaths of [[], ["/var/log/x["], [`/run/${variable("none")}`]]) {
        const value = Buffer.from(
          JSON.stringify([
            { path: first, topic, excludePaths },
            { path: "/run/prod/x", topic: "t" },
          ]),
        );
        const byAgent = errorOf(() => readLists(ownList(value), config, { ip: "w" }));
        const byPut = errorOf(() => checkConfig(value, accepts));
        // A value that the status omits is left for the agent to check.
        if (!value.includes(variable("long"))) assert.equal(byPut, byAgent);
        else if (byAgent === "") assert.equal(byPut, "");
      }
    }
  }
});
