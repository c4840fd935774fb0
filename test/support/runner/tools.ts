import { spawnSync } from "node:child_process";
import { existsSync, symlinkSync } from "node:fs";
import path from "node:path";
import process from "node:process";
import { onPath } from "../../../scripts/build/dependency-cache.js";
import { temporaryFolder } from "../process.ts";
import { RELEASED } from "../release.ts";

interface Requirement {
  readonly isPresent: () => boolean;
  readonly fix: string;
}

const succeeds = (command: string, ...args: string[]): boolean =>
  spawnSync(command, args, { cwd: import.meta.dirname, stdio: "ignore" }).status === 0;

const program = (name: string, packages: string): Requirement => ({
  isPresent: () => onPath(name) || existsSync(`/usr/sbin/${name}`),
  fix: `sudo apt-get install ${packages}`,
});

const TOOLS = {
  git: program("git", "git"),
  java: program("java", "openjdk-17-jdk-headless"),
  mvn: program("mvn", "maven"),
  python3: program("python3", "python3 python3-pip"),
  cc: program("cc", "gcc libc6-dev"),
  openssl: program("openssl", "openssl"),
  ip: program("ip", "iproute2"),
  script: program("script", "bsdutils"),
  setfacl: program("setfacl", "acl"),
  cargo: { isPresent: () => onPath("cargo"), fix: "rustup default stable (https://rustup.rs)" },
  go: {
    isPresent: () => onPath("go"),
    fix: "sudo apt-get install -t bookworm-backports golang-go (1.24 or newer)",
  },
  "apt-get": { isPresent: () => onPath("apt-get"), fix: "use Debian 12, or the container in .devcontainer/" },
  namespaces: {
    isPresent: () => succeeds("unshare", "--map-root-user", "--mount", "--net", "true"),
    fix: "sudo apt-get install util-linux uidmap; sudo sysctl kernel.unprivileged_userns_clone=1",
  },
  root: { isPresent: () => process.getuid?.() === 0, fix: 'run it again with sudo env PATH="$PATH"' },
  "git history": {
    isPresent: () => succeeds("git", "cat-file", "-e", RELEASED),
    fix: "git fetch --unshallow",
  },
} satisfies Record<string, Requirement>;

export type Tool = keyof typeof TOOLS;

/** One line for each tool that is missing, with the command that installs it. */
export function missingTools(tools: readonly Tool[]): string[] {
  return tools.filter((tool) => !TOOLS[tool].isPresent()).map((tool) => `${tool}: ${TOOLS[tool].fix}`);
}

/** Commands that even a minimal Linux has. */
const BASE_COMMANDS =
  "sh bash cat cp dirname env grep gzip head kill ls mkfifo mv readlink rm sed sleep tar true wc".split(" ");

/**
 * The environment of the suites that need only npm. It hides other programs and the download cache, so a test that
 * needs more fails on every machine, and not only on a newcomer's.
 */
export function minimalEnvironment(): Record<string, string> {
  const folder = temporaryFolder("path");
  const searchPath = (process.env.PATH ?? "").split(path.delimiter);
  for (const name of BASE_COMMANDS) {
    const file = searchPath.map((parent) => path.join(parent, name)).find((one) => existsSync(one));
    if (file !== undefined) symlinkSync(file, path.join(folder, name));
  }
  symlinkSync(process.execPath, path.join(folder, "node"));
  return { PATH: folder, TEST_DOWNLOADS: path.join(folder, "downloads") };
}
