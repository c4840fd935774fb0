// The parts of a Kubernetes Pod, Namespace and Node that the agent keeps.

import { z } from "zod";
import type { PodPath } from "../../../files/pod-path.ts";
import { storageSchema } from "./pod-storage.ts";

/** Longer values are not kept. They are documents, such as the whole manifest that `kubectl apply` stores. */
const ANNOTATION_CHARACTERS_MAX = 1024;
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

const strings = z.record(z.string(), z.string());

const containerStatusSchema = z.object({
  restartCount: z.number(),
  /** RUNTIME://ID. */
  id: z.string(),
  /** The ID of the instance before the last restart. */
  previousId: z.string().optional(),
  imageId: z.string(),
  /** It has exited, and will not be restarted. */
  isFinished: z.boolean().optional(),
});

export const podSchema = z.object({
  /** The name of its log directory: NAMESPACE_NAME_UID. A static pod has the hash of its manifest in place of the UID. */
  logId: z.string(),
  uid: z.string(),
  labels: strings,
  annotations: strings,
  owner: z.object({ kind: z.string(), name: z.string() }).optional(),
  /** By container name. */
  images: strings,
  ip: z.string().optional(),
  /** One address for each IP family. */
  ips: z.array(z.string()).optional(),
  /** By container name, for the containers that have started. */
  statuses: z.record(z.string(), containerStatusSchema).optional(),
  /** Kept only by an agent that may read volumes. */
  storage: storageSchema.optional(),
});

export type Pod = z.output<typeof podSchema>;

export const relatedSchema = z.object({
  name: z.string(),
  uid: z.string(),
  labels: strings,
  annotations: strings,
  /** Only a node has a host name. */
  hostname: z.string().optional(),
});

/** A pod's namespace or node. */
export type Related = z.output<typeof relatedSchema>;

const objectMeta = z.object({
  name: z.string(),
  uid: z.string(),
  labels: strings.default({}),
  annotations: strings.default({}),
});

const apiRelatedSchema = z.object({
  metadata: objectMeta,
  status: z
    .object({ addresses: z.array(z.object({ type: z.string(), address: z.string() })).default([]) })
    .prefault({}),
});

const containers = z
  .array(z.object({ name: z.string(), image: z.string().default(""), restartPolicy: z.string().optional() }))
  .default([]);

const withId = z.object({ containerID: z.string().optional() });
const containerStatuses = z
  .array(
    withId.extend({
      name: z.string(),
      restartCount: z.number().default(0),
      imageID: z.string().default(""),
      state: z.object({ terminated: z.object({ exitCode: z.number().optional() }).optional() }).optional(),
      lastState: z.object({ terminated: withId.optional() }).optional(),
    }),
  )
  .default([]);

const apiPodSchema = z.object({
  metadata: objectMeta.extend({
    namespace: z.string(),
    deletionTimestamp: z.string().nullish(),
    ownerReferences: z
      .array(z.object({ kind: z.string(), name: z.string(), controller: z.boolean().optional() }))
      .default([]),
  }),
  spec: z.object({
    containers,
    initContainers: containers,
    ephemeralContainers: containers,
    restartPolicy: z.string().optional(),
  }),
  status: z
    .object({
      phase: z.string().optional(),
      podIP: z.string().optional(),
      podIPs: z.array(z.object({ ip: z.string() })).optional(),
      containerStatuses,
      initContainerStatuses: containerStatuses,
      ephemeralContainerStatuses: containerStatuses,
    })
    .prefault({}),
});

/** Throws if the value is not a Pod of the API. */
export function podOf(value: unknown): Pod {
  const pod = apiPodSchema.parse(value);
  const { metadata, spec, status } = pod;
  const { uid, labels, annotations, ownerReferences } = metadata;
  const controller = ownerReferences.find((one) => one.controller && one.kind !== "Node");
  const all = [...spec.containers, ...spec.initContainers, ...spec.ephemeralContainers];
  const started = [
    ...status.containerStatuses,
    ...status.initContainerStatuses,
    ...status.ephemeralContainerStatuses,
  ].flatMap(({ name, restartCount, containerID: id, imageID: imageId, state, lastState }) => {
    if (!id) return [];
    // While a container waits for its restart, its last state is that of the current instance.
    const previousId = lastState?.terminated?.containerID ?? id;
    const isFinished = state?.terminated !== undefined && !mayRestart(pod, name, state.terminated.exitCode);
    return [
      [
        name,
        {
          restartCount,
          id,
          imageId,
          ...(previousId !== id && { previousId }),
          ...(isFinished && { isFinished }),
        },
      ] as const,
    ];
  });
  return {
    logId: [metadata.namespace, metadata.name, annotations["kubernetes.io/config.mirror"] ?? uid].join("_"),
    uid,
    labels,
    annotations: keptAnnotations(annotations),
    ...(controller && { owner: workloadOf(controller, labels) }),
    images: Object.fromEntries(all.map(({ name, image }) => [name, image])),
    ...(status.podIP && { ip: status.podIP }),
    ...(status.podIPs && { ips: status.podIPs.map(({ ip }) => ip) }),
    ...(started.length > 0 && { statuses: Object.fromEntries(started) }),
  };
}

/** Throws if the value is not a Namespace or Node of the API. */
export function relatedOf(value: unknown): Related {
  const { metadata, status } = apiRelatedSchema.parse(value);
  const hostname = status.addresses.find(({ type }) => type === "Hostname")?.address;
  return { ...metadata, annotations: keptAnnotations(metadata.annotations), ...(hostname && { hostname }) };
}

/** The IDs of one instance of a container. "pending" if the kubelet has not reported it yet. */
export function instanceOf(
  { statuses = {} }: Pod,
  { container, restartCount }: Pick<PodPath, "container" | "restartCount">,
): { readonly containerId?: string | undefined; readonly imageId?: string | undefined } | "pending" {
  const status = Object.hasOwn(statuses, container) ? statuses[container] : undefined;
  if (status === undefined || status.restartCount < restartCount) return "pending";
  if (status.restartCount === restartCount)
    return { containerId: status.id, imageId: status.imageId || undefined };
  // The API has no image ID for the previous instance, and nothing about earlier ones.
  return status.restartCount === restartCount + 1 ? { containerId: status.previousId } : {};
}

/** Whether the kubelet may start a container again that has exited. */
function mayRestart(
  { metadata, spec, status }: z.output<typeof apiPodSchema>,
  container: string,
  exitCode: number | undefined,
): boolean {
  if (metadata.deletionTimestamp || status.phase === "Succeeded" || status.phase === "Failed") return false;
  const isNamed = ({ name }: { readonly name: string }) => name === container;
  if (spec.ephemeralContainers.some(isNamed)) return false;
  // A sidecar has a policy of its own, and so has a container with restart rules.
  if ([...spec.containers, ...spec.initContainers].find(isNamed)?.restartPolicy !== undefined) return true;
  if (spec.restartPolicy === "Never") return false;
  const runsToCompletion = spec.restartPolicy === "OnFailure" || spec.initContainers.some(isNamed);
  return !runsToCompletion || exitCode !== 0;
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

function keptAnnotations(all: Pod["annotations"]): Pod["annotations"] {
  return Object.fromEntries(
    Object.entries(all).filter(
      ([name, text]) => name !== LAST_APPLIED && text.length <= ANNOTATION_CHARACTERS_MAX,
    ),
  );
}
