import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../scripts/build/dependency-cache.js";
import { etcdctl } from "./etcd/etcd.ts";
import { freePort, type RunningProcess, type RunResult, run, spawnBin, temporaryFolder } from "./process.ts";

/** A CA from `deploy/certificates`, with certificates for the members m1 to m3 and the agent `web1`. */
export class TestCa {
  readonly folder = temporaryFolder("certificates");

  static async make(): Promise<TestCa> {
    const ca = new TestCa();
    await ca.issue(
      ["m1", "m2", "m3"].flatMap((name) => ["--member", `${name}=127.0.0.1`]).concat("--agent", "web1"),
    );
    return ca;
  }

  get ca(): string {
    return join(this.folder, "ca.pem");
  }

  /** `holder` is "root", "members/m1" or "agents/web1". */
  pair(holder: string): { readonly cert: string; readonly key: string } {
    return { cert: join(this.folder, `${holder}.pem`), key: join(this.folder, `${holder}.key`) };
  }

  /** TLS options for a Node client. */
  contents(holder: string): { readonly ca: Buffer; readonly cert: Buffer; readonly key: Buffer } {
    const { cert, key } = this.pair(holder);
    return { ca: readFileSync(this.ca), cert: readFileSync(cert), key: readFileSync(key) };
  }

  clientFlags(holder: string): readonly string[] {
    const { cert, key } = this.pair(holder);
    return [`--cacert=${this.ca}`, `--cert=${cert}`, `--key=${key}`];
  }

  memberFlags(name: string, prefix: "" | "peer-"): readonly string[] {
    const { cert, key } = this.pair(`members/${name}`);
    return [`cert-file=${cert}`, `key-file=${key}`, `trusted-ca-file=${this.ca}`, "client-cert-auth"].map(
      (flag) => `--${prefix}${flag}`,
    );
  }

  async issue(args: readonly string[]): Promise<void> {
    const made = await run(join(root, "deploy/certificates"), ["--out", this.folder, ...args]);
    assert.equal(made.code, 0, made.stderr);
  }

  /** Runs `openssl ca`, which can revoke certificates and set their validity dates. */
  async opensslCa(args: readonly string[]): Promise<void> {
    const sections =
      "[ca]\ndefault_ca=c\n[c]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\npolicy=p\ndefault_md=sha256\ndefault_crl_days=1\n[p]\ncommonName=supplied\n";
    writeFileSync(join(this.folder, "ca.cnf"), sections);
    writeFileSync(join(this.folder, "index"), "", { flag: "a" });
    await this.openssl([
      "ca",
      "-batch",
      "-config",
      "ca.cnf",
      "-cert",
      "ca.pem",
      "-keyfile",
      "ca.key",
      ...args,
    ]);
  }

  async openssl(args: readonly string[]): Promise<void> {
    const { code, stderr } = await run("openssl", args, { cwd: this.folder });
    assert.equal(code, 0, stderr);
  }
}

export interface MemberSpec {
  readonly name: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly folder: string;
}

export async function memberSpec(name: string, peerScheme = "https"): Promise<MemberSpec> {
  return {
    name,
    clientUrl: `https://127.0.0.1:${await freePort()}`,
    peerUrl: `${peerScheme}://127.0.0.1:${await freePort()}`,
    folder: temporaryFolder(name),
  };
}

/** Spawns a member without waiting until it is ready. */
export function startMember(
  { name, clientUrl, peerUrl, folder }: MemberSpec,
  flags: readonly string[],
): Promise<RunningProcess> {
  return spawnBin("logstore", [
    `--name=${name}`,
    `--data-dir=${folder}`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    ...flags,
  ]);
}

export const READY = "ready to serve client requests";

export function initialCluster(members: readonly MemberSpec[]): string {
  return `--initial-cluster=${members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",")}`;
}

export function ctlAt(
  { clientUrl }: MemberSpec,
  flags: readonly string[],
): (...args: string[]) => Promise<RunResult> {
  return (...args) => etcdctl([...flags, ...args], { endpoint: clientUrl });
}
