import assert from "node:assert/strict";
import { test } from "node:test";
import { idText } from "../../../../../store/raft/id-text.ts";
import { eventually } from "../../../../support/process.ts";
import { logctl } from "../../../ctl/run-logctl.ts";
import { type FixtureMember, MembersFixture } from "../members-fixture.ts";
import { damage } from "./damage.ts";

/** Runs logctl against these members, as docs/reference/store-recovery.md describes. */
async function ctl(members: readonly FixtureMember[], ...args: string[]): Promise<string> {
  const endpoint = members.map((member) => member.endpoint).join(",");
  const { code, stdout, stderr } = await logctl(args, { endpoint });
  assert.equal(code, 0, `logctl ${args.join(" ")}: ${stderr}`);
  return stdout.toString();
}

function printedVariables(output: string): Record<string, string> {
  return Object.fromEntries(
    [...output.matchAll(/^(ETCD_\w+)="(.*)"$/gm)].map(([, name, value]) => [name, value]),
  );
}

/** Follows the procedure "A member has lost its disk" in docs/reference/store-recovery.md. */
async function replace(fixture: MembersFixture, member: FixtureMember): Promise<void> {
  const id = idText(member.id);
  await member.stop();
  const rest = fixture.members.filter((one) => one !== member);
  await fixture.leader();
  // A restarted member counts as healthy only after five seconds.
  const change = (...args: string[]) =>
    eventually(() => ctl(rest, "member", ...args), { timeoutMs: 30_000, intervalMs: 500 });
  await change("remove", id);
  const added = await change("add", member.name, "--peer-urls", member.peerProxy.url);
  const replacement = await fixture.replace(member, printedVariables(added));
  await fixture.leader();
  await eventually(async () => assert.ok((await replacement.status()).leader !== 0n));
}

/** Stops each member, corrupts its value of a key, and restarts it. */
async function damageWhileStopped(members: readonly FixtureMember[], key: string): Promise<void> {
  for (const member of members) {
    await member.stop();
    await damage(member, key, `damaged at ${member.name}`);
    await member.start();
  }
}

async function assertCorrupt(fixture: MembersFixture): Promise<void> {
  const corrupt = { code: 15, details: "etcdserver: corrupt cluster" };
  for (const member of fixture.members) {
    await eventually(() => assert.rejects(member.get("sound"), corrupt));
    await assert.rejects(member.put("k"), corrupt);
  }
}

/** Waits for a check that started after the last replacement. An earlier one could raise the alarm again. */
async function waitForCheck(fixture: MembersFixture): Promise<void> {
  const leader = await fixture.leader();
  const before = leader.logged.length;
  const checks = () => leader.logged.slice(before).filter((line) => line === "members hold the same data");
  await eventually(() => assert.ok(checks().length >= 2));
}

/** Asserts that every member serves requests and has the same data. */
async function assertHealthy(fixture: MembersFixture): Promise<void> {
  const leader = await fixture.leader();
  const before = leader.logged.length;
  assert.equal(await ctl(fixture.members, "alarm", "list"), "");
  for (const member of fixture.members) {
    assert.equal(await member.get("k"), "v", member.name);
    await member.put(`after-${member.name}`);
  }
  const members = JSON.parse(await ctl(fixture.members, "endpoint", "hashkv", "--rev=3", "-w", "json"));
  assert.equal(new Set(members.map(({ HashKV }: { HashKV: { hash: number } }) => HashKV.hash)).size, 1);
  await eventually(() => assert.ok(leader.logged.slice(before).includes("members hold the same data")));
}

async function corruptFixture(): Promise<MembersFixture> {
  const fixture = await MembersFixture.open({ flags: ["--corrupt-check-time=300ms"] });
  const leader = await fixture.leader();
  for (const key of ["sound", "k"]) await leader.put(key, "v");
  for (const member of fixture.members) await member.get("k");
  return fixture;
}

test("the documented recovery clears a CORRUPT alarm for one member: replace it, then disarm [slow]", async () => {
  await using fixture = await corruptFixture();
  const [victim] = (await fixture.followers()) as [FixtureMember];
  const id = victim.id;
  await damageWhileStopped([victim], "k");
  await assertCorrupt(fixture);
  assert.equal(await ctl(fixture.members, "alarm", "list"), `memberID:${id} alarm:CORRUPT\n`);
  await replace(fixture, victim);
  await waitForCheck(fixture);
  assert.equal(await ctl(fixture.members, "alarm", "disarm"), `memberID:${id} alarm:CORRUPT\n`);
  await assertHealthy(fixture);
});

test("the documented recovery clears a cluster-wide CORRUPT alarm: replace all but the healthy member [slow]", async () => {
  await using fixture = await corruptFixture();
  const right = await fixture.leader();
  const others = await fixture.followers();
  await damageWhileStopped(others, "k");
  await assertCorrupt(fixture);
  assert.equal(await ctl(fixture.members, "alarm", "list"), "memberID:0 alarm:CORRUPT\n");
  const hashes = await ctl(fixture.members, "endpoint", "hashkv", "--rev=3");
  assert.equal(
    new Set(
      hashes
        .trim()
        .split("\n")
        .map((line) => line.split(", ")[1]),
    ).size,
    3,
    hashes,
  );
  const leader = await fixture.leader();
  if (leader !== right) await ctl([leader], "move-leader", idText(right.id));
  for (const other of others) {
    await replace(fixture, other);
    assert.equal(await fixture.leader(), right, "the snapshot was of the one that is right");
  }
  await waitForCheck(fixture);
  await ctl(fixture.members, "alarm", "disarm");
  await assertHealthy(fixture);
});
