// The options that add the metadata of a pod or a Docker container to its records.
import { z } from "zod";
import { compileSelector } from "./label-selector.ts";
import { parseField } from "./parse/parse-field.ts";

const PARSERS_MAX = 64;
const UNKNOWN_PODS_MAX = 256;
export const POD_LOG_FOLDER = "/var/log/pods/";
/** `${labels.app}` is the label `app` of the file's pod or container. */
export const LABEL_VARIABLE_PREFIX = "labels.";
/** The other variables of an entry with `docker`. */
export const DOCKER_VARIABLES: readonly string[] = ["docker.id", "docker.name"];
/** In `kubernetes.annotations`. No annotation can have this name. */
export const ALL_ANNOTATIONS = "*";

/** What conditions can test. A name that ends in `labels` or `annotations` is an object. */
export const METADATA_NAMES = {
  kubernetes: "namespace pod container uid node image owner.kind owner.name labels annotations".split(" "),
  docker: "id name image labels".split(" "),
};

/** The objects whose metadata an entry can add to that of a pod. */
export const RELATED_KINDS = ["namespace", "node"] as const;
export type RelatedKind = (typeof RELATED_KINDS)[number];

const annotationsField = z
  .array(z.string().min(1).max(317))
  .max(64)
  .default([])
  .describe(
    "The annotations to add to each record, or `*` for all. Annotations above 1,024 characters are ignored, and `*` omits kubectl's `last-applied-configuration`.",
  );
const relatedField = z.strictObject({ annotations: annotationsField }).optional();

const podFolders = z
  .array(
    z
      .string()
      .max(512)
      .regex(
        /^[a-z0-9-]+_[a-z0-9.-]+_[a-zA-Z0-9-]+$/,
        "the name of a directory in /var/log/pods: NAMESPACE_POD_UID",
      ),
  )
  .max(UNKNOWN_PODS_MAX)
  .optional();

const kubernetesField = z.strictObject({
  namespaces: z
    .array(z.string().regex(/^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/, "the name of a namespace"))
    .min(1)
    .max(256)
    .optional()
    .describe("Ship only the pods in these namespaces."),
  selector: z
    .string()
    .max(1024)
    .refine((text) => compileSelector(text) !== undefined, 'a label selector, such as "app=web,tier!=cache"')
    .optional()
    .describe("Ship only the pods that match this label selector, in the syntax of `kubectl --selector`."),
  volumes: z.boolean().optional().meta({
    description:
      "Read the files that containers write to an `emptyDir` or a persistent volume. `path` and `excludePaths` are then as the container sees them. The mount must be writable, and may use `subPath` or `subPathExpr`. A container's root file system, `hostPath` volumes and claims that are bound to a `hostPath` are not read. Requires `kubernetes.kubeletDir`.",
    default: false,
  }),
  annotations: annotationsField,
  namespaceMetadata: relatedField.describe(
    "Adds the UID and labels of the pod's namespace. The agent must be allowed to list and watch `namespaces`.",
  ),
  nodeMetadata: relatedField.describe(
    "Adds the UID, host name and labels of the node. The agent must be allowed to list and watch `nodes`.",
  ),
  status: z.boolean().optional().meta({
    description:
      "Add the pod's IP addresses, and the container's ID and image ID. A container's first lines wait until the kubelet has reported them.",
    default: false,
  }),
  parsers: z
    .strictObject({
      annotation: z.string().min(1).max(317).describe("The annotation whose value is the name of a parser."),
      byName: z
        .record(z.string(), parseField)
        .refine((parsers) => Object.keys(parsers).length <= PARSERS_MAX, `at most ${PARSERS_MAX} parsers`)
        .describe(
          "The parsers, each written like `parse`. `target` and `keepLine` come from the entry's `parse`.",
        ),
    })
    .optional()
    .describe(
      'Parsers that a pod can choose instead of the entry\'s `parse`. `byName` maps names to parsers, and `annotation` is the annotation in which a pod names one, as in `{"annotation": "example.com/parser", "byName": {"csv": {"columns": ["level", "text"]}}}`.',
    ),
  hints: z
    .boolean()
    .default(false)
    .describe(
      "Let a pod exclude itself or choose its presets, with annotations such as `logagent/multiline: java`.",
    ),
  shipUnknown: podFolders.describe(
    "Pods whose lines don't wait for unknown metadata, and are shipped without the rules that need it. Name each by its directory in `/var/log/pods`, which is `NAMESPACE_POD_UID`. This has no effect on a pod that the agent knows.",
  ),
  discardUnknown: podFolders.describe(
    "Like `shipUnknown`, but the waiting lines get a loss record as soon as their log is deleted, instead of a day later.",
  ),
  timeoutMs: z
    .int()
    .min(0)
    .max(600_000)
    .default(10_000)
    .describe(
      "How long a pod's first lines wait for its metadata, in milliseconds. Then they are shipped without it, unless `missingMetadata` keeps them waiting.",
    ),
});

export const metadataFields = {
  kubernetes: kubernetesField
    .optional()
    .describe(
      "Adds each pod's metadata from the Kubernetes API. `path` must be in `/var/log/pods`, unless `volumes` or `docker` is set. Implies the `json` format, unless `format` is set.",
    ),
  docker: z
    .boolean()
    .optional()
    .describe(
      "Adds each Docker container's ID, name, image and labels, from the file `config.v2.json` beside its log. `allow` must cover that file. The metadata is not saved, so a removed container's buffered lines lack it after a restart. With `kubernetes`, the containers of pods get both kinds of metadata, and other containers are shipped regardless of `namespaces` and `selector`. Implies the `json` format, unless `format` is set.",
    ),
  missingMetadata: z.enum(["wait", "ship"]).optional().meta({
    description:
      "What happens to a container's lines while a selector, hint, parser, filter or route lacks its metadata. `wait` keeps them on the host. `ship` sends them without those rules, so an excluded pod's lines can leave. A replay refuses an unknown pod's files either way.",
    default: "wait",
  }),
};

export type MetadataFields = z.output<z.ZodObject<typeof metadataFields>>;

/** The fields that the entry's metadata is under. */
export function metadataKinds(entry: MetadataFields): (keyof typeof METADATA_NAMES)[] {
  return (["kubernetes", "docker"] as const).filter((kind) => entry[kind]);
}

export function hasMetadata({ kubernetes, docker }: MetadataFields): boolean {
  return kubernetes !== undefined || docker === true;
}

/** The kinds of objects, besides pods, that an entry needs. */
export function relatedKinds({ kubernetes }: MetadataFields): RelatedKind[] {
  return RELATED_KINDS.filter((kind) => kubernetes?.[`${kind}Metadata`] !== undefined);
}

/** The name of a namespace's or node's labels in conditions. */
export function relatedLabels(kind: RelatedKind): string {
  return `kubernetes.${kind}Labels`;
}

export function hasAnnotation(
  { annotations }: { readonly annotations: readonly string[] },
  name: string,
): boolean {
  return annotations.includes(name) || annotations.includes(ALL_ANNOTATIONS);
}

export function checkMetadataFields(
  entry: MetadataFields & {
    readonly path: string;
    readonly parse?: unknown;
    readonly rotated?: string | undefined;
  },
  context: z.RefinementCtx,
): void {
  const refuse = (name: string, message: string) =>
    context.addIssue({ code: "custom", path: [name], message });
  if (entry.missingMetadata !== undefined && !hasMetadata(entry))
    refuse("missingMetadata", '"kubernetes" or "docker" to be set with it');
  if (entry.kubernetes === undefined) return;
  if (entry.kubernetes.parsers !== undefined && entry.parse === undefined)
    refuse("parse", 'a parser for the other pods, because "kubernetes.parsers" is set');
  const { shipUnknown = [], discardUnknown = [] } = entry.kubernetes;
  if (discardUnknown.some((pod) => shipUnknown.includes(pod)))
    refuse("kubernetes", 'each pod in only one of "shipUnknown" and "discardUnknown"');
  if (discardUnknown.length > 0 && entry.missingMetadata === "ship")
    refuse("missingMetadata", '"wait", because "kubernetes.discardUnknown" is set');
  if (entry.kubernetes.volumes === true) {
    if (shipUnknown.length + discardUnknown.length > 0)
      refuse("kubernetes", 'neither "shipUnknown" nor "discardUnknown", because "volumes" is set');
    if (entry.docker === true) refuse("docker", 'it to be omitted, because "kubernetes.volumes" is set');
    if (entry.rotated?.startsWith("/"))
      refuse("rotated", 'a glob that is relative to the log, because "kubernetes.volumes" is set');
    return;
  }
  const isPodLog = entry.path.includes(POD_LOG_FOLDER);
  if (isPodLog && entry.docker === true) refuse("docker", `it to be omitted for a path in ${POD_LOG_FOLDER}`);
  // Only these paths and Docker's labels have the pod's UID. Its name can be reused.
  if (!isPodLog && entry.docker !== true)
    refuse(
      "path",
      `a path such as "${POD_LOG_FOLDER}*/*/*.log", because "kubernetes" is set without "volumes": true`,
    );
}
