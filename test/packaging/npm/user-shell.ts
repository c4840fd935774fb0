import { cpSync, mkdirSync } from "node:fs";
import path from "node:path";
import { type RunResult, run, temporaryFolder } from "../../support/process.ts";

const root = path.resolve(import.meta.dirname, "../../..");
/** An install downloads tens of megabytes, and the build dependencies are hundreds. */
const INSTALL_TIMEOUT_MS = 1_200_000;
/** For a whole test, allowing for a busy machine. */
export const TEST_TIMEOUT_MS = 1_800_000;

/** A user's shell: an empty folder, the machine's npm with an empty cache, and a supported Node. */
export interface UserShell {
  readonly folder: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Runs a program in the folder. Throws with its output on failure. */
  run(command: string, ...args: readonly string[]): Promise<RunResult>;
}

export function newUserShell(): UserShell {
  const home = temporaryFolder("npm");
  const folder = temporaryFolder("user");
  const env = { ...withoutNpm(), npm_config_cache: path.join(home, "cache"), npm_config_prefix: home };
  const searchPath = (process.env.PATH ?? "").split(path.delimiter);
  const own = searchPath.filter((entry) => !entry.endsWith(path.join("node_modules", ".bin")));
  const PATH = [path.join(home, "bin"), path.dirname(process.execPath), ...own].join(path.delimiter);
  return {
    folder,
    env: { ...env, PATH },
    run: (command, ...args) => runThere(command, args, { cwd: folder, env: { ...env, PATH } }),
  };
}

/** Creates a git repository from this working tree, including uncommitted changes. */
export async function repositoryOfThisTree(shell: UserShell): Promise<string> {
  const folder = temporaryFolder("repository");
  const listed = await run("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], {
    cwd: root,
  });
  for (const file of new Set(listed.stdout.split("\0").filter(Boolean))) {
    mkdirSync(path.dirname(path.join(folder, file)), { recursive: true });
    cpSync(path.join(root, file), path.join(folder, file));
  }
  const git = (...args: string[]) =>
    shell.run("git", "-C", folder, "-c", "user.name=test", "-c", "user.email=test@localhost", ...args);
  await git("init", "--quiet");
  await git("add", "--all");
  await git("commit", "--quiet", "--message", "as it is");
  return folder;
}

async function runThere(
  command: string,
  args: readonly string[],
  options: { readonly cwd: string; readonly env: Readonly<Record<string, string | undefined>> },
): Promise<RunResult> {
  const result = await run(command, args, { ...options, timeoutMs: INSTALL_TIMEOUT_MS });
  if (result.code === 0) return result;
  throw new Error(`${command} ${args.join(" ")}: exit code ${result.code}\n${result.stdout}${result.stderr}`);
}

/** Unsets the variables through which `npm test` passes its settings. A user's shell would not have them. */
function withoutNpm(): Record<string, undefined> {
  const names = Object.keys(process.env).filter((name) => /^npm_|^INIT_CWD$/.test(name));
  return Object.fromEntries(names.map((name) => [name, undefined]));
}
