import assert from "node:assert/strict";
import { copyFileSync, globSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../support/process.ts";
import { INSTALL, namedBlocks } from "../packages/doc-blocks.ts";
import { newKey, sh } from "./shell.ts";

const { verify } = namedBlocks(INSTALL, "Verify a download", ["verify"]);
const SIGNATURE_FILES = ["SHA256SUMS", "SHA256SUMS.asc", "logagent-key.asc"];
/** 12 packages, 2 images, the chart, the npm package and 7 SBOMs. */
const ARTIFACT_COUNT = 23;

export function testSignatures(release: string): void {
  /** Copies the matching files and the signature files into a new folder. */
  const download = (pattern: string): string => {
    const folder = temporaryFolder("download");
    for (const name of globSync([pattern, ...SIGNATURE_FILES], { cwd: release }))
      copyFileSync(path.join(release, name), path.join(folder, name));
    return folder;
  };

  test("the documented commands verify every file", async () => {
    const artifacts = readdirSync(release).filter((name) => !SIGNATURE_FILES.includes(name));
    assert.equal(artifacts.length, ARTIFACT_COUNT);
    const output = await asNewUser(verify, download("*"));
    assert.deepEqual(
      output.match(/^.*: OK$/gm),
      artifacts.sort().map((name) => `${name}: OK`),
    );
  });

  test("a changed package fails, also with new checksums and with another key's signature", async () => {
    const cwd = download("logagent_*_amd64.deb");
    await asNewUser(verify, cwd);
    flipBit(cwd, "*.deb");
    await assert.rejects(asNewUser(verify, cwd), /\.deb: FAILED/);
    await sh("sha256sum *.deb >SHA256SUMS", { cwd });
    await assert.rejects(asNewUser(verify, cwd), /BAD signature/);
    await sh(`${newKey()}\ngpg --batch --yes --armor --detach-sign SHA256SUMS`, { cwd });
    await assert.rejects(asNewUser(verify, cwd), /No public key/);
  });

  test("rpm accepts each package only with the key, and only unchanged", async () => {
    const cwd = download("*.rpm");
    const rpmkeys = `rpmkeys --dbpath ${temporaryFolder("rpm")}`;
    const check = () => asNewUser(`${rpmkeys} --checksig *.rpm`, cwd);
    await assert.rejects(check(), /digests SIGNATURES NOT OK/);
    await sh(`${rpmkeys} --import logagent-key.asc`, { cwd });
    assert.equal((await check()).match(/: digests signatures OK$/gm)?.length, 4);
    flipBit(cwd, "*.rpm");
    await assert.rejects(check(), /DIGESTS .*NOT OK/);
  });
}

function asNewUser(script: string, cwd: string): Promise<string> {
  return sh(script, { cwd, env: { GNUPGHOME: temporaryFolder("gpg"), LC_ALL: "C" } });
}

function flipBit(folder: string, pattern: string): void {
  const [file = ""] = globSync(path.join(folder, pattern));
  const bytes = readFileSync(file);
  const middle = bytes.length >> 1;
  bytes.writeUInt8(bytes.readUInt8(middle) ^ 1, middle);
  writeFileSync(file, bytes);
}
