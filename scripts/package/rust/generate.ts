// Rewrites notices/ for the installed versions of the Rust addons. It needs the network, and Rust from rustup.
//   node scripts/package/rust/generate.ts
//
// The addons publish no Cargo.lock. So Cargo resolves their dependencies again, with the versions that the binaries
// name. The result can have crates that the linker dropped, and newer versions of those that no binary names.
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { root } from "../../build/dependency-cache.js";
import { ensureLocked } from "../dependencies.ts";
import { NATIVES } from "../natives.ts";
import { ARCHES } from "../programs.ts";
import {
  type Crate,
  cratesNamedIn,
  NOTICES_FOLDER,
  noticesFileOf,
  RUST_ADDONS,
  type RustAddon,
} from "./addons.ts";

/** A package in the output of `cargo metadata`. */
interface CargoPackage {
  readonly name: string;
  readonly version: string;
  readonly license: string;
  readonly manifest_path: string;
}

/** One licence text, and what it covers. */
interface Notice {
  readonly subject: string;
  readonly text: string;
}

const TARGETS = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"];
/** The crates that the standard library links on Linux. It enables none of their default features. */
const STD_CRATES = [
  ...["addr2line", "adler2", "cfg-if", "compiler_builtins", "gimli", "hashbrown"],
  ...["libc", "memchr", "miniz_oxide", "object", "rustc-demangle"],
];
/** At any depth, because a crate may contain a C library. */
const LICENCE_FILES = "**/{LICEN[CS]E,COPYING,COPYRIGHT,NOTICE}*";
/** These crates have no licence file. The npm package comes from the same repository, and has it. */
const NAPI_RS = { crates: ["napi", "napi-sys"], npm: "@napi-rs/cli" };
/** Releases without a licence file, and a later release that has the file for the same licence. */
const LICENCE_ADDED_IN: Readonly<Record<string, string>> = { "crc32c 0.6.8": "0.6.9" };
const RULE = "-".repeat(79);

using scratch = mkdtempDisposableSync(path.join(os.tmpdir(), "logagent-crates-"));
const napiLicence = run("tar", "-xzOf", run("npm", "pack", "--silent", NAPI_RS.npm), "package/LICENSE");
const files = new Map<string, string>();
for (const [name, addon] of Object.entries(RUST_ADDONS)) {
  const { version } = JSON.parse(readText(path.join(root, "node_modules", name, "package.json")));
  files.set(noticesFileOf({ name, version }), format([...stdNotices(), ...(await crateNotices(addon))]));
}
rmSync(NOTICES_FOLDER, { recursive: true, force: true });
mkdirSync(NOTICES_FOLDER);
for (const [file, text] of files) writeFileSync(file, text);

function stdNotices(): Notice[] {
  const folder = path.join(run("rustc", "--print", "sysroot"), "share/doc/rust/licenses");
  const holders = "The Rust Project Developers, 2014 Alex Crichton, 2019 The Crossbeam Project Developers";
  return [
    {
      subject: "The Rust standard library (MIT OR Apache-2.0)",
      text: readText(path.join(folder, "MIT.txt")).replace("<year> <copyright holders>", holders),
    },
    {
      subject: "The Rust standard library's Unicode tables (Unicode-3.0)",
      text: readText(path.join(folder, "Unicode-3.0.txt")),
    },
  ];
}

async function crateNotices({ native, dependencies }: RustAddon): Promise<Notice[]> {
  const packages: CargoPackage[] = [];
  for (const arch of ARCHES) {
    const origin = NATIVES[native]?.origin(arch);
    if (origin === undefined) throw new Error(`Cannot find ${native} in natives.ts`);
    const named = cratesNamedIn(path.join(await ensureLocked(origin.name), origin.file));
    const own = Object.entries(dependencies).map(
      ([name, features]) => [name, `features = ${JSON.stringify(features)}`] as const,
    );
    const ofStd = STD_CRATES.map((name) => [name, "default-features = false"] as const);
    packages.push(
      ...resolve(
        new Map(own),
        named.filter((crate) => !crate.isOfStd),
      ),
      ...resolve(
        new Map(ofStd),
        named.filter((crate) => crate.isOfStd),
      ),
    );
  }
  return packages
    .map((crate) => ({
      subject: `${crate.name} ${crate.version} (${crate.license})`,
      text: licenceOf(crate),
    }))
    .sort((a, b) => (a.subject < b.subject ? -1 : 1));
}

/** The crates that a library with these dependencies links. `options` has each dependency's options, in TOML. */
function resolve(
  options: ReadonlyMap<string, string>,
  pinned: readonly Pick<Crate, "name" | "version">[],
): CargoPackage[] {
  const pinOf = (name: string) => pinned.find((crate) => crate.name === name)?.version;
  const names = new Set([...options.keys(), ...pinned.map((crate) => crate.name)]);
  const lines = [...names].map((name) => {
    const version = pinOf(name) === undefined ? "*" : `=${pinOf(name)}`;
    return `${name} = { version = "${version}", ${options.get(name) ?? "default-features = false"} }`;
  });
  const manifest = [
    "[package]",
    'name = "addon"',
    'edition = "2021"',
    "[lib]",
    'path = "lib.rs"',
    "[dependencies]",
  ];
  writeFileSync(path.join(scratch.path, "Cargo.toml"), [...manifest, ...lines].join("\n"));
  rmSync(path.join(scratch.path, "Cargo.lock"), { force: true });
  const targets = TARGETS.map((target) => `--target=${target}`);
  const tree = run("cargo", "tree", "--quiet", "--edges=normal,no-proc-macro", "--prefix=none", ...targets);
  const linked = new Set(tree.split("\n"));
  const platforms = TARGETS.map((target) => `--filter-platform=${target}`);
  const all: CargoPackage[] = JSON.parse(
    run("cargo", "metadata", "--quiet", "--format-version=1", ...platforms),
  ).packages;
  return all.filter(({ name, version }) => linked.has(`${name} v${version}`));
}

/** Where a crate offers a choice between MIT and Apache-2.0, this takes MIT. */
function licenceOf({ name, version, license, manifest_path }: CargoPackage): string {
  if (NAPI_RS.crates.includes(name)) return napiLicence;
  const later = LICENCE_ADDED_IN[`${name} ${version}`];
  if (later !== undefined)
    return resolve(new Map(), [{ name, version: later }])
      .filter((crate) => crate.name === name)
      .map(licenceOf)
      .join();
  const folder = path.dirname(manifest_path);
  const found = globSync(LICENCE_FILES, { cwd: folder }).sort();
  const takesMit = found.includes("LICENSE-MIT") && !license.includes(" AND ");
  const texts = found
    .filter((file) => !(takesMit && file === "LICENSE-APACHE"))
    .map((file) => readText(path.join(folder, file)));
  if (texts.length === 0) throw new Error(`Cannot find a licence file in ${folder}`);
  return [...new Set(texts)].join("\n\n");
}

/** Prints each text once, below everything that it covers. */
function format(notices: readonly Notice[]): string {
  return Array.from(
    Map.groupBy(notices, (notice) => notice.text),
    ([text, group]) => {
      const subjects = new Set(group.map((notice) => notice.subject));
      return `${[RULE, ...subjects, RULE].join("\n")}\n\n${text}\n`;
    },
  ).join("\n");
}

function readText(file: string): string {
  return readFileSync(file, "utf8").replaceAll("\r\n", "\n").trimEnd();
}

function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { cwd: scratch.path, encoding: "utf8", maxBuffer: Infinity }).trim();
}
