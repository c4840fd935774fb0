/** Turns the services of docker-compose.yml into container specs, as Docker Compose would. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { temporaryFolder } from "../../support/process.ts";
import type { Service } from "../deploy/deployed-files.ts";
import type { Harness } from "./checks.ts";
import type { ContainerSpec, Mount } from "./container.ts";

export class Docker {
  /** Acts as the host's `/`. */
  readonly #hostRoot: string = temporaryFolder("host");
  readonly #harness: Harness;
  readonly #volumes = new Map<string, string>();

  constructor(harness: Harness) {
    this.#harness = harness;
  }

  /** The container spec of a Compose service. Compose unescapes `$$` to `$`. */
  specOf(name: string, service: Partial<Service>): ContainerSpec {
    const { image, network } = this.#harness;
    const host = network.addHost(name);
    network.publish(name, host.address);
    const env = Object.entries(service.environment ?? {}).map(([key, value]) => [key, String(value)]);
    return {
      image,
      host,
      command: service.command?.map((word) => word.replaceAll("$$", "$")) ?? image.command,
      env: { HOME: "/var/lib/logagent", ...Object.fromEntries(env) },
      ...(service.user === "root" ? { uid: 0, gid: 0 } : { uid: image.uid, gid: image.gid }),
      groups: [],
      capabilities: [],
      isRootReadOnly: service.read_only === true,
      mounts: (service.volumes ?? []).map((text) => this.#mountOf(text)),
    };
  }

  #mountOf(text: string): Mount {
    const [from = "", target = "", mode = "rw"] = text.split(":");
    assert.match(mode, /^r[ow]$/);
    const source = path.isAbsolute(from) ? path.join(this.#hostRoot, from) : this.#volume(from, target);
    return { source, target, isReadOnly: mode === "ro" };
  }

  /** A new volume gets the owner and the mode of the image's folder. */
  #volume(name: string, target: string): string {
    const known = this.#volumes.get(name);
    if (known !== undefined) return known;
    const folder = temporaryFolder("volume");
    const inImage = fs.statSync(this.#harness.image.root + target, { throwIfNoEntry: false });
    fs.chownSync(folder, inImage?.uid ?? 0, inImage?.gid ?? 0);
    fs.chmodSync(folder, inImage?.mode ?? 0o755);
    this.#volumes.set(name, folder);
    return folder;
  }
}
