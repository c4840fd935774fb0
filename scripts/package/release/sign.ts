import { globSync } from "node:fs";
import { runWithProgress } from "../../build/progress.js";

/** Fails if the key is missing, expired or locked. gpg-agent asks for a passphrase now, before the long steps. */
export function checkKey(key: string): Promise<void> {
  return runWithProgress("The signing key: checking it", "gpg", [
    ...signArgs(key),
    "--output=-",
    "/dev/null",
  ]);
}

/** dnf and zypper check a signature inside the package. apt has no such check: it verifies only repositories. */
export function signRpms(key: string, folder: string): Promise<void> {
  const args = [
    "--addsign",
    `--define=_gpg_name ${key}`,
    "--define=_gpg_digest_algo sha256",
    // Some distributions' default is /usr/bin/gpg2, which may not exist.
    "--define=__gpg %(command -v gpg)",
    ...globSync("*.rpm", { cwd: folder }),
  ];
  return runWithProgress("Signing the rpm packages", "rpmsign", args, { cwd: folder });
}

/** Writes SHA256SUMS.asc, which covers every file in SHA256SUMS, and the public key. */
export async function signChecksums(key: string, folder: string): Promise<void> {
  await runWithProgress("Signing SHA256SUMS", "gpg", [...signArgs(key), "SHA256SUMS"], { cwd: folder });
  const args = ["--batch", "--armor", "--output=logagent-key.asc", "--export", key];
  await runWithProgress("Exporting the public key", "gpg", args, { cwd: folder });
}

function signArgs(key: string): string[] {
  return ["--batch", "--armor", `--local-user=${key}`, "--detach-sign"];
}
