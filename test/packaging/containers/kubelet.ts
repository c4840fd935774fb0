/** A fake kubelet. It runs a pod template with its environment, volumes, users and probes. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { temporaryFolder } from "../../support/process.ts";
import { type Container, type ContainerSpec, runContainer, startContainer } from "./container.ts";
import type { Image } from "./image.ts";
import type { PodContainer, PodSpec, ProbeName, Resource, Variable, Volume } from "./manifests.ts";
import type { Host, Network } from "./network.ts";

export const NODE_NAME = "ip-10-0-1-7.eu-west-1.compute.internal";

export interface Pod extends Container {
  readonly address: string;
  readonly containerName: string;
  /** Returns the HTTP status, a space, and the body. */
  probe(name: ProbeName): Promise<string>;
}

export class Kubelet {
  /** Acts as the node's `/`. */
  readonly nodeRoot: string = temporaryFolder("node");
  readonly #image: Image;
  readonly #network: Network;
  readonly #resources = new Map<string, Resource>();
  /** The Secret and ConfigMap volumes of running pods, each with a function that refreshes it. */
  readonly #projections = new Map<string, () => void>();

  constructor(image: Image, network: Network) {
    this.#image = image;
    this.#network = network;
  }

  /** Changed Secrets are propagated to running pods. */
  apply(resources: readonly Resource[]): void {
    for (const one of resources) this.#resources.set(`${one.kind}/${one.metadata.name}`, one);
    for (const project of this.#projections.values()) project();
  }

  /** Deletes the volume of a PersistentVolumeClaim. */
  deleteClaim(name: string): void {
    fs.rmSync(path.join(this.nodeRoot, "claims", name), { recursive: true });
  }

  /** With `isNameLate`, DNS keeps the address of the previous pod with this name. */
  async startPod(workload: string, name: string, { isNameLate = false } = {}): Promise<Pod> {
    const { template, serviceName, volumeClaimTemplates = [] } = this.#get(workload).spec ?? {};
    const { spec } = template ?? assert.fail(`${workload} has no template`);
    const host = this.#network.addHost(name);
    if (serviceName !== undefined && !isNameLate)
      this.#network.publish(`${name}.${serviceName}`, host.address);
    const volumes = new Map([
      ...spec.volumes.map((volume) => [volume.name, this.#folderOf(volume, spec, name)] as const),
      ...volumeClaimTemplates.map(
        ({ metadata }) => [metadata.name, this.#claim(`${metadata.name}-${name}`, spec)] as const,
      ),
    ]);
    for (const container of spec.initContainers ?? []) {
      const { code, stderr } = await runContainer(this.#specOf(container, { spec, host, volumes }));
      assert.equal(code, 0, stderr);
    }
    const [main = assert.fail(), ...others] = spec.containers;
    assert.deepEqual(others, []);
    const container = await startContainer(this.#specOf(main, { spec, host, volumes }));
    return {
      ...container,
      address: host.address,
      containerName: main.name,
      probe: (probe) => httpProbe(main, probe, host),
    };
  }

  #specOf(
    container: PodContainer,
    { spec, host, volumes }: { spec: PodSpec; host: Host; volumes: ReadonlyMap<string, string> },
  ): ContainerSpec {
    const security = { ...spec.securityContext, ...container.securityContext };
    const { runAsUser = this.#image.uid, runAsGroup = this.#image.gid, capabilities } = security;
    assert.ok(
      !(security.runAsNonRoot === true && runAsUser === 0),
      "the kubelet refuses root with runAsNonRoot",
    );
    // The test runtime supports only this configuration.
    assert.deepEqual([capabilities?.drop, security.allowPrivilegeEscalation], [["ALL"], false]);
    const env = Object.fromEntries((container.env ?? []).flatMap((one) => this.#variable(one, host)));
    const expand = (word: string) => word.replace(/\$\((\w+)\)/g, (all, name: string) => env[name] ?? all);
    return {
      image: this.#image,
      host,
      command: [...container.command, ...(container.args ?? [])].map(expand),
      env: { HOME: "/", HOSTNAME: host.name, ...env },
      uid: runAsUser,
      gid: runAsGroup,
      groups: [security.fsGroup ?? [], security.supplementalGroups ?? []].flat(),
      capabilities: capabilities?.add ?? [],
      isRootReadOnly: security.readOnlyRootFilesystem === true,
      mounts: container.volumeMounts.map(({ name, mountPath, readOnly = false }) => ({
        source: volumes.get(name) ?? assert.fail(`no volume ${name}`),
        target: mountPath,
        isReadOnly: readOnly,
      })),
    };
  }

  #variable({ name, value, valueFrom }: Variable, host: Host): [string, string][] {
    const { fieldRef, configMapKeyRef: ref } = valueFrom ?? {};
    const fields: Record<string, string> = { "metadata.name": host.name, "spec.nodeName": NODE_NAME };
    const inMap = ref && this.#resources.get(`ConfigMap/${ref.name}`)?.data?.[ref.key];
    const text = value ?? inMap ?? fields[fieldRef?.fieldPath ?? ""];
    assert.ok(text !== undefined || ref?.optional === true, `${name} has no value`);
    return text === undefined ? [] : [[name, text]];
  }

  #folderOf({ name, hostPath, configMap, secret, emptyDir }: Volume, spec: PodSpec, pod: string): string {
    if (hostPath !== undefined) {
      const folder = path.join(this.nodeRoot, hostPath.path);
      // A hostPath volume belongs to root, regardless of fsGroup.
      if (hostPath.type === "DirectoryOrCreate") fs.mkdirSync(folder, { recursive: true, mode: 0o755 });
      return folder;
    }
    const folder = temporaryFolder("volume");
    fs.chmodSync(folder, emptyDir === undefined ? 0o755 : 0o777);
    if (emptyDir !== undefined) return folder;
    const source = secret === undefined ? `ConfigMap/${configMap?.name}` : `Secret/${secret.secretName}`;
    const permissions = { mode: secret?.defaultMode ?? 0o644, gid: spec.securityContext.fsGroup ?? 0 };
    this.#projections.set(`${pod}/${name}`, () => project(this.#get(source), folder, permissions));
    project(this.#get(source), folder, permissions);
    return folder;
  }

  /** Imitates a freshly formatted volume, owned by fsGroup. */
  #claim(name: string, { securityContext }: PodSpec): string {
    const folder = path.join(this.nodeRoot, "claims", name);
    fs.mkdirSync(path.join(folder, "lost+found"), { recursive: true });
    if (securityContext.fsGroup !== undefined) {
      fs.chownSync(folder, 0, securityContext.fsGroup);
      fs.chmodSync(folder, 0o2775);
    }
    return folder;
  }

  #get(name: string): Resource {
    return this.#resources.get(name) ?? assert.fail(`${name} is not there`);
  }
}

/** Imitates the kubelet's atomic writer: each file is a symlink into `..data`, a symlink that one rename replaces. */
function project(
  { kind, data = {} }: Resource,
  folder: string,
  permissions: { mode: number; gid: number },
): void {
  const files = fs.mkdtempSync(path.join(folder, "..2030_"));
  const current = path.join(folder, "..data");
  const before = fs.existsSync(current) ? fs.realpathSync(current) : undefined;
  fs.chmodSync(files, 0o755);
  for (const [name, text] of Object.entries(data)) {
    fs.writeFileSync(path.join(files, name), text, kind === "Secret" ? "base64" : "utf8");
    fs.chownSync(path.join(files, name), 0, permissions.gid);
    fs.chmodSync(path.join(files, name), permissions.mode);
    if (before === undefined) fs.symlinkSync(`..data/${name}`, path.join(folder, name));
  }
  fs.symlinkSync(path.basename(files), `${current}_tmp`);
  fs.renameSync(`${current}_tmp`, current);
  if (before !== undefined) fs.rmSync(before, { recursive: true });
}

async function httpProbe(container: PodContainer, name: ProbeName, { address }: Host): Promise<string> {
  const { httpGet } = container[name] ?? assert.fail(`no ${name}`);
  const port =
    container.ports?.find((one) => one.name === httpGet.port) ?? assert.fail(`no port ${httpGet.port}`);
  const response = await fetch(`http://${address}:${port.containerPort}${httpGet.path}`);
  return `${response.status} ${await response.text()}`;
}
