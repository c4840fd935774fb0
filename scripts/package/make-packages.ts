import { execFileSync } from "node:child_process";
import { mkdirSync, renameSync, rmSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import PQueue from "p-queue";
import { DependencyError, root } from "../build/dependency-cache.js";
import { type Bundle, bundleCommand } from "./bundle.ts";
import { writeChecksums } from "./checksums.ts";
import { ensureLocked, ensureNode, ensurePackers } from "./dependencies.ts";
import { documentFiles } from "./document-files.ts";
import { type ElfRequirements, elfRequirements } from "./elf-requirements.ts";
import { packWithNfpm } from "./nfpm.ts";
import type { PackageOptions } from "./options.ts";
import type { PackageFile } from "./package-file.ts";
import { type Binaries, nativesOf, programFiles } from "./program-files.ts";
import { PROGRAMS } from "./programs.ts";
import { sbomOf } from "./sbom.ts";
import { serviceFiles } from "./service-files.ts";
import { TarballWriter } from "./tarball.ts";
import { fileNameOf, type Target } from "./target.ts";

interface Job {
  readonly target: Target;
  readonly files: readonly PackageFile[];
  readonly requirements: ElfRequirements;
}

/** Each packer uses a few hundred MB of memory. */
const PACKERS_MAX = 8;

/** Builds the packages and their SHA256SUMS in `options.out`. Resolves with the paths of the packages. */
export async function makePackages(options: PackageOptions): Promise<string[]> {
  const jobs = await planJobs(options);
  if (!options.isFast || options.formats.some((format) => format !== "tar")) await ensurePackers();
  mkdirSync(options.out, { recursive: true });
  const tarballs = new TarballWriter();
  const queue = new PQueue({ concurrency: Math.min(os.availableParallelism(), PACKERS_MAX) });
  const made = await queue.addAll(jobs.map((job) => () => pack(job, options.out, tarballs)));
  writeChecksums(
    options.out,
    made.map((file) => path.basename(file)),
  );
  return made;
}

async function planJobs({ names, arches, formats, version, source, isFast }: PackageOptions): Promise<Job[]> {
  const timeSeconds = timeOfCommit();
  const jobs: Job[] = [];
  for (const name of names) {
    const bundles: Bundle[] = [];
    for (const command of PROGRAMS[name].commands)
      bundles.push(await bundleCommand(command, { source, version }));
    for (const arch of arches) {
      const nodeFolder = await ensureNode(arch);
      const libraries = [nodeFolder, ...bundles.flatMap((bundle) => bundle.libraries)];
      const addonFolders: string[] = [];
      const binaries: Binaries = {
        node: path.join(nodeFolder, "bin", "node"),
        natives: await nativesOf(bundles, arch, async (locked) => {
          const folder = await ensureLocked(locked, source);
          addonFolders.push(folder);
          return folder;
        }),
      };
      const requirements = elfRequirements([binaries.node, ...binaries.natives.values()]);
      const sbom = sbomOf({ name, version }, [...libraries, ...addonFolders]);
      for (const format of formats) {
        const target = { name, arch, format, version, timeSeconds, isFast };
        const files = [
          ...programFiles(name, bundles, { ...binaries, isRelocatable: format === "tar" }),
          ...serviceFiles(name, { source }),
          ...(await documentFiles(target, libraries)),
          { path: `/usr/lib/${name}/sbom.cdx.json`, content: sbom, mode: 0o644 },
        ];
        jobs.push({ target, files, requirements });
      }
    }
  }
  return jobs;
}

/** Writes to a temporary name, and renames the package once it is complete. */
async function pack(
  { target, files, requirements }: Job,
  folder: string,
  tarballs: TarballWriter,
): Promise<string> {
  const file = path.join(folder, fileNameOf(target));
  const out = `${file}.part`;
  const { format } = target;
  try {
    if (format === "tar") await tarballs.write(target, { files, out });
    else await packWithNfpm({ ...target, format }, { files, requirements, out });
    renameSync(out, file);
  } finally {
    rmSync(out, { force: true });
  }
  return file;
}

/** https://reproducible-builds.org/specs/source-date-epoch/ */
function timeOfCommit(): number {
  const text = process.env.SOURCE_DATE_EPOCH || commitTimeFromGit();
  if (!/^[1-9]\d*$/.test(text))
    throw new DependencyError(`SOURCE_DATE_EPOCH is "${text}", expected a Unix timestamp in seconds.`);
  return Number(text);
}

function commitTimeFromGit(): string {
  try {
    const args = ["log", "-1", "--no-show-signature", "--format=%ct"];
    return execFileSync("git", args, { cwd: root, encoding: "utf8", stdio: "pipe" }).trim();
  } catch {
    throw new DependencyError(
      "Cannot get the commit time from git. Set SOURCE_DATE_EPOCH to a Unix timestamp in seconds.",
    );
  }
}
