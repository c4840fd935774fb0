// The part of a Kubernetes Pod that the agent keeps.
import { z } from "zod";

/** Longer values are not kept. They are documents, such as the whole manifest that `kubectl apply` stores. */
const ANNOTATION_CHARACTERS_MAX = 1024;
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

const strings = z.record(z.string(), z.string());

export const podSchema = z.object({
  /** The name of its log directory: NAMESPACE_NAME_UID. A static pod has the hash of its manifest in place of the UID. */
  logId: z.string(),
  uid: z.string(),
  labels: strings,
  annotations: strings,
  owner: z.object({ kind: z.string(), name: z.string() }).optional(),
  /** By container name. */
  images: strings,
});

export type Pod = z.output<typeof podSchema>;

const containers = z.array(z.object({ name: z.string(), image: z.string().default("") })).default([]);

const apiPodSchema = z.object({
  metadata: z.object({
    namespace: z.string(),
    name: z.string(),
    uid: z.string(),
    labels: strings.default({}),
    annotations: strings.default({}),
    ownerReferences: z
      .array(z.object({ kind: z.string(), name: z.string(), controller: z.boolean().optional() }))
      .default([]),
  }),
  spec: z.object({ containers, initContainers: containers, ephemeralContainers: containers }),
});

/** Throws if the value is not a Pod of the API. */
export function podOf(value: unknown): Pod {
  const { metadata, spec } = apiPodSchema.parse(value);
  const { uid, labels, annotations, ownerReferences } = metadata;
  const isKept = ([name, text]: [string, string]) =>
    name !== LAST_APPLIED && text.length <= ANNOTATION_CHARACTERS_MAX;
  const controller = ownerReferences.find((one) => one.controller && one.kind !== "Node");
  const all = [...spec.containers, ...spec.initContainers, ...spec.ephemeralContainers];
  return {
    logId: [metadata.namespace, metadata.name, annotations["kubernetes.io/config.mirror"] ?? uid].join("_"),
    uid,
    labels,
    annotations: Object.fromEntries(Object.entries(annotations).filter(isKept)),
    ...(controller && { owner: workloadOf(controller, labels) }),
    images: Object.fromEntries(all.map(({ name, image }) => [name, image])),
  };
}

/** A Deployment names its ReplicaSets after itself and the template's hash, so this needs no access to them. */
function workloadOf(
  { kind, name }: NonNullable<Pod["owner"]>,
  labels: Pod["labels"],
): NonNullable<Pod["owner"]> {
  const suffix = `-${labels["pod-template-hash"]}`;
  return kind === "ReplicaSet" && name.endsWith(suffix)
    ? { kind: "Deployment", name: name.slice(0, -suffix.length) }
    : { kind, name };
}
