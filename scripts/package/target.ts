import type { Arch, Format, ProgramName } from "./programs.ts";

/** One package to build. */
export interface Target {
  readonly name: ProgramName;
  readonly arch: Arch;
  readonly format: Format;
  /** As in package.json: 1.2.3, or 1.2.3-rc.1. */
  readonly version: string;
  /** The mtime of every file in it, in seconds since the Unix epoch. */
  readonly timeSeconds: number;
  /** Use fast, weak compression, for tests. */
  readonly isFast: boolean;
}

const ARCH_NAMES = {
  deb: { x64: "amd64", arm64: "arm64" },
  rpm: { x64: "x86_64", arm64: "aarch64" },
} as const;

/** Follows each format's convention. `~` makes dpkg and rpm sort a prerelease before its release. */
export function fileNameOf(target: Target): string {
  const { name, arch, format, isFast } = target;
  const version = target.version.replace("-", "~");
  switch (format) {
    case "deb":
      return `${name}_${version}-1_${ARCH_NAMES.deb[arch]}.deb`;
    case "rpm":
      return `${name}-${version}-1.${ARCH_NAMES.rpm[arch]}.rpm`;
    case "tar":
      return `${folderNameOf(target)}.tar.${isFast ? "gz" : "xz"}`;
    default:
      return format satisfies never;
  }
}

/** The tarball's top-level folder. */
export function folderNameOf({ name, version, arch }: Target): string {
  return `${name}-${version}-linux-${arch}`;
}
