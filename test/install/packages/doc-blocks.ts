import assert from "node:assert/strict";
import { read } from "../../packaging/deploy/deployed-files.ts";

export const INSTALL = "docs/guides/install.md";
export const PACKAGES_PAGE = "docs/reference/packages.md";

/** The `sh` code blocks under a heading of a document. */
function blocksOf(file: string, heading: string): readonly string[] {
  const section = read(file)
    .split(/^##+ /m)
    .find((text) => text.startsWith(`${heading}\n`));
  assert.ok(section !== undefined, `${file} has no section "${heading}"`);
  return [...section.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, text = ""]) => text);
}

/** A section's code blocks, by name. Fails if their number differs, so that no documented block goes untested. */
export function namedBlocks<const Name extends string>(
  file: string,
  heading: string,
  names: readonly Name[],
): Readonly<Record<Name, string>> {
  const blocks = blocksOf(file, heading);
  assert.equal(blocks.length, names.length, `${file}, "${heading}": expected blocks for ${names.join(", ")}`);
  return Object.fromEntries(names.map((name, index) => [name, blocks[index]])) as Record<Name, string>;
}
