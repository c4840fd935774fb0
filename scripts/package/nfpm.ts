import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { runWithProgress } from "../build/progress.js";
import { ensurePackers } from "./dependencies.ts";
import { debDepends, type ElfRequirements, rpmRequires } from "./elf-requirements.ts";
import { type PackageFile, writeFiles } from "./package-file.ts";
import { PROGRAMS } from "./programs.ts";
import { maintainerScripts } from "./service-files.ts";
import { fileNameOf, type Target } from "./target.ts";

type SystemTarget = Target & { readonly format: "deb" | "rpm" };

/** dpkg supports zstd only since Debian 12. rpm has since RHEL 8.2, and zstd compresses three times as fast as xz. */
const COMPRESSION = {
  strong: { deb: "xz", rpm: "zstd:19" },
  fast: { deb: "zstd:1", rpm: "zstd:1" },
} as const;
const MAINTAINER = "The logagent maintainers";

/** Builds a .deb or an .rpm at the path `out`. */
export async function packWithNfpm(
  target: SystemTarget,
  {
    files,
    requirements,
    out,
  }: { readonly files: readonly PackageFile[]; readonly requirements: ElfRequirements; readonly out: string },
): Promise<void> {
  const { nfpm } = await ensurePackers();
  const folder = mkdtempSync(path.join(os.tmpdir(), "logagent-nfpm-"));
  try {
    writeFiles(files, path.join(folder, "root"));
    const scripts = maintainerScripts(target.name, target.format);
    for (const [hook, text] of scripts) writeFileSync(path.join(folder, hook), text);
    writeFileSync(
      path.join(folder, "nfpm.yaml"),
      JSON.stringify(configOf(target, files, requirements, [...scripts.keys()])),
    );
    await runWithProgress(
      fileNameOf(target),
      nfpm,
      ["package", "--packager", target.format, "--target", out],
      {
        cwd: folder,
        env: { TZ: "UTC", SOURCE_DATE_EPOCH: String(target.timeSeconds) },
      },
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** https://nfpm.goreleaser.com/docs/configuration/ */
function configOf(
  target: SystemTarget,
  files: readonly PackageFile[],
  requirements: ElfRequirements,
  hooks: readonly string[],
) {
  const { name, format, arch, version, timeSeconds, isFast } = target;
  const { summary, description } = PROGRAMS[name];
  const mtime = new Date(timeSeconds * 1000).toISOString();
  const compression = COMPRESSION[isFast ? "fast" : "strong"][format];
  const scripts = (isWanted: (hook: string) => boolean) =>
    Object.fromEntries(hooks.filter(isWanted).map((hook) => [hook, hook]));
  return {
    name,
    version,
    release: "1",
    arch: arch === "x64" ? "amd64" : arch,
    mtime,
    section: "admin",
    priority: "optional",
    maintainer: MAINTAINER,
    license: "Apache-2.0",
    description: (format === "deb" ? [summary, ...description] : description).join("\n"),
    depends:
      format === "deb" ? debDepends(requirements) : [...rpmRequires(requirements), "/usr/sbin/useradd"],
    disable_globbing: true,
    contents: files.map((file) => ({
      dst: file.path,
      ...(file.content !== undefined && { src: path.join("root", file.path) }),
      type: typeOf(file, format),
      file_info: { mode: file.mode, owner: file.owner ?? "root", group: file.group ?? "root", mtime },
    })),
    scripts: scripts((hook) => hook !== "posttrans"),
    ...(format === "deb"
      ? { deb: { compression, predepends: ["passwd"] } }
      : {
          rpm: {
            compression,
            summary,
            group: "System/Daemons",
            buildhost: "localhost",
            scripts: scripts((hook) => hook === "posttrans"),
          },
        }),
  };
}

function typeOf({ content, kind }: PackageFile, format: "deb" | "rpm"): string {
  if (content === undefined) return "dir";
  if (kind === "config") return "config|noreplace";
  // nfpm would omit files of these types from a .deb.
  return format === "rpm" && kind !== undefined ? kind : "";
}
