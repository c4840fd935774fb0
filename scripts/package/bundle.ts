import { createRequire, isBuiltin } from "node:module";
import path from "node:path";
import { type BuildOptions, build, type OutputChunk, type Plugin } from "rolldown";
import { librariesOf, pageInside } from "../build/build-page.js";
import { bundleOptions, WORKERS } from "../build/bundle-options.js";
import { root } from "../build/dependency-cache.js";
import { NATIVES } from "./natives.ts";
import { type CommandName, SOURCES } from "./programs.ts";

/** A command with all its libraries, as launch.cjs reads it. It is the same for each kind of machine. */
export interface Bundle {
  readonly command: CommandName;
  readonly bytes: Buffer;
  /** Keys of NATIVES: the files that must lie beside it. */
  readonly natives: readonly string[];
  /** The folders of the npm packages whose code it has. */
  readonly libraries: readonly string[];
}

export interface BundleOptions {
  /** The checkout that has the programs, and their node_modules. */
  readonly source: string;
  readonly version: string;
}

/** Libraries ask for these on paths that our programs never take: gRPC's channelz, and LMDB's own encodings. */
const LEFT_OUT = ["@grpc/proto-loader", "msgpackr-extract", "cbor-x"];
/** How a module loads a library late, where it cannot wait for `import()`. */
const LATE_REQUIRE = /createRequire\(import\.meta\.url\)\(["']([^"']+)["']\)/g;

export async function bundleCommand(
  command: CommandName,
  { source, version }: BundleOptions,
): Promise<Bundle> {
  const late = new Map<string, string>();
  if (command === "logctl") late.set("compiled-code", path.join(root, "ctl", "compiled-code.js"));
  for (const worker of WORKERS[SOURCES[command]] ?? [])
    late.set(worker, path.join(source, SOURCES[command], `${worker}.ts`));
  const pageSources: string[] = [];
  const plugins = [standIns(version), pageInside(source, pageSources), lateLibraries(late)];
  const options = bundleOptions(source, SOURCES[command]);
  const chunks = await chunksOf({ ...options, plugins });
  for (const [name, file] of late) {
    const output = { ...options.output, codeSplitting: false };
    chunks.push(...(await chunksOf({ ...options, plugins, input: { [name]: file }, output })));
  }
  refuseImportsFromOutside(chunks);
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
      id === "launcher" || LEFT_OUT.includes(id) || /^\.\/(late-[\w-]+\.cjs|\w+\.node)$/.test(id),
    makeAbsoluteExternalsRelative: false,
    // LMDB's own encoding of keys has an `eval`. The store has its keys as bytes.
    checks: { ...options.checks, eval: false },
    // The comments that name each module's file would tell where node_modules lies on the machine that builds.
    experimental: { attachDebugInfo: "none" },
    write: false,
  });
  return output.filter((file) => file.type === "chunk");
}

/** Replaces the modules that look for files beside them: the loaders of native parts, the reader of package.json, and the ways to logctl and to a worker. */
function standIns(version: string): Plugin {
  return {
    name: "stand-ins",
    load(file) {
      if (file.endsWith("/base/version.ts"))
        return `export const packageVersion = () => ${JSON.stringify(version)};`;
      // `__dirname` is the bundle, which lies beside the launcher.
      if (file.endsWith("/store/server/logctl-command.ts"))
        return `import path from "node:path";
export const logctlCommand = () => [path.join(__dirname, "..", "launch.cjs"), "logctl"];`;
      // launch.cjs provides the module `launcher`.
      if (file.endsWith("/logagent/start-rule-worker.ts"))
        return `export const startRuleWorker = () => require("launcher").startWorker("./rule-worker.cjs");`;
      const native = Object.entries(NATIVES).find(([, { loader }]) => loader.test(file));
      return native?.[1].standIn(`require("./${native[0]}")`);
    },
  };
}

/** A library that is required late becomes a module of its own. Its name and its file are added to `late`. */
function lateLibraries(late: Map<string, string>): Plugin {
  return {
    name: "late-libraries",
    transform: {
      filter: { code: "createRequire(" },
      handler: (code, importer) =>
        code.replace(LATE_REQUIRE, (_call, id: string) => {
          if (isBuiltin(id) || LEFT_OUT.includes(id)) return `require("${id}")`;
          const name = `late-${id.replace(/^@/, "").replace(/\W/g, "-")}`;
          late.set(name, createRequire(importer).resolve(id));
          return `require("./${name}.cjs")`;
        }),
    },
  };
}

/** rolldown only warns of an import that it cannot find. On a server the program would fail, maybe weeks after its start. */
function refuseImportsFromOutside(chunks: readonly OutputChunk[]): void {
  const inside = new Set([
    ...chunks.map((chunk) => chunk.fileName),
    ...Object.keys(NATIVES),
    ...LEFT_OUT,
    "launcher",
  ]);
  for (const chunk of chunks)
    for (const id of [...chunk.imports, ...chunk.dynamicImports])
      if (!isBuiltin(id) && !inside.has(id.replace(/^\.\//, "")))
        throw new Error(`Cannot bundle ${chunk.fileName}: it imports ${id}, which is not there. Run npm ci.`);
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
