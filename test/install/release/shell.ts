import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { type RunOptions, run, temporaryFolder } from "../../support/process.ts";
import { ensureTools, WITH_ARM64 } from "./base-root.ts";

const TIMEOUT_MS = 600_000;
const BASH = ["--norc", "-euo", "pipefail", "-c"];

/** Runs a bash script, and returns its stdout. Rejects with all output at the first command that fails. */
export function sh(script: string, options: RunOptions = {}): Promise<string> {
  return succeed("bash", [...BASH, script], options);
}

/** Like sh(), but arm64 programs work. The script's mounts and background processes end with it. */
export async function shWithArm64(script: string, options: RunOptions = {}): Promise<string> {
  return succeed(WITH_ARM64, [await ensureTools(), "bash", ...BASH, script], options);
}

/** The start of a script for shWithArm64(). It gives podman empty storage, and hides the host's state from it. */
export function privatePodman(): string {
  const folder = temporaryFolder("podman");
  const storage = `[storage]\ndriver = "overlay"\ngraphroot = "${folder}/root"\nrunroot = "${folder}/run"\n`;
  writeFileSync(path.join(folder, "storage.conf"), storage);
  const engine = `[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\ntmp_dir = "${folder}/tmp"\n`;
  writeFileSync(path.join(folder, "containers.conf"), engine);
  return `export CONTAINERS_STORAGE_CONF=${folder}/storage.conf CONTAINERS_CONF=${folder}/containers.conf
    for folder in /var/lib/containers /dev/shm; do mkdir -p $folder; mount -t tmpfs none $folder; done`;
}

/** The start of a script. It creates the key `test@example.com` in a new keyring. */
export function newKey(): string {
  return `export GNUPGHOME=${temporaryFolder("gpg")}
    trap 'gpgconf --kill gpg-agent' EXIT
    gpg --quiet --batch --passphrase '' --quick-generate-key test@example.com rsa3072 sign`;
}

async function succeed(command: string, args: readonly string[], options: RunOptions): Promise<string> {
  const { code, stdout, stderr } = await run(command, args, { timeoutMs: TIMEOUT_MS, ...options });
  assert.equal(code, 0, `${args.at(-1)}\nexited with ${code}:\n${stdout}${stderr}`);
  return stdout.trim();
}
