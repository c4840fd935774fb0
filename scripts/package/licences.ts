import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { RUST_ADDONS, rustNoticesOf } from "./rust/addons.ts";

/** Licences of code compiled into a library's native addon, relative to the library's folder. */
const COMPILED_IN: Readonly<Record<string, readonly string[]>> = {
  lmdb: ["dependencies/lmdb/libraries/liblmdb/{COPYRIGHT,LICENSE}", "dependencies/lz4/lib/LICENSE"],
  koffi: ["vendor/*/LICENSE*"],
};
/** Libraries whose licence appears only in the header comment of these files. */
const IN_COMMENTS: Readonly<Record<string, readonly string[]>> = {
  "@bufbuild/protobuf": ["dist/esm/index.js", "dist/esm/wire/varint.js"],
};
const OWN = "{LICEN[CS]E,Licen[cs]e,licen[cs]e,COPYING,NOTICE}*";
const RULE = "=".repeat(79);

/** Concatenates the licences of the npm packages in these folders, sorted by name. */
export function licencesOf(folders: readonly string[]): string {
  return [...new Set(folders.map(licenceOf))].sort().join("\n");
}

function licenceOf(folder: string): string {
  const read = (file: string) => readFileSync(path.join(folder, file), "utf8").replaceAll("\r\n", "\n");
  const { name, version, license, author } = JSON.parse(read("package.json"));
  const texts = [
    ...globSync([OWN, ...(COMPILED_IN[name] ?? [])], { cwd: folder })
      .sort()
      .map((file) => `${file}:\n\n${read(file).trimEnd()}\n`),
    ...(IN_COMMENTS[name] ?? []).map((file) => `${file}:\n\n${/^(\/\/.*\n)*/.exec(read(file))?.[0]}`),
  ];
  if (texts.length === 0) {
    if (typeof license !== "string")
      throw new Error(`Cannot pack ${name} ${version}: it declares no license`);
    texts.push(
      `This package is licensed under ${license}, but does not include the license text. Author: ${author?.name ?? author ?? "unknown"}.\n`,
    );
  }
  if (name in RUST_ADDONS)
    texts.push(`Rust code in the native addon:\n\n${rustNoticesOf({ name, version })}`);
  return `${RULE}\n${name} ${version}\n${RULE}\n\n${texts.join("\n")}`;
}
