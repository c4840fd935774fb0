import { globSync, readFileSync } from "node:fs";
import path from "node:path";

/** Licences of what is compiled into a library's native part, below the library's folder. */
const COMPILED_IN: Readonly<Record<string, readonly string[]>> = {
  lmdb: ["dependencies/lmdb/libraries/liblmdb/{COPYRIGHT,LICENSE}", "dependencies/lz4/lib/LICENSE"],
  koffi: ["vendor/*/LICENSE*"],
};
const OWN = "{LICEN[CS]E,Licen[cs]e,licen[cs]e,COPYING,NOTICE}*";
const RULE = "=".repeat(79);

/** The licences of npm packages, given by their folders, as one text in the order of their names. */
export function licencesOf(folders: readonly string[]): string {
  return [...new Set(folders.map(licenceOf))].sort().join("\n");
}

function licenceOf(folder: string): string {
  const { name, version, license } = JSON.parse(readFileSync(path.join(folder, "package.json"), "utf8"));
  const files = globSync([OWN, ...(COMPILED_IN[name] ?? [])], { cwd: folder }).sort();
  if (files.length === 0 && typeof license !== "string")
    throw new Error(`Cannot pack ${name} ${version}: it names no licence`);
  const texts = files.map(
    (file) => `${file}:\n\n${readFileSync(path.join(folder, file), "utf8").trimEnd()}\n`,
  );
  const body =
    texts.length === 0 ? `Its package has no text of the licence. It names ${license}.\n` : texts.join("\n");
  return `${RULE}\n${name} ${version}\n${RULE}\n\n${body.replaceAll("\r\n", "\n")}`;
}
