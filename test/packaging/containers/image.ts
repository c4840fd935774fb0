/**
 * Interprets deploy/Dockerfile without Docker, with two substitutions. The build stage runs on this machine, using the
 * clone's node_modules instead of `npm ci`. The base image is a subset of the packages in Debian's slim image.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { ensureDependency } from "../../../scripts/build/dependency-cache.js";
import { unpackPackages } from "../../support/deps/debian-packages.js";
import { mustRun } from "../../support/namespace.ts";
import { run, temporaryFolder } from "../../support/process.ts";
import { dockerfile, read, root } from "../deploy/deployed-files.ts";

export interface Image {
  readonly root: string;
  readonly uid: number;
  readonly gid: number;
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

interface Step {
  readonly verb: string;
  readonly text: string;
}

const ENV = { PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" };
const STEP_TIMEOUT_MS = 240_000;

const [BUILD_STAGE = [], LAST_STAGE = []] = dockerfile
  .replace(/^#.*\n/gm, "")
  .replaceAll("\\\n", "")
  .split(/^(?=FROM )/m)
  .map((stage) => [...stage.matchAll(/^(\w+) (.*)$/gm)].map(([, verb = "", text = ""]) => ({ verb, text })));

/** May need the network, but no privileges. Returns the folder that acts as the stage's `/`. */
export async function runBuildStage(): Promise<string> {
  const stage = temporaryFolder("build");
  const env = {
    PATH: `${path.dirname(process.execPath)}:${process.env.PATH}`,
    TEST_DOWNLOADS: process.env.TEST_DOWNLOADS || path.join(root, ".cache", "parts"),
    INIT_CWD: undefined,
  };
  let cwd = stage;
  for (const step of BUILD_STAGE) {
    const { verb, text } = step;
    if (verb === "FROM") assert.equal(text, "node:26-bookworm-slim AS build");
    else if (verb === "WORKDIR") cwd = fs.mkdirSync(path.join(stage, text), { recursive: true }) ?? cwd;
    else if (verb === "COPY") copy(text, { from: root, to: cwd });
    else if (verb !== "RUN") unknown(step);
    else if (text.startsWith("npm ci "))
      fs.symlinkSync(path.join(root, "node_modules"), path.join(cwd, "node_modules"));
    else {
      const { code, stderr } = await run("sh", ["-c", text], { cwd, env, timeoutMs: STEP_TIMEOUT_MS });
      assert.equal(code, 0, `RUN ${text}: ${stderr}`);
    }
  }
  return stage;
}

/** The unpacked packages of the base image, and those that the Dockerfile installs. */
export async function ensureBase(): Promise<Base> {
  const unpacked = (name: string) => {
    const recipe = path.join(root, "test/support/deps/recipes", name);
    return ensureDependency(name, recipe, (target) => unpackPackages(name, recipe, target));
  };
  return { slim: await unpacked("debian-slim"), libatomic: await unpacked("libatomic") };
}

type Base = Readonly<Record<"slim" | "libatomic", string>>;

/** Needs root, or a user namespace with subordinate UIDs. */
export function runLastStage({ base, built }: { readonly base: Base; readonly built: string }): Image {
  let image: Image = { root: temporaryFolder("image"), uid: 0, gid: 0, command: [], env: ENV };
  for (const step of LAST_STAGE) {
    const { verb, text } = step;
    const [, ofBuild] = /^--from=build (.*)/.exec(text) ?? [];
    if (verb === "FROM" && text === "debian:bookworm-slim") installBase(base.slim, image.root);
    else if (verb === "RUN" && /apt-get install .* libatomic1 /.test(text))
      mustRun("cp", "-dR", `${base.libatomic}/.`, image.root);
    else if (verb === "RUN")
      mustRun("chroot", image.root, "/usr/bin/env", "-i", `PATH=${ENV.PATH}`, "sh", "-c", text);
    else if (verb === "COPY")
      copy(ofBuild ?? text, { from: ofBuild === undefined ? root : built, to: image.root });
    else if (verb === "CMD") image = { ...image, command: JSON.parse(text) };
    else if (verb === "ENV") {
      const [, name = "", value = ""] = /^(\w+)=([\w/.]+)$/.exec(text) ?? unknown(step);
      image = { ...image, env: { ...image.env, [name]: value } };
    } else if (verb === "USER") {
      const [, uid, gid] = /^(\d+):(\d+)$/.exec(text) ?? unknown(step);
      image = { ...image, uid: Number(uid), gid: Number(gid) };
    } else if (verb !== "VOLUME" && verb !== "EXPOSE") unknown(step);
  }
  return image;
}

/** Adds the files that maintainer scripts and a runtime would create. Host names resolve only through /etc/hosts. */
function installBase(base: string, folder: string): void {
  mustRun("cp", "-dR", "--preserve=mode", `${base}/.`, folder);
  fs.chmodSync(folder, 0o755);
  for (const name of ["passwd", "group"])
    fs.copyFileSync(
      path.join(folder, `usr/share/base-passwd/${name}.master`),
      path.join(folder, "etc", name),
    );
  for (const name of ["proc", "dev", "var/lib", "var/log"])
    fs.mkdirSync(path.join(folder, name), { recursive: true });
  const files = { hosts: "", "login.defs": "", "nsswitch.conf": "hosts: files\n" };
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(path.join(folder, "etc", name), text);
}

function copy(text: string, { from, to }: { readonly from: string; readonly to: string }): void {
  const ignored = new Set(
    read(".dockerignore")
      .trim()
      .split("\n")
      .map((name) => path.join(root, name)),
  );
  const sources = text.split(" ");
  const target = sources.pop() ?? "";
  for (const source of sources) {
    const name = target.endsWith("/") ? path.basename(source) : "";
    const options = { recursive: true, verbatimSymlinks: true, filter: (file: string) => !ignored.has(file) };
    fs.cpSync(path.join(from, source), path.join(to, target, name), options);
  }
}

function unknown({ verb, text }: Step): never {
  assert.fail(`The test cannot follow this step of the Dockerfile: ${verb} ${text}`);
}
