import { readFileSync } from "node:fs";
import path from "node:path";
import process from "node:process";
import { defineConfig, type SidebarGroup } from "@rspress/core";

interface MarkdownNode {
  type: string;
  readonly value?: string;
  readonly children?: readonly MarkdownNode[];
}

// biome-ignore lint/style/noDefaultExport: Rspress reads the default export.
export default defineConfig({
  title: "logagent",
  description: "Ship log files, the systemd journal and syslog to Kafka",
  root: ".cache/pages",
  outDir: "dist",
  base: process.env.DOCS_BASE ?? "/",
  // These Markdown copies would take the paths of the redirects that stage.ts writes.
  llms: false,
  // A sitemap needs the site's public address.
  sitemap: false,
  route: { cleanUrls: false },
  globalStyles: path.join(import.meta.dirname, "style.css"),
  search: { searchHooks: path.join(import.meta.dirname, "search.ts") },
  markdown: {
    remarkPlugins: [() => showHtmlAsText],
    link: { checkDeadLinks: { excludes: (url) => url.endsWith(".txt") }, checkAnchors: true },
    shiki: { fallbackLanguage: "text" },
  },
  themeConfig: {
    nav: [
      { text: "Guide", link: "/docs/guides/overview", activeMatch: "/docs/guides/" },
      { text: "Reference", link: "/docs/reference/agent-config", activeMatch: "/docs/reference/" },
      { text: "Changelog", link: "/CHANGELOG" },
    ],
    sidebar: { "/": readSidebar("Guide", "Project"), "/docs/reference/": readSidebar("Reference") },
  },
});

/** The manual's only HTML is `<br>` in table cells. Anything else, such as `<name>`, is a placeholder. */
function showHtmlAsText(node: MarkdownNode): void {
  if (node.type === "html" && node.value !== "<br>") node.type = "text";
  node.children?.forEach(showHtmlAsText);
}

/** Each list of pages in these parts of docs/README.md becomes a group, named after its heading. */
function readSidebar(...parts: readonly string[]): SidebarGroup[] {
  return readFileSync(path.join(import.meta.dirname, "../docs/README.md"), "utf8")
    .split(/^## /m)
    .filter((text) => parts.some((part) => text.startsWith(`${part}\n`)))
    .flatMap((text) => text.split(/^### /m))
    .map((section) => ({
      text: section.slice(0, section.indexOf("\n")),
      collapsible: true,
      items: [...section.matchAll(/^(?:-|\d+\.) \[(.*?)\]\((.*?)\.md\)/gm)].map(
        ([, text = "", page = ""]) => ({
          text,
          link: path.join("/docs", page),
        }),
      ),
    }))
    .filter(({ items }) => items.length > 0);
}
