// Which metadata an entry needs to tell whether a line may leave the host, by which route, and how it is masked.
// Sampling and variables don't count: a sample protects no line, and an unknown label has a topic of its own.
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { testedFields } from "../../../../conf/collect/field-rules.ts";
import { metadataKinds, type RelatedKind } from "../../../../conf/collect/metadata-fields.ts";
import { isMetadataName } from "../../../pipeline/rules/container-metadata.ts";

/** The parts of a file's metadata that can be missing separately. `identity`: which container wrote the file. */
export type MetadataPart = "identity" | "pod" | "image" | "status" | RelatedKind;

const NAMES_IN_PATH = ["kubernetes.namespace", "kubernetes.pod", "kubernetes.container"];
const STATUS_NAME = /^kubernetes\.(?:ips?|containerId|imageId)\b/;
const LABEL_VARIABLE = /\$\{labels\./i;
const DOCKER_VARIABLE = /\$\{docker\./i;

/** Whether the entry's rules depend on each part. */
export function decidingMetadata(entry: FileEntry): Readonly<Record<MetadataPart, boolean>> {
  const { selector, hints = false, parsers, namespaces } = entry.kubernetes ?? {};
  const names = testedFields({ ...entry, sample: undefined }).flatMap(({ name }) =>
    isMetadataName(entry, name) ? name : metadataInStaticField(entry, name),
  );
  // A pod's parser decides which fields there are to mask, drop and test.
  const podsChooseRules = hints || parsers !== undefined;
  const pod = selector !== undefined || podsChooseRules || names.some(isFromApiServer);
  return {
    identity: pod || namespaces !== undefined || names.length > 0,
    pod,
    image: names.includes("kubernetes.image"),
    status: names.some((name) => STATUS_NAME.test(name)),
    namespace: names.some((name) => /^kubernetes\.namespace[A-Z]/.test(name)),
    node: names.some((name) => /^kubernetes\.node[A-Z]/.test(name)),
  };
}

export function isFromApiServer(name: string): boolean {
  return name.startsWith("kubernetes.") && !NAMES_IN_PATH.includes(name);
}

/** A condition can test metadata through a field such as `"team": "${labels.team}"`. */
function metadataInStaticField(entry: FileEntry, name: string): readonly string[] {
  const tested = Object.entries(entry.fields).filter(([field]) => `${name}.`.startsWith(`${field}.`));
  const text = JSON.stringify(tested);
  if (LABEL_VARIABLE.test(text)) return metadataKinds(entry).map((kind) => `${kind}.labels`);
  return DOCKER_VARIABLE.test(text) ? ["docker.name"] : [];
}
