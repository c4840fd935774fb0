import assert from "node:assert/strict";
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { parse } from "yaml";
import { escapeGlob } from "../../../../../base/patterns/glob.ts";
import { importFilebeat } from "../../../../../logagent/migrate/import/filebeat/import.ts";
import { importFluentBit } from "../../../../../logagent/migrate/import/fluent-bit/import.ts";
import { findLinkTargets } from "../../../../../logagent/migrate/import/target/allow.ts";
import { makePlan } from "../../../../../logagent/migrate/import/target/plan.ts";
import { importVector } from "../../../../../logagent/migrate/import/vector/import.ts";
import { textsOfFile } from "../../../../../logagent/pipeline/rules/path-variables.ts";
import { temporaryFolder } from "../../../../support/process.ts";
import { shippedTexts } from "../../pipeline/parse/parse-fixture.ts";
import {
  convert,
  filebeat,
  fluentBit,
  INPUT,
  KAFKA,
  OUTPUT,
  recordOf,
  TAIL,
  whole,
} from "./convert-fixture.ts";

suite("importFilebeat()", () => {
  test("accepts a legacy encoding in comments, but not in values", () => {
    const withBytes = (line: string) =>
      convert(importFilebeat, {
        "f.yml": Buffer.from(`# \xc8\xd5\xd6\xbe\n${INPUT}${line}\n${OUTPUT}`, "latin1"),
      });
    assert.deepEqual(withBytes("  tags: ['a'] # \xc8\xd5").unsupported, []);
    assert.throws(() => withBytes("  tags: ['a # \xc8\xd5']"), /line 4.*not UTF-8/);
  });

  test("decodes the line and then one of its fields, unless that may overwrite `message`", () => {
    const config = (overwrites: boolean) =>
      filebeat(
        `${INPUT}${OUTPUT}processors:\n- decode_json_fields: {fields: [message], target: ''}\n- decode_json_fields: {fields: [body], target: '', overwrite_keys: ${overwrites}}`,
      );
    const line = { a: 1, body: '{"a":2,"b":3,"message":"inner"}' };
    const { entries, unsupported } = config(false);
    assert.deepEqual(unsupported, []);
    assert.partialDeepStrictEqual(recordOf(entries[0], line), { a: 1, b: 3, message: JSON.stringify(line) });
    assert.match(config(true).everything, /unsupported .* may set message/);
  });

  test("names one layout, and reads document_type as Filebeat 5 does", () => {
    const { notes, entries } = filebeat(
      "filebeat.prospectors: [{paths: [/a/b.log], document_type: web}]\noutput.kafka: {hosts: [k], topic: '%{[type]}'}",
    );
    assert.deepEqual([notes, entries[0].topic], [[], "web"]);
    assert.equal(filebeat(INPUT + OUTPUT).notes.length, 1);
  });

  test("keeps the fields of Filebeat 6 and 7 that the config reads", () => {
    const keyed = (field: string) => filebeat(`${INPUT}${OUTPUT}  key: '%{[${field}]}'`);
    assert.deepEqual(
      [keyed("beat.hostname").entries[0].key, keyed("beat.hostname").notes],
      ["${hostname}", []],
    );
    assert.equal(keyed("agent.hostname").entries[0].key, "${hostname}");
    const routed = filebeat(`${INPUT}${OUTPUT}  topics: [{topic: a, when.contains.source: a.log}]`);
    assert.equal(routed.entries[0].topic, "a");
    assert.equal(
      filebeat(`${INPUT}${OUTPUT}processors: [drop_fields.fields: [beat.name, source]]`).notes.length,
      1,
    );
  });

  test("leaves out the inputs and lines that get no topic", () => {
    const inputs = filebeat(
      `${INPUT}  fields: {t: a}\n- paths: [/b/b.log]\noutput.kafka: {hosts: [k], topic: '%{[fields.t]}'}`,
    );
    assert.deepEqual(
      [inputs.entries.length, inputs.unsupported, inputs.differs],
      [1, [], ["filebeat.inputs.1.paths"]],
    );
    const { entries, unsupported } = filebeat(
      `${INPUT}output.kafka:\n  hosts: [k]\n  topics: [{topic: e, when.contains.message: ERR}, {topic: w, when.contains.message: WARN}]`,
    );
    assert.deepEqual([unsupported, entries[0].include], [[], ["ERR", "WARN"]]);
    assert.deepEqual(
      entries[0].routes.map(({ topic }: { topic: string }) => topic),
      ["e", "w"],
    );
  });

  test("converts the types of parsed fields", () => {
    const { entries, unsupported } = filebeat(
      `${INPUT}  json.keys_under_root: true\n${OUTPUT}processors:\n- convert: {mode: rename, fields: [{from: code, to: status, type: long}]}`,
    );
    assert.deepEqual([unsupported, recordOf(entries[0], { code: "200" }).status], [[], 200]);
  });

  test("converts syslog and journald inputs", () => {
    const { entries, unsupported } = filebeat(`filebeat.inputs:
- {type: syslog, protocol.udp.host: ":514", timezone: "+0200"}
- {type: syslog, format: auto, protocol.tcp: {host: "localhost:514", timeout: 5s}}
- {type: journald, include_matches.match: [_SYSTEMD_UNIT=a.service], syslog_identifiers: [b]}
${OUTPUT}`);
    assert.deepEqual(unsupported, []);
    assert.partialDeepStrictEqual(entries, [
      { syslog: { listen: "udp://0.0.0.0:514" }, timeZone: "+02:00", dropFields: ["process.name"] },
      { syslog: { listen: "tcp://localhost:514" }, schema: "filebeat" },
      { journal: { units: ["a.service"], identifiers: ["b"] } },
    ]);
  });

  test("reads nested and dotted keys, anchors, UTF-16 and CRLF alike", () => {
    const nested =
      "filebeat:\r\n  inputs:\r\n  - <<: &a {paths: [/var/log/a.log]}\r\noutput:\r\n  kafka: {hosts: ['k'], topic: 't'}#x\r\n";
    const saved = convert(importFilebeat, { "f.yml": Buffer.from(`\ufeff${nested}`, "utf16le") });
    assert.deepEqual(
      [saved.entries, saved.agent, saved.unsupported],
      [filebeat(INPUT + OUTPUT).entries, filebeat(INPUT + OUTPUT).agent, []],
    );
  });

  test("uses the last of two equal keys, and reports the first", () => {
    const { entries, unnecessary } = filebeat(`${INPUT}${OUTPUT}  topic: later\n`);
    assert.deepEqual([entries[0].topic, unnecessary], ["later", ["output.kafka.topic"]]);
  });

  test("expands variables, and reports an unset one", () => {
    const text = `${INPUT}  fields: {a: '\${A:one}', b: '\${B}', c: '\${HOSTNAME}'}\noutput.kafka: {hosts: '\${HOSTS}', topic: t}`;
    const { entries, agent, unsupported } = filebeat(text, { HOSTS: '["a:1","b"]' });
    assert.deepEqual(agent.sink.brokers, ["a:1", "b:9092"]);
    assert.deepEqual(entries[0].fields, { a: "one", c: "${hostname}", input: { type: "log" } });
    assert.deepEqual(unsupported, ["filebeat.inputs.0.fields.b"]);
  });

  test("converts a format string to a template, unless Filebeat would drop the records", () => {
    const withFormat = (text: string) =>
      filebeat(`${INPUT}  fields: {env: prod}\n${OUTPUT}  codec.format.string: '${text}'\n`);
    const { entries, unsupported } = withFormat("%{[fields][env]} %{[nothing]:-} %{[message]}");
    assert.deepEqual(unsupported, []);
    assert.deepEqual(shippedTexts(entries[0], 'a "b"'), ['prod - a "b"']);
    for (const text of ["%{[nothing]}", "%{+yyyy} %{[message]}"])
      assert.deepEqual(withFormat(text).unsupported, ["output.kafka.codec.format.string"]);
  });

  test("decodes a field of a JSON line, unless an earlier step has used the parsed fields", () => {
    const decode = "- decode_json_fields: {fields: [body], target: '', overwrite_keys: true}\n";
    const config = (first: string) =>
      filebeat(`${INPUT}  json.keys_under_root: true\n${OUTPUT}processors:\n${first}${decode}`);
    const { entries, unsupported } = config("");
    assert.deepEqual([recordOf(entries[0], { a: 1, body: '{"a":2}' }).a, unsupported], [2, []]);
    assert.equal(config("- drop_fields: {fields: [a]}\n").unsupported.length, 3);
  });

  test("decodes the `log` of Docker's lines for Filebeat 6", () => {
    const { entries, unsupported } = filebeat(
      `filebeat.prospectors:\n- {paths: [/d/*.log], json.keys_under_root: true}\n${OUTPUT}processors:\n- decode_json_fields: {fields: [log], target: ''}`,
    );
    assert.partialDeepStrictEqual(recordOf(entries[0], { log: '{"a":2}', agent: "curl" }), {
      log: '{"a":2}',
      a: 2,
      agent: "curl",
    });
    assert.deepEqual(unsupported, []);
  });

  test("accepts a condition that only limits decoding to JSON lines", () => {
    const when = "when.regexp.message: '^{'";
    const { entries, unsupported } = filebeat(
      `${INPUT}${OUTPUT}processors:\n- decode_json_fields: {${when}, fields: [message], target: ''}\n- drop_fields: {${when}, fields: [message]}`,
    );
    const { a, message } = recordOf(entries[0], { a: 1 });
    const plain = JSON.parse(shippedTexts(entries[0], "plain")[0] ?? "");
    assert.deepEqual([a, message, plain.message, unsupported], [1, undefined, "plain", []]);
  });

  test("dissects the path, if the tokenizer matches every file", () => {
    const withGlob = (glob: string) =>
      filebeat(
        `filebeat.inputs:\n- paths: ['${glob}']\noutput.kafka: {hosts: [k], topic: 'l-%{[dissect.app]}'}\nprocessors:\n- dissect: {field: log.file.path, tokenizer: '/srv/%{app}/%{name}.log'}`,
      );
    const { entries, unsupported } = withGlob("/srv/*/*.log");
    assert.partialDeepStrictEqual(textsOfFile(entries[0], "/srv/shop/a.log"), {
      texts: { topic: "l-shop", fields: { dissect: { app: "shop", name: "a" } } },
    });
    assert.deepEqual(unsupported, []);
    assert.ok(withGlob("/srv/*/*").unsupported.includes("processors.0.dissect.tokenizer"));
  });

  test("doesn't take escaped parentheses in exclude_files for a group", () => {
    const [entry] = filebeat(String.raw`${INPUT}  exclude_files: ['a\(b.*\)\.log$']${"\n"}${OUTPUT}`).entries;
    assert.equal(entry.excludePaths[0], `/**/*a${escapeGlob("(")}b*${escapeGlob(")")}.log`);
  });

  test("recognizes a secret by its variable, its parent's name or its value", () => {
    const fields = `  fields: {a: "\${API_TOKEN}", password: {db: S3CRET}, dsn: "pg://u:S3CRET@db/x", auth: S3CRET, site: eu}\n`;
    const headers = `  headers: [{key: X-Login, value: Bearer S3CRET-S3CRET}]\n`;
    const { everything, unsupported } = filebeat(INPUT + fields + OUTPUT + headers, { API_TOKEN: "S3CRET" });
    assert.doesNotMatch(everything, /S3CRET/);
    assert.equal(unsupported.length, 6);
    assert.match(everything, /"site": "eu"/);
  });

  test("copies no secret to the files or the report", () => {
    const login =
      "  username: u\n  password: hunter2\n  ssl.key: '-----BEGIN hunter2'\n  headers: [{key: Authorization, value: hunter2}]\n";
    const { agent, everything } = filebeat(
      `${INPUT}  fields.token: \${T}\n${OUTPUT}${login}  password=hunter2: 1\n`,
      { T: "hunter2" },
    );
    assert.deepEqual(agent.sink.sasl, {
      mechanism: "plain",
      username: "u",
      passwordFile: "kafka-default.password",
    });
    assert.doesNotMatch(everything, /hunter2/);
  });

  test("names the line of a syntax error without quoting it", () => {
    assert.throws(
      () => filebeat(`${OUTPUT}  password: hunter2: x\n`),
      ({ message }: Error) => /line 4/.test(message) && !/hunter2/.test(message),
    );
  });

  test("gives an input whose lines Filebeat drops for lack of a topic no entry", () => {
    const { entries, unsupported } = filebeat(
      `${INPUT}output.kafka: {hosts: [k], topic: '%{[fields.typo]}'}`,
    );
    assert.deepEqual([entries, unsupported], [[], ["filebeat.inputs.0.paths"]]);
  });

  test("reports that pod metadata changes the file's path", () => {
    const input = "{type: container, paths: ['/var/log/containers/*${data.kubernetes.container.id}.log']}";
    for (const config of [
      "filebeat.inputs: [{type: container, paths: [/var/log/containers/*.log], processors: [add_kubernetes_metadata: ~]}]",
      `filebeat.autodiscover.providers: [{type: kubernetes, templates: [{config: [${input}]}]}]`,
      "filebeat.autodiscover.providers: [{type: kubernetes, hints.enabled: true}]",
    ])
      assert.match(
        filebeat(`${config}\n${OUTPUT}`).everything,
        /^differs .*(paths|enabled): .*log\.file\.path/m,
      );
  });

  test("doesn't ask to export a variable of autodiscover", () => {
    const { everything } = filebeat(`${INPUT}  fields.pod: \${data.kubernetes.pod.name}\n${OUTPUT}`);
    assert.match(everything, /^unsupported .*fields\.pod: .*for each pod/m);
    assert.doesNotMatch(everything, /export/);
  });

  test("reports the default limit of multiline", () => {
    const { everything } = filebeat(`${INPUT}  multiline: {pattern: a, match: after}\n${OUTPUT}`);
    assert.match(everything, /^differs .*multiline\.pattern: .*500 lines/m);
  });

  test("skips a timestamp processor whose field never exists, unless a script may add it", () => {
    const config = (first: string) =>
      filebeat(`${INPUT}${OUTPUT}processors: [${first}{timestamp: {field: time, layouts: [UNIX]}}]`);
    assert.deepEqual([config("").unnecessary.length, config("").unsupported], [2, []]);
    assert.equal(config("{script.source: x}, ").unsupported.length, 3);
  });

  test("converts exclude_files to globs where they are equivalent", () => {
    const globs = (pattern: string) =>
      filebeat(`${INPUT}  exclude_files: ['${pattern}']\n${OUTPUT}`).entries[0].excludePaths;
    assert.deepEqual(globs(String.raw`\.(gz|zip)$`), ["/**/*.gz", "/**/*.zip"]);
    assert.deepEqual(globs(".gz$"), ["/**/*?gz"]);
    assert.deepEqual(globs("debug"), ["/**/*debug*", "/**/*debug*/**/*"]);
    assert.deepEqual(globs("/old/"), ["/**/old/*", "/**/old/*/**/*"]);
    assert.equal(globs(String.raw`\w+$`), undefined);
  });

  test("doesn't apply the options that a filestream input ignores", () => {
    const { entries, unsupported } = filebeat(
      `${INPUT}  type: filestream\n  json.keys_under_root: true\n${OUTPUT}`,
    );
    assert.deepEqual([entries[0].parse, unsupported], [undefined, []]);
  });

  test("doesn't filter by a field that a script may have added", () => {
    const { entries, unsupported } = filebeat(
      `${INPUT}${OUTPUT}processors: [{script.source: x}, {drop_event.when.not.equals.keep: y}]`,
    );
    assert.deepEqual([entries.length, unsupported.length], [1, 2]);
  });

  test("filters by Docker's metadata, and makes a constant key a variable", () => {
    const input = "filebeat.inputs: [{type: container, paths: [/var/lib/docker/containers/*/*.log]}]\n";
    const processors =
      "processors: [{add_docker_metadata: ~}, {drop_event.when.not.equals.container.name: web}]";
    const { entries, agent, unsupported } = filebeat(`${input}${OUTPUT}  key: fixed\n${processors}`);
    assert.deepEqual(
      [entries[0].docker, entries[0].includeWhen, unsupported],
      [true, [{ "docker.name": "web" }], []],
    );
    assert.deepEqual([entries[0].key, agent.variables], ["${key1}", { key1: "fixed" }]);
  });

  test("tells the keys that Filebeat ignores from those that the importer cannot convert", () => {
    const input = `${INPUT}  fileds.a: b\n  json:\n  multiline: {pattern: x, nagate: true, match: after, flush_pattern: y}\n`;
    const { unsupported, unnecessary } = filebeat(
      `${input}${OUTPUT}  retries: 3\n  use_type: true\noutput.elasticsearch:\n`,
    );
    assert.deepEqual(unsupported, ["filebeat.inputs.0.multiline.flush_pattern", "output.kafka.use_type"]);
    assert.equal(unnecessary.length, 5);
  });

  test("reports a processor that it doesn't know, even one without options", () => {
    assert.deepEqual(filebeat(`${INPUT}${OUTPUT}processors: [{add_id: ~}]`).unsupported, [
      "processors.0.add_id",
    ]);
  });

  test("refuses an output without brokers", () => {
    assert.throws(
      () => filebeat(`${INPUT}output.kafka: {host: k, topic: t}`),
      /output\.kafka names no brokers/,
    );
  });

  test("applies the stock processors to JSON lines", () => {
    const processors = "processors: [{add_host_metadata.when.not.contains.tags: forwarded}]";
    const { entries, unsupported } = filebeat(`${INPUT}  json.keys_under_root: true\n${OUTPUT}${processors}`);
    assert.deepEqual([entries[0].fields.host.os.type, unsupported], ["linux", []]);
  });

  test("makes the field of partition.hash the key", () => {
    const { entries, differs } = filebeat(`${INPUT}${OUTPUT}  partition.hash.hash: [host.name]\n`);
    assert.deepEqual([entries[0].key, differs], ["${hostname}", ["output.kafka.partition.hash.hash"]]);
  });

  test("converts an autodiscover template to a filter on the container's metadata", () => {
    const template =
      "{condition.contains.docker.container.image: shop, config: [{type: docker, containers.ids: ['${data.docker.container.id}']}]}";
    const { entries, unsupported } = filebeat(
      `filebeat.autodiscover.providers: [{type: docker, templates: [${template}]}]\n${OUTPUT}`,
    );
    assert.deepEqual(
      [entries[0].path, entries[0].includeWhen, unsupported],
      ["/var/lib/docker/containers/*/*.log", [{ "docker.image": { pattern: "shop" } }], []],
    );
  });

  test("reports an unknown module, and applies a fileset's overrides", () => {
    const modules = "filebeat.modules: [{module: netflow}, {module: system, auth.input.tags: [a]}]\n";
    const { entries, unsupported } = filebeat(modules + OUTPUT);
    assert.deepEqual(
      entries.map(({ path }: { path: string }) => path),
      ["/var/log/auth.log*", "/var/log/secure*"],
    );
    assert.deepEqual([unsupported, entries[0].fields.tags], [["filebeat.modules.0.module"], ["a"]]);
  });

  test("reports that the host's metadata is a snapshot", () => {
    const { entries, differs } = filebeat(`${INPUT}${OUTPUT}processors: [{add_host_metadata: ~}]`);
    assert.deepEqual(
      [entries[0].fields.host.os.type, differs],
      ["linux", ["processors.0.add_host_metadata"]],
    );
  });
});

suite("importFluentBit()", () => {
  test("reads inline comments as librdkafka and record_modifier do", () => {
    const withComment = (text: string) => fluentBit(TAIL + KAFKA.replace("k:9092", `k:9092  # ${text}`));
    assert.deepEqual(withComment("the 'main' one, in Docker").agent.sink.brokers, ["k:9092"]);
    assert.deepEqual(withComment("was j:9092").unsupported, ["output.0.brokers"]);
    const { entries, differs } = fluentBit(
      `${TAIL}[FILTER]\n  Name record_modifier\n  Match *\n  Record a 1 # one\n  Record b "2 3"\n${KAFKA}`,
    );
    assert.deepEqual([entries[0].fields, differs], [{ b: "2 3" }, ["filter.0.record"]]);
  });

  test("converts a negated continuation rule, or reports all of the parser", () => {
    const withRule = (rule: string) =>
      fluentBit(
        `${TAIL}  multiline.parser m\n${KAFKA}[MULTILINE_PARSER]\n  name m\n  type regex\n  rule "start_state" "/^\\d/" "c"\n  rule "c" "/${rule}/" "c"\n`,
      );
    for (const [rule, start] of [
      [String.raw`^(?!\d+)[a-zA-Z\s\S].*`, String.raw`^(?:\d+)`],
      [String.raw`^(?!(a|[)])\))(.*)$`, String.raw`^(?:(a|[)])\))`],
      ["^((?!INFO).)*$", "INFO"],
    ] as const)
      assert.deepEqual(withRule(rule).entries[0].multiline, { start });
    for (const rule of ["^(?!a)(b).*", String.raw`^(?!a)\s+.*`]) {
      const { unsupported, everything } = withRule(rule);
      assert.equal(unsupported.length, 5);
      assert.doesNotMatch(everything, /converted .* multiline_parser/);
    }
  });

  test("reports an unused parser in one line, and all of one that is not converted", () => {
    const parser = "[PARSER]\n  Name p\n  Format regex\n  Regex ^(?=a)(?<a>.*)\n";
    assert.equal(fluentBit(TAIL + KAFKA + parser).everything.match(/ parser\.0/g)?.length, 1);
    assert.equal(fluentBit(`${TAIL}  Parser p\n${KAFKA}${parser}`).unsupported.length, 4);
  });

  test("says why K8S-Logging.Parser is not converted", () => {
    const { everything } = fluentBit(
      `[INPUT]\n  Name tail\n  Path /var/log/containers/*.log\n  Parser logfmt\n[FILTER]\n  Name kubernetes\n  Match *\n  Merge_Log On\n  K8S-Logging.Parser On\n${KAFKA}`,
    );
    assert.match(everything, /k8s-logging\.parser: .*Merge_Log/);
  });

  test("leaves out an input that no Kafka output matches, unless a filter may change its tag", () => {
    const text = `${TAIL}[INPUT]\n  Name cpu\n${KAFKA.replace("*", "tail.*")}`;
    assert.deepEqual([fluentBit(text).unsupported, fluentBit(text).differs], [[], ["input.1.name"]]);
    assert.ok(
      fluentBit(
        `${text}[FILTER]\n  Name rewrite_tag\n  Match cpu.*\n  Rule $a b tail.c false\n`,
      ).unsupported.includes("input.1.name"),
    );
    assert.equal(fluentBit(TAIL + KAFKA.replace("  Match *\n", "")).entries.length, 1);
  });

  test("converts a syslog input, and reports the missing `time`", () => {
    const input = "[INPUT]\n  Name syslog\n  Mode udp\n  Parser syslog-rfc3164\n";
    const { entries, unsupported } = fluentBit(input + KAFKA);
    assert.deepEqual(unsupported, ["input.0.name"]);
    assert.partialDeepStrictEqual(entries, [
      { syslog: { listen: "udp://0.0.0.0:5140" }, timeZone: "UTC", dropFields: ["msgid", "extradata"] },
    ]);
    assert.deepEqual(
      fluentBit(`${input}[FILTER]\n  Name modify\n  Match *\n  Remove time\n${KAFKA}`).unsupported,
      [],
    );
  });

  test("doesn't assume that every journal entry has a field", () => {
    const modify = "[FILTER]\n  Name modify\n  Match *\n  Condition Key_exists _PID\n  Add a b\n";
    assert.ok(
      fluentBit(`[INPUT]\n  Name systemd\n${modify}${KAFKA}`).unsupported.includes("filter.0.condition"),
    );
  });

  test("joins lines to a first-line parser's only group", () => {
    const { entries, unsupported } = fluentBit(
      `${TAIL}  Multiline On\n  Parser_Firstline p\n${KAFKA}[PARSER]\n  Name p\n  Format regex\n  Regex ^(?<log>\\d{4}-.*)\n`,
    );
    assert.deepEqual(unsupported, []);
    assert.equal(entries[0].parse.pattern, String.raw`^(?P<log>\d{4}-(?s:.*))$`);
  });

  test("strips the underscores of journal fields", () => {
    const { entries, unsupported } = fluentBit(
      `[INPUT]\n  Name systemd\n  Systemd_Filter SYSLOG_IDENTIFIER=a\n  Strip_Underscores On\n${KAFKA}`,
    );
    assert.deepEqual(unsupported, []);
    assert.partialDeepStrictEqual(entries, [
      { journal: { identifiers: ["a"] }, renameFields: { _PID: "PID" } },
    ]);
  });

  test("reads includes, @SET, YAML and ConfigMaps alike", () => {
    const { entries } = fluentBit(TAIL + KAFKA);
    const classic = fluentBit(`@SET log=a\r\n@include in-*.conf\r\n${KAFKA.toLowerCase()}`, {
      "in-1.conf": TAIL.replace("a.log", "${log}.log"),
    });
    const yaml =
      "env: {log: a}\npipeline:\n  inputs: [{name: tail, path: '/var/log/${log}.log'}]\n  outputs: [{Name: kafka, match: '*', brokers: k, topics: t}]";
    const indented = (text: string) => text.replace(/^/gm, "    ");
    const manifest = `kind: ConfigMap\ndata:\n  fluent-bit.conf: |\n${indented(`@INCLUDE in.conf\n${KAFKA}`)}\n  in.conf: |\n${indented(TAIL)}`;
    for (const other of [
      classic,
      convert(importFluentBit, { "f.yaml": yaml }),
      convert(importFluentBit, { "map.yaml": manifest }),
      convert(importFluentBit, {
        "list.yaml": `items:\n- kind: DaemonSet\n-\n${indented(manifest)}\nkind: List`,
      }),
      convert(importFluentBit, {
        "map.json": JSON.stringify({ data: { "fluent-bit.conf": TAIL + KAFKA }, kind: "ConfigMap" }, null, 4),
      }),
    ])
      assert.deepEqual([other.entries, other.unsupported], [entries, []]);
  });

  test("names the cause and line of unreadable input", () => {
    assert.throws(() => fluentBit(`${TAIL}@INCLUDE gone.conf\n`), /gone\.conf, which line 4/);
    assert.throws(() => fluentBit("@INCLUDE main.conf\n"), /cycle/);
    assert.throws(
      () => fluentBit(`${KAFKA}  rdkafka.sasl.password=hunter2\n`),
      /line 6 has a key without a value$/,
    );
  });

  test("ships one entry to several clusters, with their logins", () => {
    const login = [
      "security.protocol SASL_SSL",
      "sasl.mechanism SCRAM-SHA-512",
      "sasl.username u",
      "sasl.password hunter2",
      "compression.codec lz4",
    ];
    const { entries, agent, everything, unsupported } = fluentBit(
      TAIL + KAFKA + KAFKA.replace("k:", "other:") + login.map((line) => `  rdkafka.${line}\n`).join(""),
    );
    const { tls, sasl, compression } = agent.sinks["output-2"];
    assert.deepEqual([entries.length, entries[0].sinks, unsupported], [1, ["default", "output-2"], []]);
    assert.deepEqual([tls.enabled, sasl.mechanism, compression], [true, "scram-sha-512", "lz4"]);
    assert.doesNotMatch(everything, /hunter2/);
  });

  test("reports a filter that matches only some files of an input", () => {
    const tail = "[INPUT]\n  Name tail\n  Tag app.*\n  Path /var/log/*.log\n";
    const withMatch = (match: string) =>
      fluentBit(`${tail}[FILTER]\n  Name modify\n  Match ${match}\n  Add a b\n${KAFKA}`);
    assert.deepEqual(withMatch("app.var.log.*").entries[0].fields, { a: "b" });
    assert.deepEqual(
      [withMatch("other.*").entries[0].fields, withMatch("other.*").unsupported],
      [undefined, []],
    );
    assert.equal(withMatch("app.*web.l*").unsupported.length, 3);
  });

  test("keeps the line if its parser needs lookaround", () => {
    const parsers = "[PARSER]\n  Name p\n  Format regex\n  Regex ^(?<a>x)(?!y)\n";
    const filters =
      "[FILTER]\n  Name parser\n  Match *\n  Key_Name log\n  Parser p\n[FILTER]\n  Name modify\n  Match *\n  Remove log\n";
    const { entries, unsupported } = fluentBit(
      `[SERVICE]\n  Parsers_File p.conf\n${TAIL}${filters}${KAFKA}`,
      { "p.conf": parsers },
    );
    assert.deepEqual([entries[0].parse, entries[0].dropFields], [undefined, undefined]);
    assert.ok(unsupported.includes("filter.0.parser"));
  });

  test("adds the pod's status", () => {
    const pods =
      "[INPUT]\n  Name tail\n  Path /var/log/containers/*_shop_*.log\n  multiline.parser cri\n[FILTER]\n  Name kubernetes\n  Match *\n";
    const { entries, unsupported } = fluentBit(pods + KAFKA);
    assert.deepEqual(
      [entries[0].path, entries[0].kubernetes, unsupported],
      ["/var/log/pods/shop_*_*/*/*.log", { status: true, annotations: ["*"] }, []],
    );
  });

  test("excludes the pods that have Fluent Bit's annotation", () => {
    const pods =
      "[INPUT]\n  Name tail\n  Path /var/log/containers/*.log\n  Parser cri\n[FILTER]\n  Name kubernetes\n  Match *\n";
    const [entry] = fluentBit(`${pods}  K8S-Logging.Exclude On\n${KAFKA}`).entries;
    assert.deepEqual(
      [entry.kubernetes.annotations, Object.keys(entry.excludeWhen[0])],
      [["*"], ["kubernetes.annotations.fluentbit.io/exclude"]],
    );
  });

  test("lets pods choose the config's parsers, and reports one that it cannot convert", () => {
    const pods =
      "[INPUT]\n  Name tail\n  Path /var/log/containers/*.log\n  multiline.parser cri\n[FILTER]\n  Name kubernetes\n  Match *\n  Merge_Log On\n  K8S-Logging.Parser On\n";
    const parsers = "[PARSER]\n  Name kv\n  Format logfmt\n[PARSER]\n  Name tabs\n  Format ltsv\n";
    const { entries, unsupported } = fluentBit(pods + KAFKA + parsers);
    assert.deepEqual(entries[0].kubernetes.parsers, {
      annotation: "fluentbit.io/parser",
      byName: { kv: { preset: "logfmt" } },
    });
    assert.deepEqual(unsupported, ["parser.1.name", "parser.1.format"]);
  });

  test("decodes JSON in a field", () => {
    const parser = "[PARSER]\n  Name p\n  Format json\n  Decode_Field_As json body\n";
    const { entries, unsupported } = fluentBit(`${TAIL}  Parser p\n${KAFKA}${parser}`);
    assert.deepEqual([recordOf(entries[0], { body: '{"a":1}' }).body, unsupported], [{ a: 1 }, []]);
  });

  test("applies a JSON decoder of the docker parser to the unwrapped line", () => {
    const input =
      "[INPUT]\n  Name tail\n  Path /var/lib/docker/containers/*/*.log\n  Parser docker\n  Docker_Mode On\n";
    const parser =
      "[PARSER]\n  Name docker\n  Format json\n  Decode_Field_As escaped log do_next\n  Decode_Field_As json log\n";
    const { entries, unsupported } = fluentBit(input + KAFKA + parser);
    const logOf = (log: string) =>
      recordOf(entries[0], { log, stream: "stdout", time: "2026-12-01T09:04:05Z" }).log;
    assert.deepEqual([logOf('{"a":1}\n'), logOf("plain\n"), unsupported], [{ a: 1 }, "plain", []]);
  });

  test("keeps Docker's time in ISO 8601 records", () => {
    const input =
      "[INPUT]\n  Name tail\n  Path /var/lib/docker/containers/*/*.log\n  multiline.parser docker\n";
    const { entries, unsupported } = fluentBit(`${input}${KAFKA}  Timestamp_Format iso8601\n`);
    const line = { log: "hi\n", stream: "stdout", time: "2026-12-01T09:04:05.1Z" };
    assert.partialDeepStrictEqual(recordOf(entries[0], line), { ...line, log: "hi" });
    assert.deepEqual(unsupported, []);
  });

  test("routes by Topic_Key", () => {
    const { entries } = fluentBit(
      `${TAIL}  Parser json\n${KAFKA.replace("Topics t", "Topics t, audit")}  Topic_Key to\n`,
    );
    assert.deepEqual(
      [entries[0].topic, entries[0].routes],
      ["t", [{ topic: "audit", when: { to: "audit" } }]],
    );
  });
});

suite("Fluent Bit's report", () => {
  const PODS = "[INPUT]\n  Name tail\n  Path /var/log/containers/*.log\n  Parser cri\n";
  const METADATA = "[FILTER]\n  Name kubernetes\n  Match *\n";

  test("names an assumed stock parser, with the differences of an explicit one", () => {
    const { everything } = fluentBit(`${TAIL}  Parser json\n${KAFKA}`);
    assert.match(everything, /^differs .*input\.0\.parser: .*parser json.*stock.*stays in the record/m);
    assert.match(fluentBit(PODS + KAFKA).everything, /^differs .*parser cri.*stock/m);
  });

  test("names the Exclude_Path that prevents pod metadata", () => {
    const { unsupported, everything } = fluentBit(`${PODS}  Exclude_Path *mongo-0f.log\n${METADATA}${KAFKA}`);
    assert.ok(unsupported.includes("input.0.exclude_path"));
    assert.match(everything, /filter\.0\.name: .*input\.0\.exclude_path/);
  });

  test("explains Kube_Tag_Prefix, and Wildcard with Operation lift", () => {
    const lift = "[FILTER]\n  Name nest\n  Match *\n  Operation lift\n  Nested_under none\n  Wildcard a\n";
    const { everything } = fluentBit(`${PODS}${METADATA}  Kube_Tag_Prefix kube.\n${lift}${KAFKA}`);
    assert.match(everything, /^unnecessary .*kube_tag_prefix: .*not by a tag/m);
    assert.match(everything, /^unnecessary .*wildcard: Fluent Bit ignores it/m);
  });
});

suite("inputs that share files", () => {
  const inputs = (...items: string[]) =>
    filebeat(`filebeat.inputs: [${items.map((item) => `{${item}}`).join(", ")}]\n${OUTPUT}`);
  const pathsOf = ({ entries }: ReturnType<typeof convert>) =>
    entries.map(({ path }: { path: string }) => path);
  const flow = (tag: string, rule: string, source = "Path /var/log/a.log") =>
    `[INPUT]\n  Name tail\n  Tag ${tag}\n  ${source}\n[FILTER]\n  Name grep\n  Match ${tag}\n  ${rule}\n${KAFKA.replace("*", tag).replace("Topics t", `Topics ${tag}`)}`;

  test("reports the later input if the records differ, or a line may match both", () => {
    const tagged = inputs("paths: [/l/a.log]", "paths: [/l/a.log], tags: [x]");
    assert.deepEqual([pathsOf(tagged), tagged.agent.sinks], [["/l/a.log"], undefined]);
    assert.deepEqual(tagged.unsupported, ["filebeat.inputs.1.paths"]);
    for (const [a, b] of [
      ["INFO", "ERROR"],
      ["^E", "^ERROR"],
      ["^a|b", "^c"],
    ])
      assert.deepEqual(fluentBit(flow("a", `Regex log ${a}`) + flow("b", `Regex log ${b}`)).unsupported, [
        "input.1.path",
      ]);
    assert.deepEqual(fluentBit(TAIL + KAFKA + KAFKA.replace("Topics t", "Topics u")).unsupported, [
      "input.0.path",
    ]);
  });

  test("routes a filter and its negation, in either order", () => {
    const flows = [flow("rest", "Exclude log ERROR"), flow("errors", "Regex log ERROR")];
    for (const text of [flows.join(""), flows.toReversed().join("")]) {
      const { entries, unsupported } = fluentBit(text);
      const [{ topic, routes, include, exclude }] = entries;
      assert.deepEqual(
        [entries.length, topic, include, exclude, unsupported],
        [1, "rest", undefined, undefined, []],
      );
      assert.deepEqual(routes, [{ topic: "errors", when: { "@line": { pattern: "ERROR" } } }]);
    }
  });

  test("routes the two streams of a container", () => {
    const source = "Path /var/log/containers/*.log\n  multiline.parser cri";
    const { entries, unsupported } = fluentBit(
      flow("out", "Exclude stream ^stderr$", source) + flow("err", "Exclude stream ^stdout$", source),
    );
    const [{ topic, routes, excludeWhen }] = entries;
    assert.deepEqual([entries.length, topic, excludeWhen, unsupported], [1, "out", undefined, []]);
    assert.deepEqual(routes, [{ topic: "err", when: { stream: { pattern: "^stderr$" } } }]);
  });

  test("names the entry that gets a file of overlapping globs", () => {
    for (const [first, later, count] of [
      ["/l/*.log", "/l/app.log", 1],
      ["/l/**/*.log", "/l/a/*.log", 1],
      ["/l/app.log", "/l/*.log", 2],
      ["/l/*/*.log", "/l/**", 2],
    ] as const) {
      const { entries, everything } = inputs(`paths: ['${first}']`, `paths: ['${later}'], tags: [x]`);
      assert.equal(entries.length, count);
      assert.match(
        everything,
        /^unsupported .*inputs\.1\.paths: .*once, by the entry of filebeat\.inputs\.0/m,
      );
    }
    const module = "filebeat.modules: [{module: system}]\n";
    assert.deepEqual(filebeat(`filebeat.inputs: [{paths: [/var/log/*]}]\n${module}${OUTPUT}`).unsupported, [
      "filebeat.modules.0.module",
    ]);
  });

  test("reports the filesets of one module that overlap", () => {
    const module = "{module: nginx, access.var.paths: [/l/*.log], error.var.paths: [/l/error.log]}";
    assert.deepEqual(filebeat(`filebeat.modules: [${module}]\n${OUTPUT}`).unsupported, [
      "filebeat.modules.0.module",
    ]);
  });

  test("knows that /var/log/containers links to /var/log/pods", () => {
    const { unsupported } = inputs(
      "paths: [/var/log/pods/*/*/*.log]",
      "paths: [/var/log/containers/*.log], tags: [x]",
    );
    assert.deepEqual(unsupported, ["filebeat.inputs.1.paths"]);
  });

  test("reports duplicates that are now shipped once", () => {
    for (const later of ["/l/a.log", "/l/*.log"]) {
      const { unsupported, differs } = inputs("paths: [/l/a.log]", `paths: [${later}]`);
      assert.deepEqual([unsupported, differs], [[], ["filebeat.inputs.1.paths"]]);
    }
  });

  test("accepts globs that share no file, and the overlapping paths of one input", () => {
    for (const result of [
      inputs("paths: [/l/*.log], exclude_files: [app]", "paths: [/l/app*.log], tags: [x]"),
      inputs("paths: [/l/app.log]", "paths: [/l/*.log], exclude_files: [app]"),
      inputs("paths: [/l/*.log]", "paths: [/l/a/**/*.log], tags: [x]"),
      inputs("paths: ['/l/[0-9].log']", "paths: [/l/a.log], tags: [x]"),
      inputs("paths: [/l/a.log, /l/*.log]"),
    ])
      assert.deepEqual([result.entries.length, result.unsupported, result.differs], [2, [], []]);
  });

  test("gives each output of a journal input an entry, on one sink", () => {
    const { entries, agent, unsupported } = fluentBit(
      `[INPUT]\n  Name systemd\n${KAFKA}${KAFKA.replace("Topics t", "Topics u")}`,
    );
    assert.deepEqual([entries.length, agent.sinks, unsupported], [2, undefined, []]);
  });
});

suite("nextSteps()", () => {
  const order = (text: string) =>
    fluentBit(text + KAFKA).steps.flatMap(
      (step) => /^(?:logagent )?(Stop|run|take-over|Remove)/.exec(step)?.[1] ?? [],
    );
  const WITH_DB = "[INPUT]\n  Name tail\n  Path /var/log/b.log\n  DB /b.db\n";

  test("starts the agent first if there is nothing to take over", () => {
    assert.deepEqual(order(TAIL), ["run", "Stop"]);
    assert.deepEqual(order(WITH_DB), ["Stop", "take-over", "run"]);
    assert.deepEqual(order(TAIL + WITH_DB), ["Remove", "Stop", "take-over", "run"]);
    assert.doesNotMatch(filebeat(`filebeat.inputs: [{type: journald}]\n${OUTPUT}`).steps.join(), /take-over/);
  });

  test("passes all states and the fingerprint options to one take-over", () => {
    const takeOvers = ({ steps }: { steps: string[] }) => steps.filter((step) => step.includes("take-over"));
    const second = WITH_DB.replace("b.log", "c.log").replace("/b.db", "/my c.db");
    assert.deepEqual(takeOvers(fluentBit(WITH_DB + second + KAFKA)), [
      "logagent take-over old /b.db '/my c.db' --config out/agent.yaml",
    ]);
    const input =
      "{type: filestream, paths: [/l/a], prospector.scanner.fingerprint: {offset: 8, length: 64}}";
    assert.match(
      takeOvers(filebeat(`filebeat.inputs: [${input}]\n${OUTPUT}`)).join(),
      /--fingerprint-offset 8 --fingerprint-length 64/,
    );
  });

  test("starts with the brokers if they are a placeholder", () => {
    assert.match(fluentBit(TAIL + KAFKA.replace("k:9092", "<host>")).steps[0] ?? "", /broker\.invalid/);
  });
});

suite("findLinkTargets()", () => {
  test("allows the target of a symlink, if the old shipper follows it", async () => {
    const root = realpathSync(temporaryFolder("links"));
    for (const name of ["logs", "data"]) mkdirSync(join(root, name));
    writeFileSync(join(root, "data/a.log"), "");
    symlinkSync("../data/a.log", join(root, "logs/a.log"));
    const allowOf = async ({ drafts }: ReturnType<typeof convert>) =>
      parse(makePlan(drafts, await findLinkTargets(drafts)).agentYaml).allow;
    const [logs, data] = [`${root}/logs/**`, `${root}/data/**`];
    const tail = `[INPUT]\n  Name tail\n  Path ${root}/logs/*.log\n`;
    const input = `filebeat.inputs:\n- paths: [${root}/logs/*.log]\n`;
    assert.deepEqual(await allowOf(fluentBit(tail + KAFKA)), [logs, data]);
    assert.deepEqual(await allowOf(fluentBit(`${tail}  Exclude_Path *a.log\n${KAFKA}`)), [logs]);
    assert.deepEqual(await allowOf(filebeat(`${input}  symlinks: true\n${OUTPUT}`)), [logs, data]);
    assert.deepEqual(await allowOf(filebeat(input + OUTPUT)), [logs]);
  });
});

suite("importVector()", () => {
  test("reports a transform, and converts the source behind it", () => {
    const text = `
sources: {app: {type: file, include: [/var/log/a.log], read_from: end}}
transforms: {shape: {type: remap, inputs: [app], source: .a = now()}}
sinks: {bus: {type: kafka, inputs: [shape], bootstrap_servers: k, topic: t, encoding.codec: text}}`;
    const { entries, unsupported } = convert(importVector, { "vector.yaml": text });
    assert.deepEqual([entries[0].format, entries[0].from], ["raw", "end"]);
    assert.deepEqual(
      unsupported,
      ["type", "inputs", "source"].map((name) => `transforms.shape.${name}`),
    );
  });

  test("names the line of invalid TOML", () => {
    assert.throws(
      () => convert(importVector, { "v.toml": "[sinks.a]\npassword = hunter2\n" }),
      ({ message }: Error) => /line 2/.test(message) && !/hunter2/.test(message),
    );
  });
});

test("importFluentBit() reads brokers as librdkafka does", () => {
  const { agent } = fluentBit(TAIL + KAFKA.replace("k:9092", "PLAINTEXT://k:1/path, :2"));
  assert.deepEqual(agent.sink.brokers, ["k:1", "localhost:2"]);
});

test("importVector() converts offset_key", () => {
  const [entry] = whole(
    convert(importVector, {
      "vector.yaml": `sources: {a: {type: file, include: [/l/a], offset_key: .at}}
sinks: {k: {type: kafka, inputs: [a], bootstrap_servers: k, topic: t, encoding: {codec: json}}}`,
    }),
  );
  assert.equal(recordOf(entry, {}).at, 0);
});
