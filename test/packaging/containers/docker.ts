/** A fake Docker. It supports the documented commands and flags, and rejects all others. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import { temporaryFolder } from "../../support/process.ts";
import { root, type Service } from "../deploy/deployed-files.ts";
import { type Harness, succeeds } from "./checks.ts";
import { type Container, type ContainerSpec, type Mount, startContainer } from "./container.ts";
import type { Call, FakeCommand } from "./shell.ts";

const RUN_FLAGS = {
  detach: { type: "boolean" },
  name: { type: "string" },
  restart: { type: "string" },
  "stop-timeout": { type: "string" },
  "read-only": { type: "boolean" },
  "cap-drop": { type: "string" },
  "security-opt": { type: "string" },
  volume: { type: "string", multiple: true },
  "group-add": { type: "string", multiple: true },
  env: { type: "string", multiple: true },
} as const;

export class Docker implements FakeCommand {
  readonly name = "docker";
  /** Acts as the host's `/`. */
  readonly hostRoot: string = temporaryFolder("host");
  readonly #harness: Harness;
  readonly #tags = new Set<string>();
  readonly #volumes = new Map<string, string>();
  readonly #containers = new Map<string, Container>();

  constructor(harness: Harness) {
    this.#harness = harness;
  }

  async handle({ args: [verb, ...args], cwd }: Call): Promise<string> {
    const [name = "", ...rest] = args;
    if (verb === "build") return this.#build(args, cwd);
    if (verb === "run") return this.#run(args);
    if (verb === "exec") return succeeds(this.container(name), rest);
    assert.ok((verb === "stop" || verb === "rm") && rest.length === 0, `unknown: ${verb} ${args.join(" ")}`);
    if (verb === "stop") await this.container(name).end("SIGTERM");
    else {
      assert.ok(!fs.existsSync(`/proc/${this.container(name).pid}`), `${name} is running`);
      this.#containers.delete(name);
    }
    return `${name}\n`;
  }

  container(name: string): Container {
    return this.#containers.get(name) ?? assert.fail(`no container ${name}`);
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

  /** The harness has already built one Dockerfile in one context. Only that build can be tagged. */
  #build(args: string[], cwd: string): string {
    const options = { file: { type: "string", short: "f" }, tag: { type: "string", short: "t" } } as const;
    const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
    assert.deepEqual(
      [values.file ?? "Dockerfile", ...positionals].map((name) => path.resolve(cwd, name)),
      [path.join(root, "deploy/Dockerfile"), root],
    );
    this.#tags.add(values.tag ?? assert.fail("the image gets no name"));
    return "";
  }

  async #run(args: string[]): Promise<string> {
    const { values, positionals } = parseArgs({ args, options: RUN_FLAGS, allowPositionals: true });
    const { name = assert.fail("no --name"), env = [], volume: volumes = [] } = values;
    assert.ok(args.at(-1) === positionals[0] && this.#tags.has(positionals[0] ?? ""), "no such image");
    assert.ok(!this.#containers.has(name), `the name ${name} is in use`);
    assert.match(values.restart ?? "no", /^(no|always|unless-stopped|on-failure)$/);
    assert.match(values["stop-timeout"] ?? "10", /^\d+$/);
    // The test runtime supports only this configuration.
    assert.deepEqual(
      [values.detach, values["cap-drop"], values["security-opt"]],
      [true, "ALL", "no-new-privileges"],
    );
    const environment = Object.fromEntries(env.map((pair) => pair.split(/=(.*)/s)));
    const spec = this.specOf(name, { environment, volumes, read_only: values["read-only"] === true });
    const groups = (values["group-add"] ?? []).map((id) =>
      /^\d+$/.test(id) ? Number(id) : assert.fail(`no group "${id}"`),
    );
    this.#containers.set(name, await startContainer({ ...spec, groups }));
    return `${name}\n`;
  }

  #mountOf(text: string): Mount {
    const [from = "", target = "", mode = "rw"] = text.split(":");
    assert.match(mode, /^r[ow]$/);
    const source = path.isAbsolute(from) ? path.join(this.hostRoot, from) : this.#volume(from, target);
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
