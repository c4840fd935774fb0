import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { messagesOf } from "../../../../../conf/diagnostics/problems.ts";
import { MOUNTS_AGE_MAX_MS, MountTable } from "../../../../../logagent/files/mounts.ts";
import {
  CHECKPOINT_RETENTION_MS,
  PRUNE_INTERVAL_MS,
} from "../../../../../logagent/inputs/file/registry/pruner.ts";
import { NO_BYTES } from "../../../../../logagent/state/checkpoints/checkpoint.ts";
import { watchFs } from "../../../../simulation/file-input/watched-fs.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const ROOT = "27 0 259:3 / / rw,relatime shared:1 - ext4 /dev/sda1 rw";
const row = (at: string, type: string): string => `40 27 0:44 / ${at} rw - ${type} somewhere rw`;

/** A mount table in the kernel's format, which a test can change. */
class Mounts {
  readonly clock = new ManualClock();
  rows: string[] = [];

  table(options: { readonly allowsNetwork?: boolean } = {}): MountTable {
    return new MountTable({ ...options, clock: this.clock, read: () => [ROOT, ...this.rows, ""].join("\n") });
  }
}

suite("MountTable", () => {
  const why = (type: string, at = "/mnt/logs") =>
    `it is on a network mount (${type} at ${at}), which can hang and block all other files; ` +
    "to read it anyway, set networkMounts: true in the agent config";

  for (const type of [
    "nfs",
    "nfs4",
    "cifs",
    "ceph",
    "glusterfs",
    "fuse.sshfs",
    "fuse.s3fs",
    "fuse",
    "autofs",
  ]) {
    test(`refuses ${type}, unless network mounts are allowed`, () => {
      const mounts = new Mounts();
      mounts.rows = [row("/mnt/logs", type)];
      assert.deepEqual(mounts.table().refusal("/mnt/logs/app/a.log"), { kind: "network", why: why(type) });
      assert.equal(mounts.table().refusal("/mnt/logs")?.kind, "network");
      assert.equal(mounts.table().refusal("/mnt/logs2/a.log"), undefined);
      assert.equal(mounts.table({ allowsNetwork: true }).refusal("/mnt/logs/a.log"), undefined);
    });
  }

  for (const type of [
    "ext4",
    "xfs",
    "btrfs",
    "zfs",
    "tmpfs",
    "overlay",
    "vfat",
    "fuseblk",
    "fuse.mergerfs",
  ]) {
    test(`accepts ${type}`, () => {
      const mounts = new Mounts();
      mounts.rows = [row("/mnt/logs", type)];
      assert.equal(mounts.table().refusal("/mnt/logs/a.log"), undefined);
    });
  }

  test("uses the innermost mount, and the topmost of several at one mount point", () => {
    const mounts = new Mounts();
    mounts.rows = [
      row("/mnt", "nfs4"),
      row("/mnt/local", "ext4"),
      row("/auto", "autofs"),
      row("/auto", "xfs"),
    ];
    const table = mounts.table();
    assert.equal(table.refusal("/mnt/a.log")?.kind, "network");
    assert.equal(table.refusal("/mnt/local/a.log"), undefined);
    assert.equal(table.refusal("/auto/a.log"), undefined);
  });

  test("parses names with spaces, and notices later mounts", () => {
    const mounts = new Mounts();
    const table = mounts.table();
    assert.equal(table.refusal("/mnt/my logs/a.log"), undefined);
    mounts.rows = [row("/mnt/my\\040logs", "nfs4")];
    mounts.clock.advance(MOUNTS_AGE_MAX_MS);
    assert.equal(table.refusal("/mnt/my logs/a.log")?.kind, "network");
    mounts.rows = [];
    mounts.clock.advance(MOUNTS_AGE_MAX_MS);
    assert.equal(table.refusal("/mnt/my logs/a.log"), undefined);
  });

  test("refuses nothing if the mount table is empty", () => {
    const read = () => "what is this\n - \n1 2 3\n";
    assert.equal(new MountTable({ read }).refusal("/mnt/a.log"), undefined);
  });

  test("knows this machine's own /proc and /sys", () => {
    const table = new MountTable();
    assert.equal(table.refusal("/proc/kmsg")?.kind, "kernel");
    assert.equal(table.refusal("/sys/kernel/mm")?.kind, "kernel");
    // The clone may be on a network file system, which is refused for another reason.
    assert.notEqual(table.refusal(import.meta.filename)?.kind, "kernel");
  });
});

suite("TailSource and mounts", () => {
  async function openFixture(allowsNetwork = false): Promise<{ fixture: SourceFixture; mounts: Mounts }> {
    const mounts = new Mounts();
    const fixture = await SourceFixture.open({ mounts: mounts.table({ allowsNetwork }), allow: ["/**"] });
    mkdirSync(fixture.path("nfs"));
    writeFileSync(fixture.path("nfs/far.log"), "far\n");
    writeFileSync(fixture.path("near.log"), "near\n");
    mounts.rows = [row(fixture.path("nfs"), "nfs4")];
    return { fixture, mounts };
  }

  /** The paths below a directory that were accessed by name. */
  function touched(folder: string): string[] {
    const paths: string[] = [];
    watchFs({
      looked: (_stats, path) => {
        if (path?.startsWith(folder)) paths.push(path);
      },
    });
    return paths;
  }

  for (const [what, pattern, refused] of [
    ["a pattern that leads into one", "**/*.log", "nfs"],
    ["a folder that is one", "{nfs/*,near}.log", "nfs"],
    ["a path in one", "{nfs/far,near}.log", "nfs/far.log"],
    ["a link to a file in one", "{link,near}.log", "link.log"],
    ["a link to a folder in one", "{folder/*,near}.log", "folder"],
    ["a link to a folder, met on the way", "{*/far,near}.log", "nfs"],
    ["a link to a file in one, by a literal name in any folder", "{*/app,near}.log", "app/app.log"],
    ["a link to a file in one, by a literal name at any depth", "{**/app,near}.log", "app/app.log"],
  ] as const) {
    test(`never accesses ${what}, reports it, and ships the rest`, async () => {
      const { fixture } = await openFixture();
      await using _ = fixture;
      symlinkSync(fixture.path("nfs/far.log"), fixture.path("link.log"));
      symlinkSync("nfs", fixture.path("folder"));
      mkdirSync(fixture.path("app"));
      symlinkSync(fixture.path("nfs/far.log"), fixture.path("app/app.log"));
      const paths = touched(fixture.path("nfs"));
      try {
        const running = fixture.start({ path: fixture.path(pattern) });
        await fixture.run(running, 3_000);
        assert.deepEqual(fixture.sink.lines(), ["near"]);
        const problems = messagesOf(running.context.problems.list());
        const why = `it is on a network mount (nfs4 at ${fixture.path("nfs")}), which can hang`;
        assert.ok(
          problems.some((problem) => problem.startsWith(`Cannot read ${fixture.path(refused)}: ${why}`)),
          problems.join("\n"),
        );
        assert.deepEqual(paths, []);
        await fixture.stop(running);
      } finally {
        watchFs(undefined);
      }
    });
  }

  test("never accesses a file that is itself a network mount point, reports it, and ships the rest", async () => {
    const mounts = new Mounts();
    await using fixture = await SourceFixture.open({ mounts: mounts.table() });
    writeFileSync(fixture.path("far.log"), "far\n");
    writeFileSync(fixture.path("near.log"), "near\n");
    mounts.rows = [row(fixture.path("far.log"), "nfs4")];
    const paths = touched(fixture.path("far.log"));
    try {
      const running = fixture.start({ path: fixture.path("*.log") });
      await fixture.run(running, 3_000);
      assert.deepEqual(fixture.sink.lines(), ["near"]);
      const [problem = ""] = messagesOf(running.context.problems.list());
      assert.ok(
        problem.startsWith(`Cannot read ${fixture.path("far.log")}: it is on a network mount`),
        problem,
      );
      assert.deepEqual(paths, []);
      await fixture.stop(running);
    } finally {
      watchFs(undefined);
    }
  });

  test("never accesses a file that is itself a network mount point when it lists a folder for rotated files", async () => {
    const mounts = new Mounts();
    await using fixture = await SourceFixture.open({ mounts: mounts.table() });
    writeFileSync(fixture.path("far.log"), "far\n");
    writeFileSync(fixture.path("near.log"), "near\n");
    mounts.rows = [row(fixture.path("far.log"), "nfs4")];
    const paths = touched(fixture.path("far.log"));
    try {
      const { files } = await fixture.scans.folders.list(fixture.path(""));
      assert.deepEqual(
        Array.from(files.values(), ({ path }) => path),
        [fixture.path("near.log")],
      );
      assert.deepEqual(paths, []);
    } finally {
      watchFs(undefined);
    }
  });

  for (const [what, target] of [
    ["follows a link into one when it searches for missing files", "link.log"],
    ["searches one for missing files", "nfs/gone.log"],
  ] as const) {
    test(`never ${what}`, async () => {
      const { fixture } = await openFixture();
      await using _ = fixture;
      symlinkSync(fixture.path("nfs/far.log"), fixture.path("link.log"));
      fixture.checkpoints.create({
        ...{ dev: 1n, ino: 7n, birthtimeNs: 7n, path: fixture.path(target), entry: "e", topic: "t" },
        ...{ fingerprint: NO_BYTES, offset: 0, tail: NO_BYTES, seen: 0, seenAtMs: fixture.clock.wallMs() },
      });
      await fixture.checkpoints.persisted();
      fixture.clock.advance(CHECKPOINT_RETENTION_MS + PRUNE_INTERVAL_MS);
      const paths = touched(fixture.folder);
      try {
        fixture.checkpoints.touch();
        await fixture.checkpoints.persisted();
      } finally {
        watchFs(undefined);
      }
      assert.ok(!paths.includes(fixture.path("link.log")), "the link was looked behind");
      assert.ok(!paths.includes(fixture.path("nfs")), "the mount was looked into");
      // A file that may not be accessed can't be known to be gone.
      assert.equal([...fixture.checkpoints.all()].length, target === "link.log" ? 0 : 1);
    });
  }

  test("ships files on a network mount if that is allowed", async () => {
    const { fixture } = await openFixture(true);
    await using _ = fixture;
    const running = fixture.start({ path: fixture.path("**/*.log") });
    await fixture.step(running);
    assert.deepEqual(fixture.sink.lines().sort(), ["far", "near"]);
    assert.deepEqual(running.context.problems.list(), []);
    await fixture.stop(running);
  });

  test("refuses an open file by its real path", async () => {
    const { fixture, mounts } = await openFixture();
    await using _ = fixture;
    // The link is resolved before the mount appears, and opened afterwards.
    mounts.rows = [];
    symlinkSync(fixture.path("nfs/far.log"), fixture.path("link.log"));
    const running = fixture.start({ path: fixture.path("link.log") });
    watchFs({
      looked: (_stats, path) => {
        if (path !== fixture.path("link.log")) return;
        mounts.rows = [row(fixture.path("nfs"), "nfs4")];
        mounts.clock.advance(MOUNTS_AGE_MAX_MS);
      },
      read: () => assert.fail("nothing is read"),
    });
    try {
      await fixture.step(running);
    } finally {
      watchFs(undefined);
    }
    const [problem = ""] = messagesOf(running.context.problems.list());
    assert.ok(
      problem.startsWith(
        `Cannot read ${fixture.path("link.log")} (resolves to ${fixture.path("nfs/far.log")}): it is on a network mount`,
      ),
      problem,
    );
    await fixture.stop(running);
  });

  for (const path of [
    "/proc/kmsg",
    "/proc/self/status",
    "/sys/kernel/mm/transparent_hugepage/enabled",
    "/proc/*",
  ]) {
    test(`reports that ${path} is a virtual file, and continues`, async () => {
      await using fixture = await SourceFixture.open({ allow: ["/**"] });
      writeFileSync(fixture.path("a.log"), "a\n");
      const running = fixture.start({ path });
      const other = fixture.start({ path: fixture.path("a.log") });
      await fixture.step(running);
      await fixture.step(other);
      const at = path.split("/")[1];
      const subject = path.replace("/*", "");
      const type = at === "proc" ? "proc" : "sysfs";
      assert.deepEqual(messagesOf(running.context.problems.list()), [
        `Cannot read ${subject}: it is on a virtual file system (${type} at /${at}), which is not supported`,
      ]);
      assert.equal(running.source.openFiles, 0);
      appendFileSync(fixture.path("a.log"), "b\n");
      await fixture.step(other, 1_000);
      assert.deepEqual(fixture.sink.lines(), ["a", "b"]);
      await fixture.stop(running);
      await fixture.stop(other);
    });
  }

  test("skips virtual file systems that a glob happens to reach", async () => {
    const mounts = new Mounts();
    await using fixture = await SourceFixture.open({ mounts: mounts.table() });
    mkdirSync(fixture.path("proc"));
    writeFileSync(fixture.path("proc/a.log"), "made up\n");
    writeFileSync(fixture.path("b.log"), "b\n");
    mounts.rows = [row(fixture.path("proc"), "proc")];
    const running = fixture.start({ path: fixture.path("**/*.log") });
    await fixture.step(running);
    assert.deepEqual(fixture.sink.lines(), ["b"]);
    assert.deepEqual(running.context.problems.list(), []);
    await fixture.stop(running);
  });
});
