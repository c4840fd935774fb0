// The options that add the metadata of a pod or a Docker container to its records.
import { z } from "zod";
import { compileSelector } from "./label-selector.ts";

const POD_LOG_FOLDER = "/var/log/pods/";
/** `${labels.app}` is the label `app` of the file's pod or container. */
export const LABEL_VARIABLE_PREFIX = "labels.";

/** What conditions can test. A name that ends in `labels` or `annotations` is an object. */
export const METADATA_NAMES = {
  kubernetes: "namespace pod container uid node image owner.kind owner.name labels annotations".split(" "),
  docker: "id name image labels".split(" "),
};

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
  annotations: z
    .array(z.string().min(1).max(317))
    .max(64)
    .default([])
    .describe("The annotations to add to each record."),
  hints: z
    .boolean()
    .default(false)
    .describe(
      "Let a pod exclude itself or choose its presets, with annotations such as `logagent/multiline: java`.",
    ),
  timeoutMs: z
    .int()
    .min(0)
    .max(600_000)
    .default(10_000)
    .describe(
      "How long a pod's first lines wait for its metadata, in milliseconds. Then they are shipped without it.",
    ),
});

export const metadataFields = {
  kubernetes: kubernetesField
    .optional()
    .describe(
      "Adds each pod's metadata from the Kubernetes API. `path` must be in `/var/log/pods`. Implies the `json` format, unless `format` is set. Needs agent 0.3.0 or later.",
    ),
  docker: z
    .boolean()
    .optional()
    .describe(
      "Adds each Docker container's ID, name, image and labels, from the file `config.v2.json` beside its log. Implies the `json` format, unless `format` is set. Needs agent 0.3.0 or later.",
    ),
};

export type MetadataFields = z.output<z.ZodObject<typeof metadataFields>>;

/** The field that the entry's metadata is under, if it has any. */
export function metadataKind({ kubernetes, docker }: MetadataFields): keyof MetadataFields | undefined {
  return kubernetes !== undefined ? "kubernetes" : docker === true ? "docker" : undefined;
}

export function checkMetadataFields(
  entry: MetadataFields & { readonly path: string },
  context: z.RefinementCtx,
): void {
  if (entry.kubernetes === undefined) return;
  const refuse = (name: string, message: string) =>
    context.addIssue({ code: "custom", path: [name], message });
  if (entry.docker === true) refuse("docker", 'it to be omitted with "kubernetes"');
  // Only these paths have the pod's UID. Its name can be reused.
  if (!entry.path.includes(POD_LOG_FOLDER))
    refuse("path", `a path such as "${POD_LOG_FOLDER}*/*/*.log", because "kubernetes" is set`);
}
