import path from "node:path";
import {
  DependencyError,
  ensureDependency,
  GO_BUILD_UNOPTIMIZED,
  onPath,
} from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";

/** The path of h2spec, the HTTP/2 conformance suite. It is built with Go and cached. */
export async function ensureH2spec(): Promise<string> {
  const recipe = path.join(import.meta.dirname, "recipes/h2spec");
  const folder = await ensureDependency("h2spec", recipe, (target) => {
    if (!onPath("go"))
      throw new DependencyError("h2spec cannot be built: go is not on the PATH. Install Go 1.27 or newer.");
    const args = [
      ...GO_BUILD_UNOPTIMIZED.args,
      "-o",
      path.join(target, "h2spec"),
      "github.com/summerwind/h2spec/cmd/h2spec",
    ];
    return runWithProgress("h2spec: building it with Go", "go", args, {
      cwd: recipe,
      env: { ...process.env, ...GO_BUILD_UNOPTIMIZED.env, GOFLAGS: "-mod=readonly" },
    });
  });
  return path.join(folder, "h2spec");
}
