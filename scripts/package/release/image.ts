import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { DependencyError, root } from "../../build/dependency-cache.js";
import { CommandError, runWithProgress } from "../../build/progress.js";
import type { Arch } from "../programs.ts";

interface ImageSource {
  readonly arch: Arch;
  /** Replaces the base image in the Dockerfile. */
  readonly baseImage: string | undefined;
  /** A temporary folder that replaces the Dockerfile's build stage. */
  readonly context: string;
}

const PLATFORMS = { x64: "linux/amd64", arm64: "linux/arm64" } as const;
/** The Dockerfile's RUN steps need no container runtime, so a release also builds inside a container. */
const PODMAN_BUILD = ["build", "--isolation=chroot", "--network=host", "--format=docker", "--layers=false"];

/** Fails unless podman can get the base image and run its programs. podman only warns about a wrong architecture. */
export async function checkBaseImage({ arch, baseImage, context }: ImageSource): Promise<void> {
  const [from] = lastStage(baseImage);
  const check = `RUN test "linux/$(dpkg --print-architecture)" = ${PLATFORMS[arch]}`;
  writeFileSync(path.join(context, "Dockerfile"), `${from}\n${check}\n`);
  const args = [...PODMAN_BUILD, `--platform=${PLATFORMS[arch]}`, context];
  try {
    await runWithProgress(`The ${arch} base image: checking it`, "podman", args);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw new DependencyError(
      `Cannot build ${from} for ${PLATFORMS[arch]}. If the image is unavailable, pass --base-image. If its programs don't start, install qemu-user-static.`,
      error.output,
    );
  }
}

/** Writes the image, as an archive for `docker load`, and its SBOM to the folder `out`. */
export async function buildImage(
  { arch, baseImage, context }: ImageSource,
  { version, out }: { readonly version: string; readonly out: string },
): Promise<void> {
  const title = `The ${arch} image`;
  const tag = `localhost/logagent:${version}-${arch}`;
  const stem = path.join(out, `logagent-${version}-image-${arch}`);
  const dockerfile = path.join(context, "Dockerfile");
  writeFileSync(dockerfile, lastStage(baseImage).join("\n"));
  await runWithProgress(title, "podman", [
    ...PODMAN_BUILD,
    `--platform=${PLATFORMS[arch]}`,
    `--build-context=build=${context}`,
    `--file=${dockerfile}`,
    `--tag=${tag}`,
    root,
  ]);
  // Not compressed, because `podman load` 4.3 fails on a gzipped archive.
  await runWithProgress(`${title}: saving it`, "podman", ["save", `--output=${stem}.tar`, tag]);
  const scan = [
    `docker-archive:${stem}.tar`,
    // Debian's packages, and the SBOMs that are installed beside our bundles.
    "--override-default-catalogers=dpkg-db-cataloger,sbom-cataloger",
    "--select-catalogers=-file",
    "--source-name=logagent",
    `--source-version=${version}`,
    `--output=cyclonedx-json@1.5=${stem}.cdx.json`,
  ];
  const env = { ...process.env, SYFT_CHECK_FOR_APP_UPDATE: "false" };
  await runWithProgress(`${title}: writing its SBOM`, "syft", ["scan", ...scan], { env });
}

/** The lines of the Dockerfile's last stage. Its build stage would only build the release's tarballs again. */
function lastStage(baseImage: string | undefined): string[] {
  const lines = readFileSync(path.join(root, "deploy/Dockerfile"), "utf8").split("\n");
  const stage = lines.slice(lines.findLastIndex((line) => line.startsWith("FROM ")));
  return baseImage === undefined ? stage : stage.with(0, `FROM ${baseImage}`);
}
