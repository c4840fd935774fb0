import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { startLogstore } from "../../support/harness.ts";
import { run } from "../../support/process.ts";
import { npmPackage } from "./npm-package.ts";

const PRINT_MODULES = path.resolve(import.meta.dirname, "../../support/ctl/print-modules.js");

/** Each loaded file adds to the start time. */
test("logctl put loads only its own bundle, without other commands or schemas", async () => {
  await using store = await startLogstore();
  const folder = await npmPackage();
  const { code, stdout, stderr } = await run(
    process.execPath,
    ["--import", PRINT_MODULES, path.join(folder, "ctl/bin.js"), "put", "key", "value"],
    { env: { ETCDCTL_ENDPOINTS: store.endpoint } },
  );
  assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
  assert.match(stdout, /^OK$/m);
  const files = [...stdout.matchAll(/^module (file:.*)$/gm)].map(([, url]) =>
    url?.replace(`${pathToFileURL(folder)}/`, ""),
  );
  assert.deepEqual(
    files.filter(
      (file) =>
        !/^(ctl\/bin|ctl\/compiled-code|base\/launch)\.js$|^dist\/ctl\/[a-z-]+\d*\.cjs$/.test(file ?? ""),
    ),
    [],
  );
  assert.ok(files.includes("dist/ctl/client.cjs"), `${files}`);
  assert.deepEqual(
    files.filter((file) => /\/(get|watch|agents|schemas|check-config|tls-files)\d*\.cjs$/.test(file ?? "")),
    [],
  );
});

/** Calls across the files of a bundle are slow. */
test("logstore starts from one file, although its proxies share its hot path code", async () => {
  const folder = await npmPackage();
  const args = ["--import", PRINT_MODULES, path.join(folder, "store/bin.js"), "--version"];
  const { stdout } = await run(process.execPath, args);
  const files = [...stdout.matchAll(/^module .*\/dist\/store\/(.*)$/gm)].map(([, name]) => name);
  assert.deepEqual(files.sort(), ["main.cjs", "rolldown-runtime.cjs", "start.cjs"]);
});
