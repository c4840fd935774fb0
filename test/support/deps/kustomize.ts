import path from "node:path";
import {
  DependencyError,
  ensureDependency,
  GO_BUILD_UNOPTIMIZED,
  onPath,
} from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";

/** The path of kustomize. It is built with Go and cached. */
export async function ensureKustomize(): Promise<string> {
  const recipe = path.join(import.meta.dirname, "recipes/kustomize");
  const folder = await ensureDependency("kustomize", recipe, (target) => {
    if (!onPath("go"))
      throw new DependencyError(
        "kustomize cannot be built: go is not on the PATH. Install Go 1.27 or newer.",
      );
    const args = [
      ...GO_BUILD_UNOPTIMIZED.args,
      "-o",
      path.join(target, "kustomize"),
      "sigs.k8s.io/kustomize/kustomize/v5",
    ];
    return runWithProgress("kustomize: building it with Go", "go", args, {
      cwd: recipe,
      env: { ...process.env, ...GO_BUILD_UNOPTIMIZED.env, GOFLAGS: "-mod=readonly" },
    });
  });
  return path.join(folder, "kustomize");
}
