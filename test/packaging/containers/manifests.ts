import assert from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import path from "node:path";
import { parseAllDocuments } from "yaml";
import { ensureKustomize } from "../../support/deps/kustomize.ts";
import { run, temporaryFolder } from "../../support/process.ts";
import { read, root } from "../deploy/deployed-files.ts";

export const KUBERNETES: string = path.join(root, "deploy/kubernetes");

type Texts = Readonly<Record<string, string>>;

/** The fields of Kubernetes objects that the tests read. */
export interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string; readonly labels?: Texts };
  readonly data?: Texts;
  readonly spec?: {
    readonly selector?: Texts | { readonly matchLabels: Texts };
    readonly template?: { readonly metadata: { readonly labels: Texts }; readonly spec: PodSpec };
    readonly volumeClaimTemplates?: readonly Resource[];
    readonly replicas?: number;
    readonly serviceName?: string;
    readonly podManagementPolicy?: string;
    readonly clusterIP?: string;
    readonly publishNotReadyAddresses?: boolean;
  };
}

export interface PodSpec {
  readonly securityContext: Security;
  readonly initContainers?: readonly PodContainer[];
  readonly containers: readonly PodContainer[];
  readonly volumes: readonly Volume[];
  readonly enableServiceLinks?: boolean;
  readonly terminationGracePeriodSeconds: number;
}

interface Security {
  readonly runAsUser?: number;
  readonly runAsGroup?: number;
  readonly runAsNonRoot?: boolean;
  readonly fsGroup?: number;
  readonly supplementalGroups?: readonly number[];
  readonly readOnlyRootFilesystem?: boolean;
  readonly allowPrivilegeEscalation?: boolean;
  readonly capabilities?: { readonly drop?: readonly string[]; readonly add?: readonly string[] };
}

export type ProbeName = "startupProbe" | "livenessProbe" | "readinessProbe";
type Probes = Partial<Record<ProbeName, { readonly httpGet: { path: string; port: string } }>>;

export interface PodContainer extends Probes {
  readonly name: string;
  readonly image: string;
  readonly command: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly Variable[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly securityContext: Security;
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[];
}

export interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly configMapKeyRef?: { readonly name: string; readonly key: string; readonly optional?: boolean };
  };
}

export interface Volume {
  readonly name: string;
  readonly hostPath?: { readonly path: string; readonly type: string };
  readonly configMap?: { readonly name: string };
  readonly secret?: { readonly secretName: string; readonly defaultMode?: number };
  readonly emptyDir?: object;
}

/** The output of the real `kustomize build`. */
export async function render(folder: string): Promise<string> {
  return outputOf(await ensureKustomize(), ["build", folder]);
}

/** Renders deploy/kubernetes with a component enabled, as the comment in kustomization.yaml suggests. */
export function renderWith(component: "root-reader" | "docker-engine" | "node-labels"): Promise<string> {
  const folder = temporaryFolder("kustomization");
  cpSync(KUBERNETES, folder, { recursive: true });
  const edited = read("deploy/kubernetes/kustomization.yaml").replace(
    "# components: [root-reader]",
    `components: [${component}]`,
  );
  writeFileSync(path.join(folder, "kustomization.yaml"), edited);
  return render(folder);
}

/** The output of deploy/kubernetes/secrets, which keeps its certificates in `folder`. */
export function renderSecrets(folder: string): Promise<string> {
  return outputOf(path.join(KUBERNETES, "secrets"), [folder]);
}

export function resourcesIn(yaml: string): Resource[] {
  return parseAllDocuments(yaml).map((document) => document.toJS() as Resource);
}

async function outputOf(program: string, args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(program, args);
  assert.equal(code, 0, stderr);
  return stdout;
}
