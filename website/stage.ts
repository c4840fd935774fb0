// Copies the manual and every file that it links to into .cache/pages, from which Rspress builds the site. Paths stay as
// they are in the repository, so a link that a program prints also works after the site's address.
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { root } from "../scripts/build/dependency-cache.js";
import { type MovedLink, movedPages } from "../scripts/package/manuals/moved-pages.ts";

const STAGE = path.join(import.meta.dirname, ".cache/pages");
/** Pages for contributors are on the site too, but would crowd the search results. */
const SEARCHED = /^(?:docs\/(?:guides|reference)\/|(?:README|CHANGELOG|SECURITY)\.md)/;
const CODE_OR_LINK = /```.*?```|`[^`]*`|(!?)\[((?:`[^`]*`|[^[\]`])*)\]\(([^)\s]+)\)/gs;
const LINK_DEFINITION = /(?<=^\[[\w-]+\]: )\S+/gm;

rmSync(STAGE, { recursive: true, force: true });
// The set grows while the loop follows links.
const pages = new Set(["README.md"]);
for (const page of pages) {
  stagePage(page);
  stageRedirect(`${page}/index.html`, [{ from: page, to: page }]);
}
for (const [page, links] of movedPages()) {
  stageRedirect(`${page}/index.html`, links);
  stageRedirect(htmlPath(page), links);
}

function stagePage(page: string): void {
  const text = readFileSync(path.join(root, page), "utf8")
    .replace(/^<!--.*-->\n/gm, "")
    .replace(LINK_DEFINITION, (link) => stageTarget(page, link) ?? link)
    .replace(CODE_OR_LINK, (code, mark: string, label: string, link: string | undefined) => {
      if (link === undefined) return code;
      const url = stageTarget(page, link);
      return url === undefined ? label : `${mark}[${label}](${url})`;
    });
  write(stagedPath(page), `---\nsearch: ${SEARCHED.test(page)}\n---\n\n${text}`);
}

/** Adds a link's target to the site, and returns its URL there. A folder without a README has none. */
function stageTarget(page: string, link: string): string | undefined {
  if (/^[a-z]+:|^#/.test(link)) return link;
  const [relative = "", anchor = ""] = link.split(/(?=#)/);
  const target = path.join(path.dirname(page), relative);
  const file = statSync(path.join(root, target)).isDirectory() ? path.join(target, "README.md") : target;
  if (!existsSync(path.join(root, file))) return undefined;
  if (file.endsWith(".md")) {
    pages.add(file);
    return `/${stagedPath(file)}${anchor}`;
  }
  // With .txt, a browser shows a source file instead of downloading it.
  const served = file.endsWith(".png") ? file : `${file}.txt`;
  write(`public/${served}`, readFileSync(path.join(root, file)));
  return `/${served}`;
}

/** Only the browser sees the anchor, so a script chooses the target. The first link is that of the whole page. */
function stageRedirect(file: string, links: readonly MovedLink[]): void {
  const targets = links.map(({ from, to }) => [
    from.replace(/^[^#]*/, ""),
    path.relative(path.dirname(file), htmlPath(to)),
  ]);
  write(
    `public/${file}`,
    `<!doctype html>
<title>Redirecting</title>
<script>
  const targets = ${JSON.stringify(Object.fromEntries(targets))};
  // Some servers serve a folder's index without adding the slash.
  const base = location.origin + location.pathname.replace(/\\.md$/, ".md/");
  location.replace(new URL(targets[location.hash] ?? targets[""].split("#")[0] + location.hash, base));
</script>
<a href="${targets[0]?.[1]}">Continue to the page</a>
`,
  );
}

function stagedPath(page: string): string {
  return page.replace("README.md", "index.md");
}

function htmlPath(page: string): string {
  return stagedPath(page).replace(".md", ".html");
}

function write(file: string, content: string | Buffer): void {
  const target = path.join(STAGE, file);
  mkdirSync(path.dirname(target), { recursive: true });
  writeFileSync(target, content);
}
