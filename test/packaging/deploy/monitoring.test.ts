// Checks deploy/prometheus and deploy/grafana against a scrape of a real agent. promtool evaluates the queries.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { before, suite, test } from "node:test";
import { parse } from "yaml";
import { change, LONG_TIMEOUT, Server } from "../../compat/releases/groups-fixture.ts";
import { promtoolProgram } from "../../support/etcd/monitoring.ts";
import { Scrape } from "../../support/etcd/scrape.ts";
import { openClient, startLogstore } from "../../support/harness.ts";
import { eventually, run, temporaryFolder } from "../../support/process.ts";
import { read, root } from "./deployed-files.ts";

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly summary: string; readonly description: string; readonly runbook: string };
}

interface Panel {
  readonly type: string;
  readonly title: string;
  readonly description?: string;
  readonly datasource?: { readonly uid: string };
  readonly fieldConfig?: { readonly defaults: { readonly unit?: string } };
  readonly targets?: readonly { readonly expr: string; readonly legendFormat?: string }[];
}

interface Dashboard {
  readonly uid: string;
  readonly tags: readonly string[];
  readonly links: readonly { readonly tags: readonly string[] }[];
  readonly templating: { readonly list: readonly { readonly name: string; readonly query: string }[] };
  readonly panels: readonly Panel[];
}

const RULES = (parse(read("deploy/prometheus/alerts.yml")) as { groups: { rules: Rule[] }[] }).groups.flatMap(
  ({ rules }) => rules,
);
const RULE_TESTS = ["deploy/prometheus/alerts.test.yml", "deploy/prometheus/silence.test.yml"];
const FLEET: Dashboard = JSON.parse(read("deploy/grafana/fleet.json"));
const AGENT: Dashboard = JSON.parse(read("deploy/grafana/agent.json"));
const VARIABLES = { job: "logagent", instance: "a", group: "web", __rate_interval: "2m" };

const targetsOf = ({ panels }: Dashboard) => panels.flatMap(({ targets = [] }) => targets);
/** Each query, with the text that displays its labels. */
const QUERIES = [
  ...RULES.map(({ expr, annotations }) => ({ expr, shown: annotations.summary + annotations.description })),
  ...[FLEET, AGENT].flatMap((dashboard) => [
    ...targetsOf(dashboard).map(({ expr, legendFormat = "" }) => ({ expr, shown: legendFormat })),
    ...dashboard.templating.list.flatMap(({ query }) => {
      const [, selector, label] = /^label_values\((.*), (\w+)\)$/.exec(query) ?? [];
      return selector === undefined ? [] : { expr: `count by (${label}) (${selector})`, shown: "" };
    }),
  ]),
];

suite("deploy/prometheus", () => {
  test("promtool accepts the example config, and the rules pass their tests", async () => {
    await promtool("check", "config", path.join(root, "deploy/prometheus/prometheus.yml"));
    await promtool("test", "rules", ...RULE_TESTS.map((file) => path.join(root, file)));
  });

  test("each alert has a test, a severity, a description and an existing runbook", () => {
    const tests = RULE_TESTS.map((file) => read(file)).join("\n");
    for (const { alert, labels, annotations } of RULES) {
      assert.match(tests, new RegExp(`alertname(="|: )${alert}\\b`));
      assert.match(labels.severity, /^(critical|warning|info)$/);
      assert.ok(annotations.summary && annotations.description, alert);
      const [file = "", anchor] = annotations.runbook.split("#");
      const anchors = [...read(file).matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) =>
        heading
          .toLowerCase()
          .replace(/[^\w -]/g, "")
          .replaceAll(" ", "-"),
      );
      assert.ok(anchor === undefined || anchors.includes(anchor), annotations.runbook);
    }
  });

  test("the example drops no metric that a query reads", () => {
    const [{ regex }] = parse(read("deploy/prometheus/prometheus.yml")).scrape_configs[0]
      .metric_relabel_configs;
    for (const metric of QUERIES.flatMap(({ expr }) => metricsIn(expr)))
      assert.doesNotMatch(metric, new RegExp(`^(${regex})$`));
  });
});

suite("deploy/grafana", () => {
  test("each panel has a description and a unit, and queries the selected data source", () => {
    for (const { title, description, fieldConfig, datasource, type } of [...FLEET.panels, ...AGENT.panels])
      assert.ok(
        type === "row" || (description && fieldConfig?.defaults.unit && datasource?.uid === "${datasource}"),
        title,
      );
  });

  test("the dashboards link to each other, and use exactly the variables that they define", () => {
    assert.ok(JSON.stringify(FLEET).includes(`"/d/${AGENT.uid}?`));
    assert.deepEqual([FLEET.links[0]?.tags, AGENT.links[0]?.tags], [AGENT.tags, FLEET.tags]);
    for (const dashboard of [FLEET, AGENT]) {
      const used = [...JSON.stringify(dashboard).matchAll(/\$\{?([a-zA-Z]\w*)/g)].map(([, name]) => name);
      assert.deepEqual(new Set(used), new Set(dashboard.templating.list.map(({ name }) => name)));
    }
  });

  test("the fleet dashboard queries no per-entry series, and always aggregates or limits the agents", () => {
    for (const { expr } of targetsOf(FLEET)) {
      assert.match(
        expr,
        /^(topk\(20, |(count|count_values|sum|max|avg|quantile)(\(| by \((flag|version)\)))/,
      );
      for (const metric of metricsIn(expr))
        assert.doesNotMatch(metric, /^logagent_(bytes|lines|oldest|dead|sink)_/);
    }
  });
});

suite("the scrape of a real agent", () => {
  let scrape: Scrape;

  before(async () => {
    scrape = await scrapeOfFailingAgent();
  });

  test("reports its groups and lists, and keeps the host's totals after a task ends", () => {
    const labelled = (name: string, label: string) => scrape.select(name).map(({ labels }) => labels[label]);
    assert.deepEqual(labelled("logagent_group_member", "agent_group"), ["web", "all"]);
    assert.deepEqual(labelled("logagent_config_list_revision", "list"), ["(own)", "web", "all"]);
    assert.equal(scrape.sum("logagent_config_conflicts"), 1);
    assert.equal(scrape.sum("logagent_lines_acked_total"), 1);
    assert.equal(scrape.sum("logagent_host_lines_acked_total"), 2);
  });

  test("does not count a partial line as unacknowledged, since an idle host may hold one for days", () => {
    assert.equal(scrape.sum("logagent_bytes_behind", { topic: "web" }), "half".length);
    assert.equal(scrape.sum("logagent_oldest_unacked_age_seconds", { topic: "web" }), 0);
  });

  test("has every metric and label that a rule or dashboard uses", () => {
    for (const { expr, shown } of QUERIES) {
      const served = metricsIn(expr).filter((metric) => metric !== "up");
      for (const metric of served) assert.notEqual(scrape.select(metric).length, 0, metric);
      const own = served.flatMap((metric) =>
        scrape.select(metric).flatMap(({ labels }) => Object.keys(labels)),
      );
      const known = ["job", "instance", /count_values\("(\w+)"/.exec(expr)?.[1], ...own];
      for (const label of labelsIn(expr, shown)) assert.ok(known.includes(label), `${label} in ${expr}`);
      for (const [, metric = ""] of expr.matchAll(/(?:rate|increase)\((\w+)/g))
        assert.equal(scrape.types.get(metric), "counter", metric);
    }
  });

  test("returns data for every dashboard query", async () => {
    const target = `job="${VARIABLES.job}",instance="${VARIABLES.instance}"`;
    // Every value is 1, so that panels that show only problems also return data.
    const series = scrape.samples.map(
      ({ name, series }) => `${name}{${target},${/\{(.*)\}/.exec(series)?.[1] ?? ""}}`,
    );
    const input = [...series, `up{${target}}`].map((series) => ({ series, values: "1x5" }));
    input.push({ series: `up{job="${VARIABLES.job}",instance="down"}`, values: "0x5" });
    const expectations = QUERIES.slice(RULES.length).map(({ expr }) => ({
      expr: `group(${expr.replace(/\$(\w+)/g, (_, name: keyof typeof VARIABLES) => VARIABLES[name])})`,
      eval_time: "5m",
      exp_samples: [{ labels: "{}", value: 1 }],
    }));
    const file = path.join(temporaryFolder("promtool"), "test.json");
    writeFileSync(
      file,
      JSON.stringify({ tests: [{ interval: "1m", input_series: input, promql_expr_test: expectations }] }),
    );
    await promtool("test", "rules", file);
  });
});

/** Includes the series that appear only on errors, and the store's own metrics. One topic is blocked by a folder in place of its output file. */
async function scrapeOfFailingAgent(): Promise<Scrape> {
  await using store = await startLogstore();
  using client = openClient(store.endpoint);
  const out = temporaryFolder("out");
  mkdirSync(path.join(out, "blocked.log"));
  await using server = new Server({
    ip: "one",
    groups: ["web"],
    store: { endpoints: [store.endpoint] },
    sink: { type: "file", path: out },
    shutdown: { drainMs: 100 },
  });
  writeFileSync(server.pathOf("a"), "a line\nhalf");
  for (const log of ["b", "c"]) server.write(log, log);
  await change(client, {
    "/logagent/one/collect_config": server.list({ b: "ends" }),
    "/logagent/groups/web/collect_config": server.list({ a: "web" }),
    "/logagent/groups/all/collect_config": server.list({ a: "all" }),
  });
  await server.start();
  await eventually(
    async () => assert.equal((await server.scrape()).sum("logagent_lines_acked_total"), 2),
    LONG_TIMEOUT,
  );
  await change(client, { "/logagent/one/collect_config": server.list({ c: "blocked" }) });
  await server.runs({ a: "web", c: "blocked" }, ["topic-waiting:blocked"]);
  const ofStore = (await (await fetch(`${store.endpoint}/metrics`)).text()).split("\n");
  return new Scrape(
    [(await server.scrape()).text, ...ofStore.filter((line) => /\blogstore_/.test(line))].join("\n"),
  );
}

async function promtool(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await run(await promtoolProgram(), args, { timeoutMs: 240_000 });
  assert.equal(code, 0, stdout + stderr);
}

/** The words of a query that are not functions, keywords, labels or strings. */
function metricsIn(expr: string): readonly string[] {
  const bare = expr
    .replace(/\{[^}]*\}|\[[^\]]*\]|"[^"]*"|\b(by|on) \([^)]*\)/g, " ")
    .replace(/\b(and|or|unless|bool|offset)\b/g, ",");
  return bare.match(/\b[a-z]\w*\b(?!\s*\()/g) ?? [];
}

function labelsIn(expr: string, shown: string): readonly string[] {
  const found = [
    ...expr.matchAll(/(\w+)(?:=~?|![=~])"/g),
    ...expr.matchAll(/\b(?:by|on) \(([^)]*)\)/g),
    ...shown.matchAll(/\{\{(?: \$labels\.)?(\w+)/g),
  ];
  return found.flatMap(([, names = ""]) => names.split(", "));
}
