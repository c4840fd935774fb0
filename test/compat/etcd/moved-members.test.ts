import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import { etcdctl } from "../../support/etcd/etcd.ts";
import {
  eventually,
  freePort,
  PROGRAMS,
  type RunningProcess,
  startProcess,
  temporaryFolder,
} from "../../support/process.ts";
import { checkOutRelease } from "../../support/release.ts";

const LONG_TIMEOUT = { timeoutMs: 60_000, intervalMs: 250 };

async function freeUrl(): Promise<string> {
  return `http://127.0.0.1:${await freePort()}`;
}

/** A `logstore` whose peer URL and version can change between starts. */
class Member implements AsyncDisposable {
  readonly name: string;
  readonly clientUrl: string;
  peerUrl: string;
  readonly #folder = temporaryFolder("moved");
  #process: RunningProcess | undefined;

  constructor(name: string, urls: { readonly clientUrl: string; readonly peerUrl: string }) {
    this.name = name;
    this.clientUrl = urls.clientUrl;
    this.peerUrl = urls.peerUrl;
  }

  static async named(name: string): Promise<Member> {
    return new Member(name, { clientUrl: await freeUrl(), peerUrl: await freeUrl() });
  }

  /** `project` is the folder of the version to run. */
  async start(cluster: string, project = PROGRAMS): Promise<void> {
    this.#process = await startProcess(process.execPath, [
      path.join(project, "store/bin.js"),
      `--name=${this.name}`,
      `--data-dir=${path.join(this.#folder, "data")}`,
      `--listen-client-urls=${this.clientUrl}`,
      `--advertise-client-urls=${this.clientUrl}`,
      `--listen-peer-urls=${this.peerUrl}`,
      `--initial-advertise-peer-urls=${this.peerUrl}`,
      `--initial-cluster=${cluster}`,
    ]);
  }

  /** Runs etcdctl until it succeeds. */
  ctl(...args: string[]): Promise<string> {
    return eventually(async () => {
      const { code, stdout, stderr } = await etcdctl(args, { endpoint: this.clientUrl });
      assert.equal(code, 0, `${this.name}: ${stderr}`);
      return stdout;
    }, LONG_TIMEOUT);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process?.kill();
  }
}

/** Puts a key and renews a lease through each member, and reads each put from the first member. */
async function useAll(members: readonly [Member, ...Member[]], value: string): Promise<void> {
  const lease = (await members[0].ctl("lease", "grant", "600")).split(" ")[1] ?? "";
  for (const member of members) {
    await member.ctl("put", member.name, value);
    assert.equal(await members[0].ctl("get", member.name, "--print-value-only"), `${value}\n`);
    assert.match(await member.ctl("lease", "keep-alive", "--once", lease), /keepalived with TTL\(600\)/);
  }
}

test("a cluster works with a member of the previous release, and after two of three members change address", async () => {
  await using one = await Member.named("m1");
  await using two = await Member.named("m2");
  await using three = await Member.named("m3");
  const members = [one, two, three] as const;
  const cluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  await Promise.all([one.start(cluster), two.start(cluster), three.start(cluster, await checkOutRelease())]);
  await useAll(members, "mixed");

  for (const member of [two, three]) {
    await member[Symbol.asyncDispose]();
    member.peerUrl = await freeUrl();
  }
  const movedAtMs = performance.now();
  await Promise.all([two.start(cluster), three.start(cluster)]);
  await one.ctl("put", "after", "the move");
  for (const member of [two, three]) {
    const listed = (await one.ctl("member", "list"))
      .split("\n")
      .find((line) => line.includes(`, ${member.name}, `));
    await one.ctl("member", "update", listed?.split(",")[0] ?? "", `--peer-urls=${member.peerUrl}`);
  }
  await useAll(members, "moved");

  // A slow machine only delays this, so the lower bound is safe.
  await one.ctl("member", "add", "m4", "--learner", `--peer-urls=${await freeUrl()}`);
  assert.ok(
    performance.now() - movedAtMs >= 5_000,
    "a member is added when the others have been back for 5 s",
  );
});
