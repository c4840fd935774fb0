import assert from "node:assert/strict";
import { readdirSync, realpathSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { etcdctl, etcdutl } from "../../support/etcd/etcd.ts";
import { temporaryFolder } from "../../support/process.ts";
import { type MemberSlot, newFile, newSlot, snapshot, stateAt, succeeded } from "./backup-fixture.ts";

const diskOfLog = ({ dataFolder }: MemberSlot) =>
  path.dirname(realpathSync(path.join(dataFolder, "member/wal")));

test("--wal-dir keeps the WAL through a take-over from etcd, a kill, a start without the flag, and a restore", async () => {
  const walDir = realpathSync(temporaryFolder("wal"));
  const flag = `--wal-dir=${walDir}`;
  const at = await newSlot();
  const put = async (key: string) => succeeded(await etcdctl(["put", key, "v"], at));
  await using etcd = await at.start("etcd", [flag]);
  await put("by etcd");
  await etcd.stop();
  const ofEtcd = readdirSync(walDir);

  await using first = await at.start("logstore", [flag]);
  await put("by logstore");
  await first.kill();
  await using _second = await at.start("logstore");
  const expected = await stateAt(at);
  assert.equal(succeeded(await etcdctl(["get", "by", "--prefix"], at)), "by etcd\nv\nby logstore\nv\n");
  assert.equal(diskOfLog(at), walDir);
  assert.deepEqual(
    readdirSync(walDir).filter((name) => !name.startsWith("logstore-")),
    ofEtcd,
  );

  const file = newFile();
  await snapshot("save", file, `--endpoints=${at.endpoint}`);
  const other = await newSlot();
  await snapshot("restore", file, ...other.flags, flag);
  await using _restored = await other.start("logstore", [flag]);
  assert.equal(diskOfLog(other), walDir);
  assert.deepEqual(await stateAt(other), expected);

  const third = await newSlot();
  succeeded(await etcdutl(["snapshot", "restore", file, ...third.flags]));
  await using _byEtcdutl = await third.start("logstore", [flag]);
  assert.deepEqual(await stateAt(third), expected);
});
