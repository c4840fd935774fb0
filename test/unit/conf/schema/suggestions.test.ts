import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { agentConfigSchema } from "../../../../conf/agent/config.ts";
import { entrySchema } from "../../../../conf/collect/entry.ts";
import { nearestHint } from "../../../../conf/schema/suggestions.ts";

const ENTRY = Object.keys(entrySchema.shape);
const SINK = Object.keys(agentConfigSchema.shape.sink.unwrap().shape);

suite("nearestHint()", () => {
  for (const [known, names] of [
    [
      ENTRY,
      { exclude_files: "excludePaths", Exclude_Path: "excludePaths", __path_exclude__: "excludePaths" },
    ],
    [ENTRY, { ignore: "excludePaths", ignore_older: "ignoreOlderThanSeconds", exclude_lines: "exclude" }],
    [ENTRY, { paths: "path", file: "path", tag: "topic", start_at: "from", labels: "fields" }],
    [
      ENTRY,
      { log_file: "path", include_paths: "path", exclude_filename_pattern: "excludePaths", dest: "topic" },
    ],
    [ENTRY, { exclud: "exclude", excludepaths: "excludePaths", topics: "topic", pth: "path" }],
    [SINK, { hosts: "brokers", bootstrap_servers: "brokers", compresion: "compression" }],
  ] as const) {
    for (const [name, ours] of Object.entries(names)) {
      test(`suggests ${ours} for ${name}`, () => {
        assert.equal(nearestHint(name, known), `, did you mean "${ours}"?`);
      });
    }
  }
});
