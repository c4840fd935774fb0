import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";
import { loadStoreConfig } from "../../../../conf/store/load.ts";

function settings(argv: readonly string[], environment: Record<string, string> = {}) {
  const command = loadStoreConfig(argv, environment);
  return command.kind === "run" ? command.settings : assert.fail(command.kind);
}

function ofFile(content: Uint8Array | string) {
  const folder = mkdtempSync(join(tmpdir(), "store-typed-values-"));
  try {
    const path = join(folder, "etcd.yaml");
    writeFileSync(path, content);
    return settings(["--config-file", path]);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

test("loadStoreConfig() accepts the encodings and line endings that editors write", () => {
  const text = "# of the store\nname: müller\nforce-new-cluster: no\nlog-level: WARN\n";
  for (const content of [
    `\ufeff${text}`,
    Buffer.from(`\ufeff${text}`, "utf16le"),
    text.replaceAll("\n", "\r"),
    text.replaceAll("\n", "\r\n"),
    `${text}\x1a`,
    text.replaceAll(": ", ":\u00a0"),
  ]) {
    const { name, flags, logLevel } = ofFile(content);
    assert.deepEqual([name, flags["force-new-cluster"], logLevel], ["müller", false, "warn"]);
  }
});

test("loadStoreConfig() reports the position of a config file error and the fix", () => {
  assert.throws(
    () => ofFile(Buffer.from("data-dir: /srv/m\xfcller\n", "latin1")),
    /line 1, column 17: .* 0xFC is not UTF-8/,
  );
  assert.throws(() => ofFile("snapshot-count: 10.000\n"), /line 1, column 17: .* write 10000 or 10$/);
  assert.throws(() => ofFile("name:a\n"), /missing space after "name:": write "name: <value>"$/);
});

test("loadStoreConfig() accepts ETCD_ variables and flags from files with CRLF", () => {
  const { name, flags, dataFolder } = settings(["--data-dir=/d\r"], {
    ETCD_NAME: '"a"\r',
    ETCD_QUOTA_BACKEND_BYTES: "8GiB",
    ETCD_SNAPSHOT_COUNT: "10_000\r",
  });
  assert.deepEqual([name, dataFolder], ["a", "/d"]);
  assert.equal(flags["quota-backend-bytes"], 8 * 1024 ** 3);
  assert.equal(flags["snapshot-count"], 10_000);
  assert.throws(
    () => settings([], { ETCD_QUOTA_BACKEND_BYTES: "8GB" }),
    /: write 8589934592 for 8 GiB, 8000000000 for 8 GB$/,
  );
});

test("loadStoreConfig() and parseAgentConfig() keep using an existing data folder whose name ends in CR", () => {
  const folder = mkdtempSync(join(tmpdir(), "store-typed-values-"));
  const data = join(folder, "data");
  const written = `${data}\r`;
  const folders = () => [
    settings([], { ETCD_DATA_DIR: written }).dataFolder,
    settings([`--data-dir=${written}`]).dataFolder,
    parseAgentConfig({ path: "agent.yaml", text: "" }, { LOGAGENT_DATA_DIR: written }).config.dataDir,
  ];
  try {
    assert.deepEqual(folders(), [data, data, data]);
    mkdirSync(written);
    assert.deepEqual(folders(), [written, written, written]);
    mkdirSync(data);
    assert.deepEqual(folders(), [data, data, data]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
