// Builds the console's page. This is plain JavaScript, because npm runs it with the system's Node.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { builtPageFile, digestOf, isCurrent } from "../../console/server/http/page-sources.js";

/** @typedef {import("../../console/server/http/built-page.ts").BuiltPage} BuiltPage */

const checkout = path.resolve(fileURLToPath(new URL("../..", import.meta.url)));
const FOLDER = "console/web";
/** Served unmodified. */
const PLAIN_FILES = ["index.html", "icon.svg"];

/** Builds this clone's page, unless it is up to date. */
export async function ensurePage() {
  const file = builtPageFile();
  if (existsSync(file) && isCurrent(JSON.parse(readFileSync(file, "utf8")))) return;
  const page = await buildPage(checkout);
  mkdirSync(path.dirname(file), { recursive: true });
  // Write atomically, because tests build concurrently.
  writeFileSync(`${file}.${process.pid}`, JSON.stringify(page));
  renameSync(`${file}.${process.pid}`, file);
}

/**
 * Returns a plugin that inlines the built page, replacing the module that reads it from disk in a clone.
 *
 * @param {string} root the checkout
 * @param {string[]} sources receives the page's source files
 * @returns {import("rolldown").Plugin}
 */
export function inlinePage(root, sources = []) {
  return {
    name: "inline-page",
    load: {
      filter: { id: /\/console\/server\/http\/built-page\.ts$/ },
      async handler() {
        const page = await buildPage(root);
        sources.push(...page.sources.map((file) => path.resolve(root, file)));
        return `export const builtPage = () => (${JSON.stringify({ ...page, sources: [] })});`;
      },
    },
  };
}

/**
 * Bundles main.tsx into page.js, and concatenates its style sheets in import order into page.css.
 *
 * @param {string} root the checkout
 * @returns {Promise<BuiltPage>}
 */
export async function buildPage(root) {
  const { build } = await import("rolldown");
  const read = (/** @type {string} */ file) => readFileSync(path.resolve(root, file), "utf8");
  /** @type {string[]} */
  const modules = [];
  const { output } = await build({
    cwd: root,
    input: path.join(root, FOLDER, "main.tsx"),
    platform: "browser",
    tsconfig: false,
    transform: { jsx: { runtime: "automatic", importSource: "preact" } },
    moduleTypes: { ".css": "empty" },
    plugins: [listModules(modules)],
    // By default an unresolved import is only a warning.
    onLog: (level, log, handle) => handle(log.code === "UNRESOLVED_IMPORT" ? "error" : level, log),
    output: { format: "esm", minify: true, codeSplitting: false },
    write: false,
  });
  const sheets = modules.filter((file) => file.endsWith(".css"));
  const plain = PLAIN_FILES.map((name) => `${FOLDER}/${name}`);
  const sources = [...plain, ...modules.map((file) => path.relative(root, file))];
  const files = {
    ...Object.fromEntries(plain.map((file) => [path.basename(file), read(file)])),
    "page.js": output[0].code,
    "page.css": sheets.map(read).join("\n"),
    "licences.txt": librariesOf(modules)
      .map((folder) => `${path.basename(folder)}\n\n${read(`${folder}/LICENSE`)}`)
      .join("\n\n"),
  };
  return { digest: digestOf(sources, root), sources, files };
}

/**
 * Returns a plugin that appends the build's files to `modules`, each after its imports.
 *
 * @param {string[]} modules
 * @returns {import("rolldown").Plugin}
 */
function listModules(modules) {
  return {
    name: "list-modules",
    buildEnd() {
      const seen = new Set();
      const visit = (/** @type {string} */ id) => {
        if (seen.has(id) || !path.isAbsolute(id)) return;
        seen.add(id);
        for (const imported of this.getModuleInfo(id)?.importedIds ?? []) visit(imported);
        modules.push(id);
      };
      for (const id of this.getModuleIds()) if (this.getModuleInfo(id)?.isEntry) visit(id);
    },
  };
}

/**
 * The folders of the npm packages that these files belong to.
 *
 * @param {readonly string[]} files
 */
export function librariesOf(files) {
  return [...new Set(files.flatMap((file) => /^.*\/node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []))];
}
