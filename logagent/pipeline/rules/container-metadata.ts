import type { Condition } from "../../../conf/collect/conditions.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import type { Labels } from "../../../conf/collect/label-selector.ts";
import { metadataKinds } from "../../../conf/collect/metadata-fields.ts";

/** The metadata of the container that wrote a file. Conditions and the `logagent` schema use these names. */
export interface ContainerMetadata {
  readonly kubernetes?: PodMetadata;
  readonly docker?: DockerMetadata;
}

export interface PodMetadata {
  // From the file's path.
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
  // From the API server.
  readonly uid?: string | undefined;
  readonly node?: string | undefined;
  readonly image?: string | undefined;
  /** The workload, such as a Deployment. */
  readonly owner?: { readonly kind: string; readonly name: string } | undefined;
  readonly labels?: Labels | undefined;
  readonly annotations?: Labels | undefined;
  // With `kubernetes.status`.
  readonly ip?: string | undefined;
  readonly ips?: readonly string[] | undefined;
  /** RUNTIME://ID. */
  readonly containerId?: string | undefined;
  readonly imageId?: string | undefined;
  // With `kubernetes.namespaceMetadata`.
  readonly namespaceUid?: string | undefined;
  readonly namespaceLabels?: Labels | undefined;
  readonly namespaceAnnotations?: Labels | undefined;
  // With `kubernetes.nodeMetadata`.
  readonly nodeUid?: string | undefined;
  readonly nodeHostname?: string | undefined;
  readonly nodeLabels?: Labels | undefined;
  readonly nodeAnnotations?: Labels | undefined;
}

interface DockerMetadata {
  readonly id: string;
  readonly name: string;
  readonly image: string;
  readonly labels: Labels;
}

/** The rules for a file whose metadata is unknown. A filter that tests it could drop lines that it is meant to keep. */
export function withoutMetadataFilters<Some extends Entry>(
  entry: Some,
  isUnknown: (name: string) => boolean = () => true,
): Some {
  const { includeWhen, excludeWhen, routes, sample } = entry;
  const isUnknownMetadata = (name: string) => isMetadataName(entry, name) && isUnknown(name);
  const testsMetadata = (when: object) => Object.keys(when).some(isUnknownMetadata);
  const conditions = [
    ...(includeWhen ?? []),
    ...(excludeWhen ?? []),
    ...(routes ?? []).map(({ when }) => when),
  ];
  const samplesByMetadata = sample?.some(
    ({ when = {}, by = "" }) => testsMetadata(when) || isUnknownMetadata(by),
  );
  const unsampled = samplesByMetadata ? { ...entry, sample: undefined } : entry;
  if (!conditions.some(testsMetadata)) return unsampled;
  return {
    ...unsampled,
    includeWhen: includeWhen?.some(testsMetadata) ? undefined : includeWhen,
    excludeWhen: excludeWhen?.filter((when) => !testsMetadata(when)),
    // Records refer to routes by index, so none is removed.
    routes: routes?.map((route) => ({ ...route, when: requiringFields(route.when, isUnknownMetadata) })),
  };
}

/** `notPattern` alone passes a missing field, but an unknown one may have the forbidden value. */
function requiringFields(when: Condition, isRequired: (name: string) => boolean): Condition {
  return Object.fromEntries(
    Object.entries(when).map(([name, test]) => [
      name,
      isRequired(name) && typeof test === "object" && "notPattern" in test ? { ...test, exists: true } : test,
    ]),
  );
}

export function isMetadataName(entry: Entry, name: string): boolean {
  return metadataKinds(entry).some((kind) => name.startsWith(`${kind}.`));
}
