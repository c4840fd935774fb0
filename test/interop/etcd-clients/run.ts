// Runs typical workloads of public etcd clients, with TLS and authentication, against real etcd and logstore. Each must
// print the same on both. They download too much for `npm test`.
import assert from "node:assert/strict";
import { cpSync, readFileSync, symlinkSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import {
  ensureGoProgram,
  ensureJavaProgram,
  ensureNodePackages,
  ensurePythonPackages,
} from "../../support/deps/language-packages.js";
import { run, temporaryFolder } from "../../support/process.ts";
import { type Login, type StoreName, startSecuredStore } from "./secured-store.ts";

const RUN_MS = 120_000;

interface Client {
  /** The folder with the program and its pinned libraries. The expected output is in printed/. */
  readonly name: string;
  readonly logins: readonly Login[];
  /** Fetches and builds the client, and returns its command. */
  readonly command: (recipe: string) => Promise<readonly string[]>;
}

const BOTH = ["password", "certificate"] as const;
const CLIENTS: readonly Client[] = [
  { name: "clientv3", logins: BOTH, command: async (recipe) => [await ensureGoProgram(recipe)] },
  { name: "pyetcd", logins: BOTH, command: python },
  // etcd's gateway does not support certificate authentication.
  { name: "etcd3gw", logins: ["password"], command: python },
  { name: "jetcd", logins: BOTH, command: java },
  { name: "etcd3", logins: BOTH, command: node },
];

for (const client of CLIENTS) {
  suite(client.name, () => {
    for (const login of client.logins) {
      test(`${client.name} prints the same on etcd and on logstore, with ${login} authentication`, async () => {
        const command = await client.command(path.join(import.meta.dirname, client.name));
        const expected = readFileSync(
          path.join(import.meta.dirname, "printed", `${client.name}.txt`),
          "utf8",
        );
        assert.equal(await printedOn("etcd", { command, login }), expected, "on etcd");
        assert.equal(await printedOn("logstore", { command, login }), expected);
      });
    }
  });
}

async function printedOn(
  name: StoreName,
  { command: [program = "", ...args], login }: { readonly command: readonly string[]; readonly login: Login },
): Promise<string> {
  await using store = await startSecuredStore(name, login);
  const { code, stdout, stderr } = await run(program, args, { env: store.variables, timeoutMs: RUN_MS });
  assert.equal(code, 0, `On ${name} it printed:\n${stdout}${stderr.slice(-4_000)}`);
  return stdout;
}

async function python(recipe: string): Promise<string[]> {
  const packages = await ensurePythonPackages(recipe);
  // -S hides the system's site packages.
  return ["env", `PYTHONPATH=${packages}`, "python3", "-S", "-u", path.join(recipe, "work.py")];
}

async function java(recipe: string): Promise<string[]> {
  return [
    "java",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-cp",
    await ensureJavaProgram(recipe),
    "Work",
  ];
}

async function node(recipe: string): Promise<string[]> {
  const folder = temporaryFolder("client");
  symlinkSync(path.join(await ensureNodePackages(recipe), "node_modules"), path.join(folder, "node_modules"));
  cpSync(path.join(recipe, "work.mjs"), path.join(folder, "work.mjs"));
  return [process.execPath, path.join(folder, "work.mjs")];
}
