import { readFileSync } from "node:fs";

/** Shared library → the symbol versions that our binaries require from it. */
export type ElfRequirements = ReadonlyMap<string, ReadonlySet<string>>;

const SECTION_OF_VERSION_NEEDS = 0x6ffffffe;
/** The first GCC release whose libstdc++ has each symbol version (libstdc++ manual, "ABI Policy and Guidelines"). */
const GCC_OF_GLIBCXX: Readonly<Record<string, string>> = {
  "3.4.21": "5.2",
  "3.4.22": "6",
  "3.4.29": "11",
  "3.4.30": "12",
};
/** Node needs CXXABI_1.3.11, which came with this release. */
const GCC_MIN = "7";

/** Reads them from the binaries, so that the declared dependencies follow upgrades of Node and the addons. */
export function elfRequirements(files: readonly string[]): ElfRequirements {
  const requirements = new Map<string, Set<string>>();
  for (const file of files)
    for (const [library, version] of versionNeeds(readFileSync(file)))
      requirements.set(library, (requirements.get(library) ?? new Set()).add(version));
  return requirements;
}

export function debDepends(requirements: ElfRequirements): string[] {
  const glibcxx = newest(requirements, "GLIBCXX");
  const gcc = GCC_OF_GLIBCXX[glibcxx];
  if (gcc === undefined)
    throw new Error(
      `Cannot determine which libstdc++6 provides GLIBCXX_${glibcxx}: add it to elf-requirements.ts`,
    );
  return [
    `libc6 (>= ${newest(requirements, "GLIBC")})`,
    `libstdc++6 (>= ${[gcc, GCC_MIN].sort(byVersion).at(-1)})`,
    "libgcc-s1 | libgcc1",
    ...(requirements.has("libatomic.so.1") ? ["libatomic1"] : []),
  ];
}

/** In rpmbuild's format, which does not depend on a distribution's package names. */
export function rpmRequires(requirements: ElfRequirements): string[] {
  return Array.from(requirements)
    .flatMap(([library, versions]) => Array.from(versions, (version) => `${library}(${version})(64bit)`))
    .sort();
}

/** The newest required version in a symbol family, such as "2.28" for GLIBC. */
function newest(requirements: ElfRequirements, family: "GLIBC" | "GLIBCXX"): string {
  const versions = Array.from(requirements.values(), (set) => [...set]).flat();
  const numbers = versions
    .filter((name) => name.startsWith(`${family}_`))
    .map((name) => name.slice(family.length + 1));
  return numbers.sort(byVersion).at(-1) ?? "0";
}

const byVersion = new Intl.Collator("en", { numeric: true }).compare;

/** Parses .gnu.version_r of a 64-bit little-endian ELF file. See elf(5), and "Symbol Versioning" in the LSB. */
function* versionNeeds(elf: Buffer): Generator<[library: string, version: string]> {
  const header = (index: number) => Number(elf.readBigUInt64LE(0x28)) + index * elf.readUInt16LE(0x3a);
  const start = (section: number) => Number(elf.readBigUInt64LE(section + 0x18));
  for (let index = 0; index < elf.readUInt16LE(0x3c); index++) {
    const section = header(index);
    if (elf.readUInt32LE(section + 4) !== SECTION_OF_VERSION_NEEDS) continue;
    const strings = start(header(elf.readUInt32LE(section + 0x28)));
    const text = (at: number) => {
      const first = strings + elf.readUInt32LE(at);
      return elf.toString("latin1", first, elf.indexOf(0, first));
    };
    for (const library of chain(elf, start(section)))
      for (const version of chain(elf, library + elf.readUInt32LE(library + 8)))
        yield [text(library + 4), text(version + 8)];
  }
}

/** Elf64_Verneed and Elf64_Vernaux both end with the offset to the next entry, which is 0 in the last. */
function* chain(elf: Buffer, first: number): Generator<number> {
  for (let at = first, step = 1; step !== 0; at += step) {
    yield at;
    step = elf.readUInt32LE(at + 12);
  }
}
