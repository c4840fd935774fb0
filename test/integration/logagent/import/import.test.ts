import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { eventually, runBin, spawnBin, temporaryFolder } from "../../../support/process.ts";
import type { Comparison } from "./comparison.ts";
import { FILEBEAT } from "./filebeat-cases.ts";
import { FLUENT_BIT } from "./fluent-bit-cases.ts";
import { VECTOR } from "./vector-cases.ts";

const BROKER = "kafka.invalid:9092";

function importInto(folder: string, shipper: string, file: string, ...flags: string[]) {
  return runBin("logagent", ["import", shipper, file, "--out", folder, ...flags], { env: { PREFIX: "" } });
}

/** Runs the imported config with the file sink in place of Kafka. */
function startAgent(folder: string) {
  const env = {
    LOGAGENT_SINK_TYPE: "file",
    LOGAGENT_SINK_PATH: join(folder, "out"),
    LOGAGENT_DATA_DIR: join(folder, "data"),
    LOGAGENT_HTTP: "off",
  };
  return spawnBin("logagent", ["run", "--config", join(folder, "agent.yaml")], {
    env,
    readyLine: "agent is ready",
  });
}

function shipped(folder: string, topic: string): string[] {
  return readFileSync(join(folder, "out", `${topic}.log`), "utf8")
    .split("\n")
    .slice(0, -1);
}

/** The JSON records of a topic, without the fields that depend on the clock or the agent's ID. */
function records(folder: string, topic: string): unknown[] {
  const isVolatile = (key: string) => ["@timestamp", "@metadata", "timestamp", "id"].includes(key);
  return shipped(folder, topic).map((line) =>
    JSON.parse(line, (key, value: unknown) => (isVolatile(key) ? undefined : value)),
  );
}

function writeFiles(files: Readonly<Record<string, string>>): string {
  const folder = temporaryFolder("import");
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text.replaceAll("DIR", folder));
  }
  return folder;
}

const COMPARISONS: readonly Comparison[] = [FILEBEAT, FLUENT_BIT, VECTOR];

for (const { shipper, cases, writeConfig, normalized } of COMPARISONS)
  test(`an imported ${shipper} config ships the records of the real program`, async () => {
    const folder = temporaryFolder("import");
    const { code, stdout } = await importInto(folder, shipper, writeConfig(folder, BROKER));
    assert.equal(code, 0, stdout);
    await using _agent = await startAgent(folder);
    for (const one of cases)
      await eventually(() =>
        assert.deepEqual(
          { [one.name]: shipped(folder, one.name).map((value) => normalized(value, folder, one)) },
          { [one.name]: one.differently ?? one.records },
        ),
      );
  });

test("an imported Filebeat config joins, filters, parses, reshapes and routes", async () => {
  const folder = writeFiles({
    "filebeat.yml": String.raw`
filebeat.inputs:
  - type: log
    paths: [DIR/text.log]
    fields: {topic: text, port: 80}
    tags: [web]
    exclude_lines: ['^DEBUG']
    multiline: {pattern: '^\s', negate: false, match: after, timeout: 100ms}
  - type: filestream
    paths: [DIR/json.log]
    fields: {topic: json, ip: 10.0.0.1}
    fields_under_root: true
    parsers: [{ndjson: {target: ""}}]
    processors:
      - drop_event.when.range.status.lt: 400
      - rename: {fields: [{from: user.name, to: who}]}
      - drop_fields.fields: [log, input]
filebeat.config.inputs.path: inputs.d/*.yml
name: shop
processors:
  - drop_fields: {fields: [ecs, agent]}
output.kafka:
  hosts: [${BROKER}]
  topic: '%{[fields.topic]:other}'
  topics:
    - {topic: alarms, when.and: [{contains.tags: web}, {contains.message: FATAL}]}
    - {topic: '%{[topic]}', when.equals.ip: 10.0.0.1}
`,
    "inputs.d/columns.yml": `
- paths: [DIR/columns.log]
  processors:
    - dissect.tokenizer: "%{level->} %{?skipped} [%{took|integer}] %{text}"
    - include_fields.fields: [dissect]
`,
    "text.log": "DEBUG a\n\nINFO b\n c\nFATAL d\n",
    "json.log": '{"status":200}\n{"status":500,"message":"m","user":{"name":"ann","age":3}}\n',
    "columns.log": "INFO   x [12] paid in full\n",
  });
  const { code, stdout } = await importInto(folder, "filebeat", join(folder, "filebeat.yml"));
  assert.equal(code, 0, stdout);
  await using _agent = await startAgent(folder);
  const host = { name: "shop" };
  const text = { fields: { topic: "text", port: 80 }, tags: ["web"], input: { type: "log" }, host };
  const file = { path: join(folder, "text.log") };
  await eventually(() => {
    assert.deepEqual(records(folder, "text"), [
      { ...text, message: "INFO b\n c", log: { offset: 9, file, flags: ["multiline"] } },
    ]);
    assert.deepEqual(records(folder, "alarms"), [{ ...text, message: "FATAL d", log: { offset: 19, file } }]);
    assert.deepEqual(records(folder, "json"), [
      { status: 500, message: "m", who: "ann", user: { age: 3 }, topic: "json", ip: "10.0.0.1", host },
    ]);
    assert.deepEqual(records(folder, "other"), [
      { dissect: { level: "INFO", took: 12, text: "paid in full" }, host },
    ]);
  });
});

test("an imported Filebeat config follows modules, Docker hints and conditions on the path", async () => {
  const container = (id: string, labels: object) => ({
    [`var/lib/docker/containers/${id.repeat(64)}/${id.repeat(64)}-json.log`]: `${JSON.stringify({ log: `${id}\n`, stream: "stdout", time: "2024-03-04T05:06:07Z" })}\n`,
    [`var/lib/docker/containers/${id.repeat(64)}/config.v2.json`]: JSON.stringify({
      ID: id.repeat(64),
      Name: `/${id}`,
      Config: { Image: "shop", Labels: labels },
    }),
  });
  const folder = writeFiles({
    "filebeat.yml": `
filebeat.config.modules.path: modules.d/*.yml
filebeat.inputs: [{paths: [DIR/app/*.log], pipeline: shop}]
filebeat.autodiscover.providers:
  - type: docker
    hints.enabled: true
    hints.default_config: {type: container, paths: ['DIR/var/lib/docker/containers/\${data.container.id}/*.log']}
processors: [{drop_fields.fields: [ecs, agent, host, input, log.offset, event.timezone]}]
output.kafka:
  hosts: [${BROKER}]
  topic: '%{[event.dataset]:other}'
  topics:
    - {topic: docker, when.has_fields: [container]}
    - {topic: audit, when.contains.log.file.path: audit.log}
`,
    "modules.d/nginx.yml": "- {module: nginx, access.var.paths: [DIR/access.log], error.enabled: false}",
    "access.log": "GET\n",
    "app/audit.log": "login\n",
    "app/web.log": "paid\n",
    ...container("a", { "co.elastic.logs/enabled": "false" }),
    ...container("b", { "team.name": "web" }),
  });
  const { code, stdout } = await importInto(folder, "filebeat", join(folder, "filebeat.yml"));
  assert.equal(code, 0, stdout);
  await using _agent = await startAgent(folder);
  const from = (name: string) => ({ log: { file: { path: join(folder, name) } } });
  await eventually(() => {
    assert.deepEqual(records(folder, "audit"), [{ message: "login", ...from("app/audit.log") }]);
    assert.deepEqual(records(folder, "other"), [{ message: "paid", ...from("app/web.log") }]);
    assert.equal(JSON.parse(shipped(folder, "other")[0] ?? "")["@metadata"].pipeline, "shop");
    assert.deepEqual(records(folder, "nginx.access"), [
      {
        message: "GET",
        ...from("access.log"),
        event: { module: "nginx", dataset: "nginx.access" },
        fileset: { name: "access" },
        service: { type: "nginx" },
      },
    ]);
    assert.deepEqual(records(folder, "docker"), [
      {
        message: "b",
        stream: "stdout",
        ...from(Object.keys(container("b", {}))[0] ?? ""),
        container: { name: "b", image: { name: "shop" } },
        docker: { container: { labels: { team_name: "web" } } },
      },
    ]);
  });
});

test("inputs that share a file get one entry, and the report names the input that loses a file", async () => {
  const folder = writeFiles({
    "filebeat.yml": `
filebeat.inputs:
  - {paths: [DIR/app.log], include_lines: [^INFO], fields.topic: info}
  - {paths: [DIR/app.log], include_lines: [^ERROR], fields.topic: error}
  - {paths: [DIR/app.log], include_lines: [^WARN], fields.topic: warn}
  - {paths: [DIR/*.log], fields.topic: all}
output.kafka: {hosts: [${BROKER}], topic: '%{[fields.topic]}', codec.format.string: '%{[message]}'}
`,
    "app.log": "INFO a\nDEBUG b\nERROR c\nWARN d\n",
    "other.log": "e\n",
  });
  const { code, stdout } = await importInto(folder, "filebeat", join(folder, "filebeat.yml"));
  assert.equal(code, 3, stdout);
  assert.match(stdout, /^unsupported .*inputs\.3\.paths: .*once, by the entry of filebeat\.inputs\.0/m);
  await using _agent = await startAgent(folder);
  await eventually(() =>
    assert.deepEqual(
      ["info", "error", "warn", "all"].map((topic) => shipped(folder, topic)),
      [["INFO a"], ["ERROR c"], ["WARN d"], ["e"]],
    ),
  );
});

test("an imported Vector config ships Vector's records", async () => {
  const folder = writeFiles({
    "vector.toml": `
log_schema.message_key = "text"
[sources.app]
type = "file"
include = ["DIR/app.log"]
file_key = "from"
[sinks.bus]
type = "kafka"
inputs = ["a*"]
bootstrap_servers = "${BROKER}"
topic = "\${TOPIC_THAT_IS_UNSET:-logs}-{{ source_type }}"
encoding = { codec = "json", except_fields = ["source_type"] }
`,
    "app.log": "one\n\n",
  });
  assert.equal((await importInto(folder, "vector", join(folder, "vector.toml"))).code, 0);
  await using _agent = await startAgent(folder);
  const expected = { text: "one", host: hostname(), from: join(folder, "app.log") };
  await eventually(() =>
    assert.deepEqual(records(folder, "logs-file"), [expected, { ...expected, text: "" }]),
  );
});

test("import exits with 3 if it wrote an incomplete config, and with 1 if it wrote nothing", async () => {
  const output = `output.kafka: {hosts: [${BROKER}], topic: t}\n`;
  const folder = writeFiles({
    "script.yml": `filebeat.inputs: [{paths: [DIR/a.log]}]\nprocessors: [{script.source: x}]\n${output}`,
    "tcp.yml": `filebeat.inputs: [{type: tcp}]\n${output}`,
  });
  const convert = (name: string, ...flags: string[]) =>
    importInto(folder, "filebeat", join(folder, name), ...flags);
  assert.equal((await convert("tcp.yml")).code, 1);
  assert.ok(!existsSync(join(folder, "agent.yaml")));

  const incomplete = await convert("script.yml");
  assert.equal(incomplete.code, 3);
  assert.match(incomplete.stdout, /^unsupported .*script\.yml:2 processors\.0\.script\.source/m);
  assert.equal((await runBin("logagent", ["check", "--config", join(folder, "agent.yaml")])).code, 0);

  assert.equal((await convert("script.yml")).code, 1);
  assert.equal((await convert("script.yml", "--force")).code, 3);
});
