import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  chmodSync,
  linkSync,
  mkdirSync,
  renameSync,
  truncateSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { inNamespace } from "../../support/namespace.ts";
import type { SourceFixture } from "../../support/source-fixture.ts";
import {
  kernelTick,
  linesAt,
  losses,
  numbered,
  openCase,
  SETTLED_MS,
  text,
  whileDown,
} from "../../unit/logagent/inputs/file/reported-bugs/tail-case.ts";

const HOUR_MS = 3_600_000;

/** Mounts the logs folder as a container's overlayfs, with the image as the lower layer. */
class Container implements AsyncDisposable {
  readonly fixture: SourceFixture;
  readonly image: string;
  readonly #written: string;

  private constructor(fixture: SourceFixture) {
    this.fixture = fixture;
    this.image = join(fixture.folder, "image");
    this.#written = join(fixture.folder, "written");
  }

  /** `build` creates the image's files. By default, the image is older than the container. */
  static async start(build: (image: string) => void, { isOlder = true } = {}): Promise<Container> {
    const container = new Container(await openCase());
    mkdirSync(container.image);
    if (isOlder) build(container.image);
    await kernelTick();
    mkdirSync(join(container.#written, "upper"), { recursive: true });
    mkdirSync(join(container.#written, "unfinished"));
    await kernelTick();
    if (!isOlder) build(container.image);
    container.mount();
    return container;
  }

  mount(): void {
    const folders = `lowerdir=${this.image},upperdir=${this.#written}/upper,workdir=${this.#written}/unfinished`;
    execFileSync("mount", ["-t", "overlay", "overlay", "-o", folders, this.fixture.path("")]);
  }

  unmount(): void {
    execFileSync("umount", [this.fixture.path("")]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.unmount();
    await this.fixture[Symbol.asyncDispose]();
  }
}

const BUILT = numbered("built", 1, 3);

function build(image: string): void {
  writeFileSync(join(image, "app.log"), text(BUILT));
}

function inside(): void {
  suite("reading continues when overlayfs copies up an image's file", () => {
    test("when it is first written while the agent runs, and after a restart", async () => {
      await using container = await Container.start(build);
      const { fixture } = container;
      let running = fixture.start({ path: fixture.path("*.log") });
      await fixture.run(running, SETTLED_MS);
      appendFileSync(fixture.path("app.log"), "run 1\n");
      await fixture.run(running, SETTLED_MS);
      running = await whileDown(fixture, running, () => appendFileSync(fixture.path("app.log"), "run 2\n"));
      await fixture.run(running, SETTLED_MS);
      assert.deepEqual(linesAt(fixture, "app.log"), [...BUILT, "run 1", "run 2"]);
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });

    test("when it is rotated soon after its first write", async () => {
      await using container = await Container.start(build);
      const { fixture } = container;
      const running = fixture.start({ path: fixture.path("app.log") });
      await fixture.run(running, SETTLED_MS);
      appendFileSync(fixture.path("app.log"), "run 1\n");
      renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
      writeFileSync(fixture.path("app.log"), "run 2\n");
      await fixture.run(running, 90_000);
      assert.deepEqual(linesAt(fixture, "app.log"), [...BUILT, "run 1", "run 2"]);
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });

    test("when it has a hard link, so that the copy gets a new inode number", async () => {
      await using container = await Container.start((image) => {
        build(image);
        linkSync(join(image, "app.log"), join(image, "app.old"));
      });
      const { fixture } = container;
      let running = fixture.start({ path: fixture.path("*.log") });
      await fixture.run(running, SETTLED_MS);
      appendFileSync(fixture.path("app.log"), "run 1\n");
      await fixture.run(running, SETTLED_MS);
      running = await whileDown(fixture, running, () => appendFileSync(fixture.path("app.log"), "run 2\n"));
      await fixture.run(running, SETTLED_MS);
      assert.deepEqual(linesAt(fixture, "app.log"), [...BUILT, "run 1", "run 2"]);
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });

    for (const [what, happens] of [
      ["was written", () => undefined],
      ["had its mode changed and was written", (fixture) => chmodSync(fixture.path("app.log"), 0o600)],
      [
        "was rotated",
        (fixture) => {
          renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
          writeFileSync(fixture.path("app.log"), "");
        },
      ],
    ] as readonly (readonly [string, (fixture: SourceFixture) => void])[]) {
      test(`when it ${what} while no agent ran`, async () => {
        await using container = await Container.start(build);
        const { fixture } = container;
        let running = fixture.start({ path: fixture.path("app.log") });
        await fixture.run(running, SETTLED_MS);
        running = await whileDown(fixture, running, () => {
          happens(fixture);
          appendFileSync(fixture.path("app.log"), "run 1\n");
        });
        await fixture.run(running, SETTLED_MS);
        assert.deepEqual(linesAt(fixture, "app.log"), [...BUILT, "run 1"]);
        assert.deepEqual(losses(fixture), []);
        await fixture.stop(running);
      });
    }

    test("when its layer is newer than the container's, and is visible", async () => {
      await using container = await Container.start(build, { isOlder: false });
      const { fixture } = container;
      let running = fixture.start({ path: fixture.path("*.log") });
      await fixture.run(running, SETTLED_MS);
      running = await whileDown(fixture, running, () => appendFileSync(fixture.path("app.log"), "run 1\n"));
      await fixture.run(running, SETTLED_MS);
      assert.deepEqual(linesAt(fixture, "app.log"), [...BUILT, "run 1"]);
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });

    test("when it was empty", async () => {
      await using container = await Container.start((image) => writeFileSync(join(image, "app.log"), ""));
      const { fixture } = container;
      let running = fixture.start({ path: fixture.path("*.log") });
      await fixture.run(running, SETTLED_MS);
      running = await whileDown(fixture, running, () => appendFileSync(fixture.path("app.log"), "run 1\n"));
      await fixture.run(running, SETTLED_MS);
      assert.deepEqual(linesAt(fixture, "app.log"), ["run 1"]);
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });

    test("when the container was stopped and started again meanwhile", async () => {
      await using container = await Container.start(build);
      const { fixture } = container;
      let running = fixture.start({ path: fixture.path("*.log") });
      await fixture.run(running, SETTLED_MS);
      running = await whileDown(fixture, running, () => {
        appendFileSync(fixture.path("app.log"), "run 1\n");
        container.unmount();
        container.mount();
      });
      await fixture.run(running, SETTLED_MS);
      assert.deepEqual(linesAt(fixture, "app.log"), [...BUILT, "run 1"]);
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });
  });

  suite("a file that replaces one from the image is shipped from the start", () => {
    for (const [what, empty] of [
      ["when the container emptied it", (path) => truncateSync(path)],
      ["when the container deleted it", (path) => unlinkSync(path)],
    ] as readonly (readonly [string, (path: string) => void])[]) {
      test(`${what}, and wrote the same content`, async () => {
        await using container = await Container.start(build);
        const { fixture } = container;
        let running = fixture.start({ path: fixture.path("*.log") });
        await fixture.run(running, SETTLED_MS);
        running = await whileDown(fixture, running, () => {
          empty(fixture.path("app.log"));
          appendFileSync(fixture.path("app.log"), text(BUILT));
          const later = new Date(Date.now() + HOUR_MS);
          utimesSync(fixture.path("app.log"), later, later);
        });
        await fixture.run(running, SETTLED_MS);
        assert.deepEqual(linesAt(fixture, "app.log"), [...BUILT, ...BUILT]);
        await fixture.stop(running);
      });
    }
  });
}

inNamespace(import.meta.filename, inside);
