import { globSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import path from "node:path";
import { type BuildOptions, build, type OutputChunk, type Plugin } from "rolldown";
import { inlinePage, librariesOf } from "../build/build-page.js";
import { bundleOptions, WORKERS } from "../build/bundle-options.js";
import { root } from "../build/dependency-cache.js";
import { NATIVES } from "./natives.ts";
import { type CommandName, SOURCES } from "./programs.ts";

/** A command with all its libraries, in the format that launch.cjs reads. It is architecture-independent. */
export interface Bundle {
  readonly command: CommandName;
  readonly bytes: Buffer;
  /** The native addons that must be installed next to it, as keys of NATIVES. */
  readonly natives: readonly string[];
  /** The folders of the bundled npm packages. */
  readonly libraries: readonly string[];
}

export interface BundleOptions {
  /** The checkout to bundle, with its node_modules. */
  readonly source: string;
  readonly version: string;
}

/** Required only by code that we never run: gRPC's channelz, and LMDB's own encodings. */
const EXCLUDED_MODULES = ["@grpc/proto-loader", "msgpackr-extract", "cbor-x"];
/** Matches the synchronous lazy loading that modules use where they cannot await `import()`. */
const LAZY_REQUIRE = /createRequire\(import\.meta\.url\)\(["']([^"']+)["']\)/g;

export async function bundleCommand(
  command: CommandName,
  { source, version }: BundleOptions,
): Promise<Bundle> {
  const lazy = new Map<string, string>();
  if (command === "logctl") lazy.set("compiled-code", path.join(root, "ctl", "compiled-code.js"));
  else lazy.set("hold-signals", path.join(root, "base", "hold-signals.js"));
  for (const worker of WORKERS[SOURCES[command]] ?? []) {
    const name = path.basename(worker);
    // An older checkout (`--source`) has the worker in another folder, or not at all.
    const [file] = globSync(path.join(source, SOURCES[command], "**", `${name}.ts`));
    if (file !== undefined) lazy.set(name, file);
  }
  const pageSources: string[] = [];
  const plugins = [replaceModules(version), inlinePage(source, pageSources), lazyLibraries(lazy)];
  const options = bundleOptions(source, SOURCES[command]);
  const chunks = await chunksOf({ ...options, plugins });
  for (const [name, file] of lazy) {
    const output = { ...options.output, codeSplitting: false };
    chunks.push(...(await chunksOf({ ...options, plugins, input: { [name]: file }, output })));
  }
  assertSelfContained(chunks);
  const files = chunks.flatMap((chunk) => chunk.moduleIds);
  const natives = Object.entries(NATIVES)
    .filter(([, { loader }]) => files.some((file) => loader.test(file)))
    .map(([name]) => name);
  const libraries = librariesOf([...files, ...pageSources]);
  return { command, bytes: joinChunks(chunks, natives), natives, libraries };
}

async function chunksOf(options: BuildOptions): Promise<OutputChunk[]> {
  const { output } = await build({
    ...options,
    external: (id) =>
      id === "launcher" || EXCLUDED_MODULES.includes(id) || /^\.\/(late-[\w-]+\.cjs|\w+\.node)$/.test(id),
    makeAbsoluteExternalsRelative: false,
    // LMDB's key encoding uses `eval`. The store uses binary keys, so that code never runs.
    checks: { ...options.checks, eval: false },
    // Comments with module paths would leak the build machine's location of node_modules.
    experimental: { attachDebugInfo: "none" },
    write: false,
  });
  return output.filter((file) => file.type === "chunk");
}

/** Replaces the modules that locate files on disk: addon loaders, the version, and the paths of logctl and the worker. */
function replaceModules(version: string): Plugin {
  return {
    name: "stand-ins",
    load(file) {
      if (file.endsWith("/base/version.ts"))
        return `export const packageVersion = () => ${JSON.stringify(version)};`;
      // `__dirname` is the bundle file, which is next to the launcher.
      if (file.endsWith("/store/server/logctl-command.ts"))
        return `import path from "node:path";
export const logctlCommand = () => [path.join(__dirname, "..", "launch.cjs"), "logctl"];`;
      // launch.cjs provides the module `launcher`.
      if (file.endsWith("/start-rule-worker.ts"))
        return `export const startRuleWorker = () => require("launcher").startWorker("./rule-worker.cjs");`;
      const native = Object.entries(NATIVES).find(([, { loader }]) => loader.test(file));
      return native?.[1].replacement(`require("./${native[0]}")`);
    },
  };
}

/** Turns each lazily required library into a separate module, and adds its name and file to `lazy`. */
function lazyLibraries(lazy: Map<string, string>): Plugin {
  return {
    name: "late-libraries",
    transform: {
      filter: { code: "createRequire(" },
      handler: (code, importer) =>
        code.replace(LAZY_REQUIRE, (_call, id: string) => {
          if (isBuiltin(id) || EXCLUDED_MODULES.includes(id)) return `require("${id}")`;
          const name = `late-${id.replace(/^@/, "").replace(/\W/g, "-")}`;
          lazy.set(name, createRequire(importer).resolve(id));
          return `require("./${name}.cjs")`;
        }),
    },
  };
}

/** rolldown only warns about an unresolved import. The program would fail on a server, perhaps weeks after startup. */
function assertSelfContained(chunks: readonly OutputChunk[]): void {
  const inside = new Set([
    ...chunks.map((chunk) => chunk.fileName),
    ...Object.keys(NATIVES),
    ...EXCLUDED_MODULES,
    "launcher",
  ]);
  for (const chunk of chunks)
    for (const id of [...chunk.imports, ...chunk.dynamicImports])
      if (!isBuiltin(id) && !inside.has(id.replace(/^\.\//, "")))
        throw new Error(
          `Cannot bundle ${chunk.fileName}: it imports ${id}, which is not installed. Run npm ci.`,
        );
}

function joinChunks(chunks: readonly OutputChunk[], natives: readonly string[]): Buffer {
  const modules: Record<string, [start: number, bytes: number]> = {};
  let text = "";
  let start = 0;
  for (const { fileName, code } of chunks.toSorted((a, b) => (a.fileName < b.fileName ? -1 : 1))) {
    const bytes = Buffer.byteLength(code);
    modules[fileName] = [start, bytes];
    text += code;
    start += bytes;
  }
  return Buffer.from(`${JSON.stringify({ modules, natives })}\n${text}`);
}
