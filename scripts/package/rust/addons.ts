import { existsSync, readFileSync } from "node:fs";
import path from "node:path";

/** A library whose native addon is written in Rust. Its npm packages lack the licences of the linked crates. */
export interface RustAddon {
  /** Its key in NATIVES. */
  readonly native: string;
  /** Its crates on Linux, with their features. The addon's Cargo.toml has them, but is not published to npm. */
  readonly dependencies: Readonly<Record<string, readonly string[]>>;
}

export interface Crate {
  readonly name: string;
  readonly version: string;
  /** Whether it was linked as a dependency of the standard library. */
  readonly isOfStd: boolean;
}

/** By the library's name on npm. */
export const RUST_ADDONS: Readonly<Record<string, RustAddon>> = {
  "@node-rs/bcrypt": {
    native: "bcrypt.node",
    dependencies: { base64: [], bcrypt: [], blowfish: ["bcrypt"], "mimalloc-safe": [], napi: [], rand: [] },
  },
  "@node-rs/crc32": {
    native: "crc32.node",
    dependencies: { crc32c: [], crc32fast: [], "mimalloc-safe": [], napi: [] },
  },
  "lz4-napi": {
    native: "lz4.node",
    dependencies: { lz4_flex: [], "mimalloc-safe": [], napi: ["serde-json"] },
  },
  snappy: {
    native: "snappy.node",
    dependencies: { "mimalloc-safe": [], napi: ["serde-json", "web_stream"], snap: [] },
  },
};

export const NOTICES_FOLDER: string = path.join(import.meta.dirname, "notices");

/** The source paths that rustc embeds for panic messages. */
const CRATE_PATH = /(\/registry\/src\/[\w.-]+|\/rust\/deps)\/([\w-]+?)-(\d+\.\d+\.\d+[\w.+-]*)\//g;

interface Library {
  readonly name: string;
  readonly version: string;
}

/** The licences of the Rust code in an addon. Throws unless they were generated for this version. */
export function rustNoticesOf(library: Library): string {
  const file = noticesFileOf(library);
  if (!existsSync(file))
    throw new Error(
      `Cannot pack ${library.name} ${library.version}: the licences of its Rust crates are not in ${file}. ` +
        "Compare scripts/package/rust/addons.ts with its Cargo.toml, and run: npx node scripts/package/rust/generate.ts",
    );
  return readFileSync(file, "utf8");
}

export function noticesFileOf({ name, version }: Library): string {
  return path.join(NOTICES_FOLDER, `${path.basename(name)}-${version}.txt`);
}

/** The crates that a binary names. A linked crate that cannot panic is not among them. */
export function cratesNamedIn(binary: string): Crate[] {
  const crates = new Map<string, Crate>();
  for (const [whole, folder, name = "", version = ""] of readFileSync(binary, "latin1").matchAll(CRATE_PATH))
    crates.set(whole, { name, version, isOfStd: folder === "/rust/deps" });
  return [...crates.values()];
}
