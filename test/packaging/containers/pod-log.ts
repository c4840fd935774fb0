import fs from "node:fs";
import path from "node:path";
import { gzipSync } from "node:zlib";
import { runtimeLog } from "../../unit/logagent/pipeline/container/runtime-log.ts";

const UID = "5b1c0c52-8f0e-4c57-9d1b-3f6f0a7c2e11";
const CONTAINER_ID = "0123456789abcdef".repeat(4);
const DOCKER_FILE = `/var/lib/docker/containers/${CONTAINER_ID}/${CONTAINER_ID}-json.log`;
/** Log file modes. containerd makes them readable by group root, and CRI-O's conmon does not. */
const MODES = { containerd: 0o640, conmon: 0o600, docker: 0o640 };

export interface PodNames {
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
}

/** One container's log on a node, with the kubelet's paths, permissions and rotation. All files belong to root. */
export class PodLog {
  readonly #nodeRoot: string;
  readonly #names: PodNames;
  readonly #runtime: keyof typeof MODES;
  #restarts = 0;
  #rotations = 0;

  constructor(nodeRoot: string, names: PodNames, runtime: keyof typeof MODES = "containerd") {
    this.#nodeRoot = nodeRoot;
    this.#names = names;
    this.#runtime = runtime;
  }

  write(...lines: readonly string[]): void {
    if (!fs.existsSync(this.#written)) this.#create();
    const writes = lines.map((line) => ({
      stream: "stdout" as const,
      text: Buffer.from(`${line}\n`),
      atMs: Date.now(),
    }));
    fs.appendFileSync(this.#written, runtimeLog(writes, { runtime: this.#runtime, bufferBytes: 16_384 }));
  }

  /** Compresses what was rotated before, then renames the live file (the kubelet's container_log_manager.go). */
  rotate(): void {
    const folder = path.dirname(this.#file);
    for (const name of fs.readdirSync(folder).filter((one) => /\.log\.[\d-]+$/.test(one))) {
      const file = path.join(folder, name);
      fs.writeFileSync(`${file}.tmp`, gzipSync(fs.readFileSync(file)), { mode: MODES[this.#runtime] });
      fs.renameSync(`${file}.tmp`, `${file}.gz`);
      fs.rmSync(file);
    }
    this.#rotations += 1;
    fs.renameSync(this.#file, `${this.#file}.20300102-0304${String(this.#rotations).padStart(2, "0")}`);
    fs.writeFileSync(this.#file, "", { mode: MODES[this.#runtime] });
  }

  /** Simulates a container restart, which moves on to the next log file. */
  restart(): void {
    this.#restarts += 1;
  }

  #create(): void {
    const { namespace, pod, container } = this.#names;
    const links = path.join(this.#nodeRoot, "var/log/containers");
    for (const folder of [path.dirname(this.#file), links])
      fs.mkdirSync(folder, { recursive: true, mode: 0o755 });
    fs.chmodSync(path.join(this.#nodeRoot, "var/log/pods"), 0o750);
    if (this.#runtime === "docker") {
      fs.mkdirSync(path.dirname(this.#written), { recursive: true, mode: 0o710 });
      fs.symlinkSync(DOCKER_FILE, this.#file);
    }
    fs.writeFileSync(this.#written, "", { mode: MODES[this.#runtime] });
    const id = `${this.#restarts}${CONTAINER_ID.slice(1)}`;
    fs.symlinkSync(this.#path, path.join(links, `${pod}_${namespace}_${container}-${id}.log`));
  }

  /** Docker writes to its own folder, and the pod's log file is a symlink to it. */
  get #written(): string {
    return this.#runtime === "docker" ? path.join(this.#nodeRoot, DOCKER_FILE) : this.#file;
  }

  get #path(): string {
    const { namespace, pod, container } = this.#names;
    return `/var/log/pods/${namespace}_${pod}_${UID}/${container}/${this.#restarts}.log`;
  }

  get #file(): string {
    return path.join(this.#nodeRoot, this.#path);
  }
}
