import assert from "node:assert/strict";
import { test } from "node:test";
import { MODULES } from "../../../../../logagent/migrate/import/filebeat/filesets.ts";
import { temporaryFolder } from "../../../../support/process.ts";
import { filebeat, INPUT, OUTPUT, recordOf, whole } from "./convert-fixture.ts";

const withModule = (text: string) => filebeat(`filebeat.modules: [{module: ${text}}]\n${OUTPUT}`);

test("importFilebeat() gives valid entries for every fileset in its table [slow]", () => {
  for (const [module, filesets] of MODULES)
    for (const [name, fileset] of Object.entries(filesets)) {
      if (fileset === undefined) continue;
      const option = fileset.listensByDefault
        ? "var.input: file"
        : fileset.paths
          ? "enabled: true"
          : "var.paths: [/l/a]";
      assert.equal(whole(withModule(`${module}, ${name}.${option}`)).length, fileset.paths?.length ?? 1);
    }
});

test("importFilebeat() applies a module's variables and input options", () => {
  assert.partialDeepStrictEqual(whole(withModule("kafka, log.var.kafka_home: /srv/k"))[1], {
    path: "/srv/k/logs/server.log*",
    multiline: { start: String.raw`^\[` },
  });
  assert.partialDeepStrictEqual(recordOf(whole(withModule("osquery"))[0], { a: 1 }), {
    json: { a: 1 },
    ecs: { version: "1.12.0" },
    event: { dataset: "osquery.result" },
  });
});

test("importFilebeat() reports a fileset that it can't read, even an implied one", () => {
  for (const text of ["redis", "redis, slowlog.enabled: true", "haproxy", "rabbitmq"])
    assert.match(withModule(text).unsupported[0] ?? "", /^filebeat\.modules/, text);
});

test("importFilebeat() accepts a glob of inputs without matches only if its directory exists", () => {
  const folder = temporaryFolder("inputs");
  const including = (path: string) => filebeat(`${INPUT}${OUTPUT}filebeat.config.inputs.path: ${path}/*.yml`);
  whole(including(folder));
  assert.deepEqual(including(`${folder}/absent`).unsupported, ["filebeat.config.inputs.path"]);
});
