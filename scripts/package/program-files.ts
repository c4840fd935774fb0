import path from "node:path";
import type { Bundle } from "./bundle.ts";
import { NATIVES } from "./natives.ts";
import type { PackageFile } from "./package-file.ts";
import type { Arch, CommandName, ProgramName } from "./programs.ts";

/** The binaries of a package, as paths on the build machine. */
export interface Binaries {
  readonly node: string;
  /** By installed file name. */
  readonly natives: ReadonlyMap<string, string>;
}

/**
 * Variables that would change what the bundled Node loads, trusts or writes. They are meant for the system's Node.
 * NODE_EXTRA_CA_CERTS and NODE_DISABLE_COMPILE_CACHE still apply, as documented.
 */
const FOREIGN_VARIABLES = [
  "NODE_OPTIONS",
  "NODE_CHANNEL_FD",
  "NODE_COMPILE_CACHE",
  "NODE_ICU_DATA",
  "NODE_TLS_REJECT_UNAUTHORIZED",
  "NODE_V8_COVERAGE",
];

/** What a program needs to run: its commands in /usr/bin, and its folder in /usr/lib. */
export function programFiles(
  name: ProgramName,
  bundles: readonly Bundle[],
  { node, natives, isRelocatable }: Binaries & { readonly isRelocatable: boolean },
): PackageFile[] {
  const lib = `/usr/lib/${name}`;
  return [
    { path: lib, mode: 0o755 },
    { path: `${lib}/node`, content: { file: node }, mode: 0o755 },
    {
      path: `${lib}/launch.cjs`,
      content: { file: path.join(import.meta.dirname, "launch.cjs") },
      mode: 0o644,
    },
    ...Array.from(natives, ([native, file]) => ({
      path: `${lib}/${native}`,
      content: { file },
      mode: 0o644,
    })),
    ...bundles.flatMap(({ command, bytes }) => [
      { path: `${lib}/${command}.bundle`, content: bytes, mode: 0o644 },
      { path: `/usr/bin/${command}`, content: commandScript(name, command, isRelocatable), mode: 0o755 },
    ]),
  ];
}

/** The native addons that the bundles load. `folderOf` returns the folder of an npm package. */
export async function nativesOf(
  bundles: readonly Bundle[],
  arch: Arch,
  folderOf: (name: string) => Promise<string> | string,
): Promise<Binaries["natives"]> {
  const natives = new Map<string, string>();
  for (const [native, { origin }] of Object.entries(NATIVES)) {
    if (!bundles.some((bundle) => bundle.natives.includes(native))) continue;
    const { name, file } = origin(arch);
    natives.set(native, path.join(await folderOf(name), file));
  }
  return natives;
}

function commandScript(name: ProgramName, command: CommandName, isRelocatable: boolean): string {
  const lib = isRelocatable
    ? `self=$(command -p readlink -f -- "$0") || exit\nlib=\${self%/*/*}/lib/${name}`
    : `lib=/usr/lib/${name}`;
  return `#!/bin/sh
# Runs ${command} on its packaged Node.js, ignoring environment variables that are meant for another one.
${lib}
export HIDDEN_NODE_OPTIONS="\${NODE_OPTIONS-}"
unset ${FOREIGN_VARIABLES.join(" ")}
# SIGUSR1 would open Node's debugger to every user of the host.
exec "$lib/node" --disable-sigusr1 "$lib/launch.cjs" ${command} "$@"
`;
}
