import {
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import os from "node:os";
import path from "node:path";
import { packageVersion } from "../../../base/version.ts";
import { buildPage, librariesOf } from "../../build/build-page.js";
import { DependencyError, onPath, root } from "../../build/dependency-cache.js";
import { runWithProgress } from "../../build/progress.js";
import { writeChecksums } from "../checksums.ts";
import { makePackages } from "../make-packages.ts";
import { ARCHES, type Arch, FORMATS, PROGRAM_NAMES } from "../programs.ts";
import { sbomOf } from "../sbom.ts";
import { buildImage, checkBaseImage } from "./image.ts";
import { checkKey, signChecksums, signRpms } from "./sign.ts";

interface ReleaseOptions {
  readonly key: string | undefined;
  readonly baseImage: string | undefined;
  readonly out: string;
  readonly isFast: boolean;
}

interface Build {
  readonly version: string;
  /** A temporary folder for intermediate files. */
  readonly work: string;
  /** A temporary folder that collects the release's files. */
  readonly staged: string;
}

/** Where to get each program. */
const BUILD_TOOLS = {
  go: "https://go.dev/doc/install",
  tar: "apt-get install tar",
  gzip: "apt-get install gzip",
  xz: "apt-get install xz-utils",
  podman: "apt-get install podman",
  helm: "https://helm.sh, or kubernetes-helm from conda-forge",
  syft: "https://github.com/anchore/syft, or syft from conda-forge",
};
const SIGNING_TOOLS = { gpg: "apt-get install gnupg", rpmsign: "apt-get install rpm" };

/** Resolves with the paths of the release's files. Nothing is written to `out` unless every step succeeds. */
export async function makeRelease({ key, baseImage, out, isFast }: ReleaseOptions): Promise<string[]> {
  requireTools({ ...BUILD_TOOLS, ...(key !== undefined && SIGNING_TOOLS) });
  if (existsSync(out) && readdirSync(out).length > 0)
    throw new DependencyError(
      `Cannot write the release to ${out}: it is not empty. Remove it, or pass --out.`,
    );
  const version = packageVersion();
  const work = mkdtempSync(path.join(os.tmpdir(), "logagent-release-"));
  const staged = path.join(work, "staged");
  const build: Build = { version, work, staged };
  try {
    if (key !== undefined) await checkKey(key);
    for (const arch of ARCHES) await checkBaseImage({ arch, baseImage, context: work });

    mkdirSync(staged);
    await packChart(build);
    await packForNpm(build);
    await makePackages({
      names: PROGRAM_NAMES,
      arches: ARCHES,
      formats: FORMATS,
      source: root,
      out: staged,
      version,
      isFast,
    });
    for (const arch of ARCHES) {
      const context = await unpackTarballs(arch, build);
      await buildImage({ arch, baseImage, context }, { version, out: staged });
    }

    // A signature changes an rpm, so the checksums come after it.
    if (key !== undefined) await signRpms(key, staged);
    writeChecksums(
      staged,
      readdirSync(staged).filter((name) => name !== "SHA256SUMS"),
    );
    if (key !== undefined) await signChecksums(key, staged);
    cpSync(staged, out, { recursive: true });
    return readdirSync(out).map((name) => path.join(out, name));
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

function requireTools(tools: Readonly<Record<string, string>>): void {
  const missing = Object.entries(tools).filter(([name]) => !onPath(name));
  if (missing.length === 0) return;
  const lines = missing.map(([name, source]) => `\n  ${name}: ${source}`);
  throw new DependencyError(`Cannot build a release: these programs are not on the PATH.${lines.join("")}`);
}

async function packChart({ version, work, staged }: Build): Promise<void> {
  const args = [
    "package",
    path.join(root, "deploy/helm/logagent"),
    "--version",
    version,
    "--app-version",
    version,
  ];
  await runWithProgress("The Helm chart", "helm", args, { cwd: work });
  // Helm and npm choose the same file name.
  renameSync(path.join(work, `logagent-${version}.tgz`), path.join(staged, `helm-logagent-${version}.tgz`));
}

async function packForNpm({ version, work, staged }: Build): Promise<void> {
  const args = ["pack", "--ignore-scripts=false", "--pack-destination", staged];
  await runWithProgress("The npm package", "npm", args, { cwd: root });
  const packed = path.join(staged, `logagent-${version}.tgz`);
  await runWithProgress("The npm package: unpacking it", "tar", ["-xf", packed], { cwd: work });
  const manifests = globSync("package/node_modules/**/package.json", { cwd: work });
  // The libraries of the console's page are only in the bundles, and not in the package's node_modules.
  const { sources } = await buildPage(root);
  const libraries = librariesOf([
    ...manifests.map((file) => path.join(work, file)),
    ...sources.map((file) => path.join(root, file)),
  ]);
  const sbom = sbomOf({ name: "logagent", version }, libraries);
  writeFileSync(path.join(staged, `logagent-${version}-npm.cdx.json`), sbom);
}

/** Stages the tarballs' SBOMs, and returns a folder with the layout of the Dockerfile's build stage. */
async function unpackTarballs(arch: Arch, { version, work, staged }: Build): Promise<string> {
  const context = path.join(work, arch);
  const local = path.join(context, "src/local");
  const tarballs = globSync(`*-linux-${arch}.tar.*`, { cwd: staged });
  const script = path.join(root, "scripts/package/image-files.sh");
  await runWithProgress(`The ${arch} tarballs: unpacking them`, "sh", [script, local, ...tarballs], {
    cwd: staged,
  });
  for (const name of PROGRAM_NAMES)
    copyFileSync(
      path.join(local, "lib", name, "sbom.cdx.json"),
      path.join(staged, `${name}-${version}-linux-${arch}.cdx.json`),
    );
  return context;
}
