/** The former pages of the manual that released programs and alerts still name. docs/moved.md lists them. */
import { readFileSync } from "node:fs";
import path from "node:path";
import { root } from "../../build/dependency-cache.js";

/** Both links are relative to the repository, and may have an anchor. */
export interface MovedLink {
  readonly from: string;
  readonly to: string;
}

/** The moved links, by their former page. */
export function movedPages(): ReadonlyMap<string, readonly MovedLink[]> {
  const table = readFileSync(path.join(root, "docs/moved.md"), "utf8");
  const links = [...table.matchAll(/^\| (docs\/\S+) \| \[.*\]\((\S+)\) \|$/gm)].map(
    ([, from = "", to = ""]) => ({ from, to: path.join("docs", to) }),
  );
  return Map.groupBy(links, ({ from }) => from.replace(/#.*/, ""));
}

/** The Markdown that a package installs in place of a former page. It has a heading for each former anchor. */
export function forwardingPage(page: string, links: readonly MovedLink[]): string {
  const sections = links.map(({ from, to }) => {
    const [, anchor] = from.split("#");
    const heading = anchor === undefined ? "" : `## ${anchor}\n\n`;
    return `${heading}See [${to}](${path.relative(path.dirname(page), to)}).\n`;
  });
  return ["# This page has moved\n", ...sections].join("\n");
}
