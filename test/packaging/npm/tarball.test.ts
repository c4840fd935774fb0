import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, statSync, symlinkSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { agentConfigSchema } from "../../../conf/agent/config.ts";
import { leafFields } from "../../../conf/schema/schema-fields.ts";
import { run, temporaryFolder } from "../../support/process.ts";
import { useOptionalLibraries } from "./optional-libraries.ts";

const MAIN = path.resolve(import.meta.dirname, "../../../scripts/package/main.ts");
const TIME_SECONDS = 1_700_000_000;
const NAME = `logagent-1.2.3-rc.1-linux-${process.arch}`;

const out = temporaryFolder("tarball");
const only = ["--program", "logagent", "--format", "tar", "--arch", process.arch];
const made = await run(process.execPath, [MAIN, ...only, "--fast", "--version", "1.2.3-rc.1", "--out", out], {
  env: { SOURCE_DATE_EPOCH: String(TIME_SECONDS) },
  timeoutMs: 280_000,
});
assert.equal(made.code, 0, made.stderr);
const unpacked = await run("tar", ["-xpf", made.stdout.trim(), "-C", out]);
assert.deepEqual([unpacked.code, unpacked.stderr], [0, ""]);
const inside = (file: string) => path.join(out, NAME, file);

test("npm run package prints the output path, and writes its checksum", () => {
  const file = path.join(out, `${NAME}.tar.gz`);
  assert.equal(made.stdout, `${file}\n`);
  const sum = createHash("sha256").update(readFileSync(file)).digest("hex");
  assert.equal(readFileSync(path.join(out, "SHA256SUMS"), "utf8"), `${sum}  ${NAME}.tar.gz\n`);
});

test("the tarball's agent runs in place, even through a symlink, and has the package's version", async () => {
  const link = path.join(temporaryFolder("bin"), "logagent");
  symlinkSync(inside("bin/logagent"), link);
  const { code, stdout } = await run(link, ["--version"], { env: { PATH: "" } });
  assert.deepEqual({ code, stdout }, { code: 0, stdout: "1.2.3-rc.1\n" });
});

test("the tarball's agent has the libraries that it loads on first use", () =>
  useOptionalLibraries(inside("bin/logagent")));

test("the tarball's files have fixed permissions and the commit's timestamp", () => {
  const modes = {
    install: 0o755,
    lib: 0o755,
    "etc/logagent/agent.yaml": 0o644,
    "lib/logagent/node": 0o755,
    "lib/systemd/system/logagent.service": 0o644,
  };
  for (const [file, mode] of Object.entries(modes)) {
    const stats = statSync(inside(file));
    assert.deepEqual([file, stats.mode & 0o777, stats.mtimeMs], [file, mode, TIME_SECONDS * 1000]);
  }
});

test("a bundle does not contain the build path", () => {
  const bundle = readFileSync(inside("lib/logagent/logagent.bundle"), "utf8");
  assert.ok(!bundle.includes(path.resolve(import.meta.dirname, "../../..")));
});

test("the tarball has the licences of Node and of the bundled and lazily loaded libraries", () => {
  const licences = readFileSync(inside("share/licenses/logagent/THIRD-PARTY"), "utf8");
  const optional = ["koffi", "lz4-napi", "snappy", "smol-toml", "aws-msk-iam-sasl-signer-js"];
  for (const name of [`node-linux-${process.arch}`, "zod", "re2js", "@node-rs/crc32", ...optional])
    assert.match(licences, new RegExp(`^${name} [\\d.]+\\n=+\\n\\nLICENSE`, "m"));
});

test("the tarball has the licences of the Rust code in its addons", () => {
  const licences = readFileSync(inside("share/licenses/logagent/THIRD-PARTY"), "utf8");
  for (const name of ["The Rust standard library", "napi", "crc32c", "lz4_flex", "snap"])
    assert.ok(licences.includes(`\n${name} `), name);
});

test("logagent.yaml(5) lists every config option", () => {
  const page = gunzipSync(readFileSync(inside("share/man/man5/logagent.yaml.5.gz"))).toString();
  for (const field of leafFields(agentConfigSchema))
    assert.ok(page.includes(`.TP\n\\fB${field.path.join(".")}\\fR\n`), field.path.join("."));
});

test("npm run package rejects a version that is invalid for dpkg or rpm", async () => {
  const { code, stderr } = await run(process.execPath, [MAIN, "--version", "v1"]);
  assert.equal(code, 2);
  assert.match(stderr, /Expected a version such as 1\.2\.3/);
});
