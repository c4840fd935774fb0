/** A fake kubectl with a single-node cluster. It supports the documented commands and flags, and rejects all others. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import { succeeds, untilProbeMatches } from "./checks.ts";
import type { Kubelet, Pod } from "./kubelet.ts";
import { type Resource, render, resourcesIn } from "./manifests.ts";
import type { Call, FakeCommand } from "./shell.ts";

const FLAGS = {
  namespace: { type: "string" },
  kustomize: { type: "string" },
  filename: { type: "string" },
  stdin: { type: "boolean" },
  container: { type: "string" },
} as const;
const FLAGS_OF_VERBS: Readonly<Record<string, readonly string[]>> = {
  apply: ["namespace", "kustomize", "filename"],
  rollout: ["namespace"],
  exec: ["namespace", "stdin", "container"],
};
const WITHOUT_NAMESPACE = ["Namespace", "PriorityClass"];

export class Kubectl implements FakeCommand {
  readonly name = "kubectl";
  readonly #kubelet: Kubelet;
  readonly #pushedImage: string;
  /** Keyed by `namespace/kind/name`. Pods are keyed by `namespace/name`. */
  readonly #resources = new Map<string, Resource>();
  readonly #pods = new Map<string, Pod>();

  constructor(kubelet: Kubelet, pushedImage: string) {
    this.#kubelet = kubelet;
    this.#pushedImage = pushedImage;
  }

  async handle({ args, cwd, stdin }: Call): Promise<string> {
    const end = args.includes("--") ? args.indexOf("--") : args.length;
    const parsed = parseArgs({ args: args.slice(0, end), options: FLAGS, allowPositionals: true });
    const { namespace = "default", kustomize, filename, container, stdin: hasStdin } = parsed.values;
    const [verb = "", ...words] = parsed.positionals;
    const known = FLAGS_OF_VERBS[verb] ?? assert.fail(`unknown verb ${verb}`);
    for (const flag of Object.keys(parsed.values)) assert.ok(known.includes(flag), `unknown flag --${flag}`);
    if (verb === "apply") {
      assert.ok(words.length === 0 && filename === (kustomize === undefined ? "-" : undefined), "no input");
      const yaml = kustomize === undefined ? stdin : await render(path.resolve(cwd, kustomize));
      await this.#apply(resourcesIn(yaml), namespace);
      return "";
    }
    const target = `${namespace}/${words.at(-1)}`;
    if (verb === "rollout") {
      assert.deepEqual(words.slice(0, -1), ["status"]);
      for (const pod of this.#podsOf(target)) await untilProbeMatches(pod, "readinessProbe", /^200/);
      return "";
    }
    assert.equal(words.length, 1);
    const [pod = assert.fail()] = this.#podsOf(target);
    assert.equal(container ?? pod.containerName, pod.containerName);
    return succeeds(pod, args.slice(end + 1), hasStdin === true ? stdin : "");
  }

  async close(): Promise<void> {
    const running = [...this.#pods.values()].filter(({ pid }) => fs.existsSync(`/proc/${pid}`));
    await Promise.all(running.map((pod) => pod.end("SIGKILL")));
  }

  async #apply(resources: readonly Resource[], flag: string): Promise<void> {
    assert.ok(resources.length > 0, "no objects passed to apply");
    for (const one of resources) {
      const namespace = WITHOUT_NAMESPACE.includes(one.kind) ? "" : (one.metadata.namespace ?? flag);
      const isThere = ["", "default"].includes(namespace) || this.#resources.has(`/namespace/${namespace}`);
      assert.ok(isThere, `no namespace ${namespace}`);
      this.#resources.set(`${namespace}/${one.kind.toLowerCase()}/${one.metadata.name}`, one);
    }
    this.#kubelet.apply(resources);
    for (const workload of this.#resources.values()) await this.#startPods(workload);
  }

  /** Pods do not start until their Secrets exist in their namespace. */
  async #startPods(workload: Resource): Promise<void> {
    const { kind, metadata, spec } = workload;
    if (spec?.template === undefined) return;
    const { volumes, containers, initContainers = [] } = spec.template.spec;
    for (const { image } of [...initContainers, ...containers])
      assert.equal(image, this.#pushedImage, `the registry has no ${image}`);
    const secrets = volumes.flatMap(({ secret }) => secret?.secretName ?? []);
    if (!secrets.every((name) => this.#resources.has(`${metadata.namespace}/secret/${name}`))) return;
    for (const name of podNamesOf(workload)) {
      const key = `${metadata.namespace}/${name}`;
      if (!this.#pods.has(key))
        this.#pods.set(key, await this.#kubelet.startPod(`${kind}/${metadata.name}`, name));
    }
  }

  /** `namespace/pod`, or `namespace/kind/name`. */
  #podsOf(target: string): Pod[] {
    const workload = this.#resources.get(target);
    const keys = workload && podNamesOf(workload).map((name) => `${workload.metadata.namespace}/${name}`);
    return (keys ?? [target]).map((key) => this.#pods.get(key) ?? assert.fail(`no pod ${key} runs`));
  }
}

function podNamesOf({ kind, metadata, spec }: Resource): string[] {
  if (kind === "DaemonSet") return [`${metadata.name}-x7k2p`];
  assert.equal(kind, "StatefulSet");
  return Array.from({ length: spec?.replicas ?? 1 }, (_, number) => `${metadata.name}-${number}`);
}
