import { readFileSync } from "node:fs";

/** The shared libraries that machine code links to, each with the versions of symbols that it asks of it. */
export type Needs = ReadonlyMap<string, ReadonlySet<string>>;

const SECTION_OF_VERSION_NEEDS = 0x6ffffffe;
/** The release of GCC whose libstdc++ first had a version of symbols (its manual, "ABI Policy and Guidelines"). */
const GCC_OF_GLIBCXX: Readonly<Record<string, string>> = {
  "3.4.21": "5.2",
  "3.4.22": "6",
  "3.4.29": "11",
  "3.4.30": "12",
};
/** Node's CXXABI_1.3.11 came with this release. */
const GCC_MIN = "7";

/** Reads them from the files, so that a newer Node or native part cannot need more than the package says. */
export function needsOf(files: readonly string[]): Needs {
  const needs = new Map<string, Set<string>>();
  for (const file of files)
    for (const [library, version] of versionNeeds(readFileSync(file)))
      needs.set(library, (needs.get(library) ?? new Set()).add(version));
  return needs;
}

export function debDepends(needs: Needs): string[] {
  const glibcxx = newest(needs, "GLIBCXX");
  const gcc = GCC_OF_GLIBCXX[glibcxx];
  if (gcc === undefined)
    throw new Error(`Cannot tell which libstdc++6 has GLIBCXX_${glibcxx}: add it to needs.ts`);
  return [
    `libc6 (>= ${newest(needs, "GLIBC")})`,
    `libstdc++6 (>= ${[gcc, GCC_MIN].sort(byVersion).at(-1)})`,
    "libgcc-s1 | libgcc1",
  ];
}

/** As rpmbuild writes them. They hold on each distribution, whatever it calls its packages. */
export function rpmRequires(needs: Needs): string[] {
  return Array.from(needs)
    .flatMap(([library, versions]) => Array.from(versions, (version) => `${library}(${version})(64bit)`))
    .sort();
}

/** The newest version of a family of symbols, such as "2.28" of GLIBC. */
export function newest(needs: Needs, family: "GLIBC" | "GLIBCXX"): string {
  const versions = Array.from(needs.values(), (set) => [...set]).flat();
  const numbers = versions
    .filter((name) => name.startsWith(`${family}_`))
    .map((name) => name.slice(family.length + 1));
  return numbers.sort(byVersion).at(-1) ?? "0";
}

const byVersion = new Intl.Collator("en", { numeric: true }).compare;

/** The section .gnu.version_r of a little-endian ELF file of 64 bits (elf(5), and the LSB's "Symbol Versioning"). */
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

/** Both kinds of entries end with the distance to the next, which is 0 for the last. */
function* chain(elf: Buffer, first: number): Generator<number> {
  for (let at = first, step = 1; step !== 0; at += step) {
    yield at;
    step = elf.readUInt32LE(at + 12);
  }
}
