import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { LIST_FIELDS } from "../../../conf/collect/parse-config.ts";
import { inputStatsOf } from "../../../logagent/inputs/journal/journal-task.ts";
import { GENERATED_FILES } from "../../../scripts/generate/generated-files.ts";
import { agentView, metricsOf, taskStatus } from "../logagent/control/status/task-status.ts";

const root = path.resolve(import.meta.dirname, "../../..");
const read = (file: string) => readFileSync(path.join(root, file), "utf8");

/** The concatenated sources of a folder. */
function sourcesOf(folder: string, except: readonly string[] = []): string {
  return readdirSync(path.join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && !except.some((one) => name.startsWith(one)))
    .map((name) => read(path.join(folder, name)))
    .join("\n");
}

function sortedSet(names: Iterable<string>): string[] {
  return [...new Set(names)].sort();
}

/** The metrics in the first columns of docs/reference/metrics.md. */
function documentedMetrics(prefix: RegExp): string[] {
  const names = [...read("docs/reference/metrics.md").matchAll(/^\| `([a-z_]+)` \|/gm)].map(
    ([, name = ""]) => name,
  );
  return sortedSet(names.filter((name) => prefix.test(name)));
}

suite("npm run generate:docs", () => {
  for (const [file, generate] of Object.entries(GENERATED_FILES))
    test(`${file} is up to date`, async () => {
      const [actual, expected] = [read(file), await generate()];
      if (actual === expected) return;
      const lines = actual.split("\n");
      const index = expected.split("\n").findIndex((line, at) => line !== lines[at]);
      assert.fail(
        `${file} is stale from line ${index === -1 ? lines.length : index + 1}: run "npm run generate:docs"`,
      );
    });
});

suite("docs/reference/", () => {
  test("lists exactly the agent's metrics", async () => {
    const ofJournal = {
      ...taskStatus(),
      inputStats: inputStatsOf({ entriesBehind: 0, entriesLost: 0, losses: [] }),
    };
    const metrics = metricsOf(
      agentView({
        tasks: () => [ofJournal],
        namespaces: () => [
          { sink: "default", namespace: "shop", bytes: { readBytes: 1, withheldBytes: 0, shippedBytes: 1 } },
        ],
      }),
    );
    const served = [...(await metrics.text()).matchAll(/^# TYPE (logagent_\w+)/gm)].map(
      ([, name = ""]) => name,
    );
    assert.ok(served.length > 10, `${served.length} metrics`);
    assert.deepEqual(documentedMetrics(/^logagent_/), sortedSet(served));
  });

  test("lists exactly the metrics of the store and its proxy", () => {
    const named = [
      ...(sourcesOf("store/server") + sourcesOf("store/proxy")).matchAll(
        /"((?:etcd_[a-z]+|grpc_server|logstore)_[a-z_]+)"/g,
      ),
    ];
    const names = named.map(([, name = ""]) => name);
    assert.ok(names.length > 10, `${names.length} metrics`);
    assert.deepEqual(documentedMetrics(/^(etcd|grpc|logstore)_/), sortedSet(names));
  });

  test("lists the labels of every series that an agent serves", async () => {
    const metrics = metricsOf(
      agentView({ tasks: () => [taskStatus({ problems: [] })], hasLostCheckpoints: true }),
      { topic: "t", code: "ECONNREFUSED" },
    );
    const page = read("docs/reference/metrics.md");
    const series = [...(await metrics.text()).matchAll(/^(logagent_\w+)\{(?!entry=)(.*)\}/gm)];
    assert.ok(series.length >= 5, `${series.length} series`);
    for (const [, name, labels = ""] of series) {
      const names = [...labels.matchAll(/(\w+)="/g)].map(([, label]) => `\`${label}\``);
      assert.match(page, new RegExp(`^\\| \`${name}\` \\| \\w+ \\| ${names.join(", ")} \\|`, "m"), name);
    }
  });

  test("describes every field of an entry", () => {
    const page = read("docs/reference/collect-config.md");
    assert.deepEqual(
      LIST_FIELDS.filter((field) => !page.includes(`\n| \`${field}\` |`)),
      [],
    );
  });
});

suite("logagent/state/README.md", () => {
  test("has every file of an agent's data directory", () => {
    // These commands name the files of other shippers, and the configs that the importer writes.
    const sources = sourcesOf("logagent", ["migrate/"]);
    const names = [...sources.matchAll(/"([a-z-]+\.json|checkpoints(?:\.previous)?)"/g)];
    assert.ok(names.length >= 5, `${names.length} files`);
    const text = read("logagent/state/README.md");
    for (const [, name = ""] of names) assert.match(text, new RegExp(`[\`/]${name.replace(".", "\\.")}\``));
  });
});

suite("README.md", () => {
  test("links only to files of the published package", () => {
    const { files } = JSON.parse(read("package.json")) as { readonly files: readonly string[] };
    const targets = [...read("README.md").matchAll(/\]\(([^)\s#]+)[^)]*\)/g)].map(
      ([, target = ""]) => target,
    );
    assert.ok(targets.length > 3, `${targets.length} links`);
    const dead = targets.filter(
      (target) =>
        !/^[a-z]+:/.test(target) && !files.some((file) => target === file || target.startsWith(`${file}/`)),
    );
    assert.deepEqual(dead, []);
  });
});
