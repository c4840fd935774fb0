/** A node with an API server and a kubelet's directory, whose volumes are real mounts. It needs a mount namespace. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { dirname, join } from "node:path";
import { mustRun } from "../../support/namespace.ts";
import { eventually, freePort, temporaryFolder } from "../../support/process.ts";

export interface PodOptions {
  readonly kind: "disk" | "memory" | "csi" | "local" | "secret";
  /** The claim of a `csi` or `local` volume. Its persistent volume is `pv-CLAIM`. */
  readonly claim?: string;
  readonly mountPath?: string;
  readonly subPathExpr?: string;
  /** The value of the label `app`. */
  readonly app: string;
  readonly annotations?: Readonly<Record<string, string>>;
  /** The mount does not reach the agent, as without mount propagation. */
  readonly isHidden?: boolean;
}

/** The agent may spend 7 s on a volume's last scan and its archives, and a busy machine adds to that. */
const UNMOUNT_WAIT = { timeoutMs: 30_000 };

const PLUGINS = {
  disk: "empty-dir",
  memory: "empty-dir",
  csi: "csi",
  local: "local-volume",
  secret: "secret",
};

export class FakeNode implements AsyncDisposable {
  readonly kubeletDir = temporaryFolder("kubelet");
  readonly pods = new Set<FakePod>();
  url = "";
  /** The responses about claims wait for this promise. */
  claimsDelay: Promise<void> = Promise.resolve();
  readonly #watches = new Set<ServerResponse>();
  #version = 1;
  #isDown = false;
  readonly #server = createServer(({ url = "" }, response) => {
    const claim = /persistentvolumeclaims\/([^?]+)/.exec(url)?.[1];
    if (this.#isDown) response.writeHead(503).end();
    else if (claim !== undefined)
      void this.claimsDelay.then(() => response.end(JSON.stringify({ spec: { volumeName: `pv-${claim}` } })));
    else if (url.includes("watch=")) {
      this.#watches.add(response.on("close", () => this.#watches.delete(response)));
      response.flushHeaders();
      // In place of the events since the watch's version.
      for (const pod of this.pods) this.publish(pod);
    } else {
      const items = [...this.pods].map((pod) => pod.object(this.#version));
      response.end(JSON.stringify({ metadata: { resourceVersion: `${this.#version}` }, items }));
    }
  });

  static async start(): Promise<FakeNode> {
    const node = new FakeNode();
    const port = await freePort();
    await once(node.#server.listen(port, "127.0.0.1"), "listening");
    node.url = `http://127.0.0.1:${port}`;
    return node;
  }

  set isDown(isDown: boolean) {
    this.#isDown = isDown;
    for (const watch of this.#watches) watch.destroy();
  }

  run(name: string, options: PodOptions): FakePod {
    const pod = new FakePod(name, options, this);
    this.pods.add(pod);
    this.publish(pod);
    return pod;
  }

  publish(pod: FakePod, type = "MODIFIED"): void {
    const event = `${JSON.stringify({ type, object: pod.object(++this.#version) })}\n`;
    for (const watch of this.#watches) watch.write(event);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const pod of this.pods) spawnSync("umount", ["--lazy", pod.volume]);
    this.#server.closeAllConnections();
    await this.#server[Symbol.asyncDispose]();
  }
}

export class FakePod {
  readonly name: string;
  /** The volume on the node, and the directory that the container sees. */
  readonly volume: string;
  readonly folder: string;
  /** "<pod> <number>", in the order of writing. */
  readonly lines: string[] = [];
  #options: PodOptions;
  readonly #node: FakeNode;
  readonly #isMounted: boolean;
  #hasExited = false;

  constructor(name: string, options: PodOptions, node: FakeNode) {
    const { kind, claim, subPathExpr = "", isHidden } = options;
    this.name = name;
    this.#options = options;
    this.#node = node;
    const plugin = join(node.kubeletDir, `pods/uid-${name}/volumes/kubernetes.io~${PLUGINS[kind]}`);
    this.volume = join(plugin, claim === undefined ? "logs" : `pv-${claim}`, kind === "csi" ? "mount" : "");
    mkdirSync(this.volume, { recursive: true });
    this.#isMounted = kind !== "disk" && isHidden !== true;
    if (claim !== undefined) {
      const disk = join(node.kubeletDir, "disks", claim);
      mkdirSync(disk, { recursive: true });
      mustRun("mount", "--bind", disk, this.volume);
    } else if (this.#isMounted) mustRun("mount", "-t", "tmpfs", "tmpfs", this.volume);
    this.folder = join(this.volume, subPathExpr.replace("$(POD)", name));
    mkdirSync(this.folder, { recursive: true });
  }

  write(count: number, { file = "app.log", end = "\n" } = {}): void {
    const lines = Array.from({ length: count }, (_, at) => `${this.name} ${this.lines.length + at}`);
    mkdirSync(dirname(join(this.folder, file)), { recursive: true });
    appendFileSync(join(this.folder, file), lines.join("\n") + end);
    this.lines.push(...lines);
  }

  rotate(): void {
    const path = (number: number) => join(this.folder, number === 0 ? "app.log" : `app.log.${number}`);
    for (let number = readdirSync(this.folder).length; number >= 0; number -= 1)
      if (existsSync(path(number))) renameSync(path(number), path(number + 1));
  }

  relabel(app: string): void {
    this.#options = { ...this.#options, app };
    this.#node.publish(this);
  }

  exit(): void {
    this.#hasExited = true;
    this.#node.publish(this);
  }

  /** Ends the container, and resolves when the volume could be unmounted and the pod is deleted. */
  async delete(): Promise<void> {
    this.exit();
    if (this.#isMounted)
      await eventually(
        () => assert.equal(spawnSync("umount", [this.volume]).status, 0, `${this.name} is busy`),
        UNMOUNT_WAIT,
      );
    rmSync(join(this.#node.kubeletDir, `pods/uid-${this.name}`), { recursive: true });
    this.#node.pods.delete(this);
    this.#node.publish(this, "DELETED");
  }

  object(version: number): object {
    const { kind, claim, app, annotations, mountPath = "/app/logs/", subPathExpr } = this.#options;
    const source = claim
      ? { persistentVolumeClaim: { claimName: claim } }
      : kind === "secret"
        ? { secret: { secretName: "logs" } }
        : { emptyDir: kind === "memory" ? { medium: "Memory" } : {} };
    const container = {
      name: "app",
      env: [{ name: "POD", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } }],
      volumeMounts: [{ name: "logs", mountPath, subPathExpr }],
    };
    const state = this.#hasExited ? { terminated: {} } : { running: {} };
    return {
      metadata: {
        name: this.name,
        namespace: "shop",
        uid: `uid-${this.name}`,
        labels: { app },
        annotations,
        resourceVersion: `${version}`,
        ...(this.#hasExited && { deletionTimestamp: "2026-12-01T00:00:00Z" }),
      },
      spec: { containers: [container], volumes: [{ name: "logs", ...source }] },
      status: {
        phase: "Running",
        containerStatuses: [{ name: "app", containerID: "containerd://1", state }],
      },
    };
  }
}
