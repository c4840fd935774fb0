import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync, symlinkSync } from "node:fs";
import path from "node:path";
import { errorCode } from "../../../base/errors.ts";
import { ensureDependency, root } from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { type HarnessStore, startLogstore } from "../../support/harness.ts";
import {
  binOf,
  eventually,
  type RunningProcess,
  startProcess,
  temporaryFolder,
} from "../../support/process.ts";

const PATIENCE = { timeoutMs: 60_000, intervalMs: 500 };
let modules: Promise<string> | undefined;

/** A running example, including its child processes. */
export interface Example extends Pick<RunningProcess, "exited" | "output"> {
  /** Signals the whole process group. */
  signal(name: NodeJS.Signals): void;
}

/** A store, and a copy of examples/ with `logctl` on the PATH. Tests inspect the store with the real etcdctl. */
export class ExampleFixture implements AsyncDisposable {
  readonly store: HarnessStore;
  readonly folder: string;
  readonly #examples: Example[] = [];

  private constructor(store: HarnessStore, folder: string) {
    this.store = store;
    this.folder = folder;
  }

  static async open(): Promise<ExampleFixture> {
    const folder = temporaryFolder("examples");
    copyExamples(folder);
    modules ??= ensureModules();
    symlinkSync(await modules, path.join(folder, "node_modules"));
    symlinkSync(binOf("logctl"), path.join(folder, "logctl"));
    return new ExampleFixture(await startLogstore(), folder);
  }

  async start(
    words: readonly string[],
    options: { readonly ttlSeconds: number; readonly env?: Readonly<Record<string, string>> },
  ): Promise<Example> {
    const env = {
      PATH: [this.folder, path.dirname(process.execPath), process.env.PATH].join(path.delimiter),
      ETCDCTL_ENDPOINTS: this.store.endpoint,
      TTL: String(options.ttlSeconds),
      ...options.env,
    };
    const running = await startProcess("setsid", words, { cwd: this.folder, env });
    const example: Example = {
      exited: running.exited,
      output: () => running.output(),
      signal: (name) => signalGroup(running.pid, name),
    };
    this.#examples.push(example);
    return example;
  }

  async ctl(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await etcdctl(args, { endpoint: this.store.endpoint });
    assert.equal(code, 0, stderr);
    return stdout;
  }

  /** The keys under a prefix, oldest first. Lease IDs are hexadecimal. */
  async keys(prefix: string): Promise<{ key: string; value: string; lease: string }[]> {
    const text = await this.ctl("get", "--prefix", prefix, "--sort-by=CREATE", "-w", "fields");
    const found = text.matchAll(/^"Key" : (.*)\n(?:.*\n){3}"Value" : (.*)\n"Lease" : (\d+)$/gm);
    return [...found].map(([, key = "", value = "", lease = ""]) => ({
      key: JSON.parse(key),
      value: JSON.parse(value),
      lease: BigInt(lease).toString(16),
    }));
  }

  /** Compacts all history, including the revision that a watcher would resume from. */
  async compact(): Promise<void> {
    await this.ctl("put", "/other", "");
    const { header } = JSON.parse(await this.ctl("put", "/other", "", "-w", "json"));
    await this.ctl("compact", String(header.revision));
  }

  /** The lines of a file that the examples' commands append to. */
  lines(name: string): string[] {
    const file = path.join(this.folder, name);
    return existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  }

  /** Like `eventually`, but a failure includes the examples' output. */
  async until<T>(assertion: () => T | Promise<T>): Promise<T> {
    return eventually(assertion, PATIENCE).catch((cause) => {
      throw new Error(this.#examples.map((example) => example.output()).join("\n---\n"), { cause });
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const example of this.#examples) example.signal("SIGKILL");
    await this.store[Symbol.asyncDispose]();
  }
}

/** Skips node_modules, which a user's `npm ci` may have left in examples/. */
function copyExamples(target: string): void {
  const filter = (file: string) => path.basename(file) !== "node_modules";
  cpSync(path.join(root, "examples"), target, { recursive: true, filter });
}

/** Installs the packages from the examples' lock file, once. */
async function ensureModules(): Promise<string> {
  const recipe = temporaryFolder("examples-recipe");
  for (const file of ["package.json", "package-lock.json"])
    cpSync(path.join(root, "examples", file), path.join(recipe, file));
  const part = await ensureDependency("examples", recipe, (target) => {
    cpSync(recipe, target, { recursive: true });
    const args = ["ci", "--ignore-scripts", "--no-audit", "--no-fund"];
    return runWithProgress("examples: fetching etcd3 with npm", "npm", args, { cwd: target });
  });
  return path.join(part, "node_modules");
}

function signalGroup(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(-pid, name);
  } catch (error) {
    if (errorCode(error) !== "ESRCH") throw error;
  }
}
