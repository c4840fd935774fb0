// etcd's monitoring mixin (its alert rules and dashboard), and promtool to evaluate them.
import { copyFile, mkdir, readFile, rm } from "node:fs/promises";
import path from "node:path";
import {
  DependencyError,
  ensureDependency,
  GO_BUILD_UNOPTIMIZED,
  onPath,
} from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";
import { unpackPackages } from "../deps/debian-packages.js";
import { run } from "../process.ts";

const MIXIN_MODULE = "go.etcd.io/etcd/v3@v3.7.3";
const RECIPES = path.join(import.meta.dirname, "../deps/recipes");

export interface Mixin {
  /** A Prometheus rules file. */
  readonly rulesFile: string;
  readonly alerts: readonly { readonly alert: string; readonly expr: string }[];
  /** The queries of both dashboard variants. They contain Grafana variables. */
  readonly dashboardQueries: readonly string[];
}

/**
 * The rules and dashboard of etcd 3.7.3 with default settings. They are rendered once and cached.
 *
 * @throws {DependencyError}
 */
export async function etcdMixin(): Promise<Mixin> {
  const recipe = path.join(RECIPES, "etcd-mixin");
  const folder = await ensureDependency("etcd-mixin", recipe, (target) => renderMixin(recipe, target));
  const rulesFile = path.join(folder, "rules.json");
  const { groups } = JSON.parse(await readFile(rulesFile, "utf8")) as {
    groups: { rules: Mixin["alerts"] }[];
  };
  const queries = new Set<string>();
  JSON.parse(await readFile(path.join(folder, "dashboards.json"), "utf8"), (key, value: unknown) => {
    if (key === "expr") queries.add(String(value));
    return value;
  });
  return { rulesFile, alerts: groups.flatMap(({ rules }) => rules), dashboardQueries: [...queries] };
}

/**
 * The path of promtool, unpacked from its Debian package.
 *
 * @throws {DependencyError}
 */
export async function promtoolProgram(): Promise<string> {
  const recipe = path.join(RECIPES, "promtool");
  const folder = await ensureDependency("promtool", recipe, async (target) => {
    if (!(onPath("apt-get") && onPath("dpkg")))
      throw new DependencyError(
        "promtool cannot be fetched: apt-get and dpkg, which fetch it, are not on the PATH. Run the test on Debian.",
      );
    await unpackPackages("promtool", recipe, target);
    await rm(path.join(target, "usr", "bin", "prometheus"));
  });
  return path.join(folder, "usr", "bin", "promtool");
}

async function renderMixin(recipe: string, target: string): Promise<void> {
  if (!onPath("go"))
    throw new DependencyError(
      "etcd's alert rules cannot be rendered: go is not on the PATH. Install Go 1.27 or newer.",
    );
  const go = { cwd: recipe, env: { ...process.env, ...GO_BUILD_UNOPTIMIZED.env, GOFLAGS: "-mod=readonly" } };
  const jsonnet = path.join(target, "jsonnet");
  const build = [...GO_BUILD_UNOPTIMIZED.args, "-o", jsonnet, "github.com/google/go-jsonnet/cmd/jsonnet"];
  await runWithProgress("go-jsonnet: building it with Go", "go", build, go);
  await runWithProgress(
    "etcd's alert rules: fetching them with Go",
    "go",
    ["mod", "download", MIXIN_MODULE],
    go,
  );
  const cache = (await run("go", ["env", "GOMODCACHE"], go)).stdout.trim();
  const mixin = path.join(cache, MIXIN_MODULE, "contrib", "mixin");
  const library = path.join(target, "github.com", "grafana", "grafonnet", "gen", "grafonnet-v10.0.0");
  await mkdir(library, { recursive: true });
  await copyFile(path.join(recipe, "queries-only.libsonnet"), path.join(library, "main.libsonnet"));
  const render = ["-J", mixin, "-J", target, "-m", target, path.join(recipe, "render.jsonnet")];
  await runWithProgress("etcd's alert rules: rendering them", jsonnet, render, { cwd: target });
  await rm(jsonnet);
}
