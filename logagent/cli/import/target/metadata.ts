// Container metadata, under the names of pipeline/rules/schemas/metadata-names.ts.
import { ALL_ANNOTATIONS } from "../../../../conf/collect/metadata-fields.ts";
import { formatVariables } from "../../../../conf/collect/variables.ts";
import { type Scope, Unsupported } from "../source/options.ts";
import type { Draft, Schema } from "./draft.ts";

export const POD_PATH_NOTE =
  "the entry reads /var/log/pods, so a field with the file's path, such as `log.file.path`, has another value";

const DOCKER_LOGS = "/var/lib/docker/containers/";
/** The kubelet's symlinks: POD_NAMESPACE_CONTAINER-ID.log. */
const POD_LINKS = /^(.*\/var\/log|\/var\/log)\/containers\/([^/]*)$/;

/** For each schema, the name of each member of `kubernetes` that conditions can test. */
const POD_NAMES: Readonly<Record<Schema, Readonly<Record<string, string>>>> = {
  filebeat: {
    namespace: "namespace",
    pod: "pod.name",
    container: "container.name",
    uid: "pod.uid",
    node: "node.name",
    labels: "labels",
  },
  "fluent-bit": {
    namespace: "namespace_name",
    pod: "pod_name",
    container: "container_name",
    uid: "pod_id",
    node: "host",
    image: "container_image",
    labels: "labels",
  },
  vector: {
    namespace: "pod_namespace",
    pod: "pod_name",
    container: "container_name",
    uid: "pod_uid",
    node: "pod_node_name",
    image: "container_image",
    labels: "pod_labels",
  },
};

/** The members of `kubernetes` that need `status` or all annotations, in Fluent Bit's and Vector's records. */
const POD_DETAILS: Readonly<Record<Schema, Readonly<Record<string, string>>>> = {
  filebeat: {},
  "fluent-bit": {
    ip: "pod_ip",
    annotations: "annotations",
    bareId: "docker_id",
    bareImageId: "container_hash",
  },
  vector: { ip: "pod_ip", annotations: "pod_annotations", id: "container_id", imageId: "container_image_id" },
};

/** What each shipper adds by default, and logagent doesn't. */
const POD_MISSING: Readonly<Record<Schema, readonly string[]>> = {
  filebeat: inPod("namespace_uid namespace_labels node.uid node.hostname node.labels"),
  "fluent-bit": [],
  vector: inPod("pod_ips namespace_labels node_labels"),
};

export function isDockerLog({ settings }: Draft): boolean {
  return settings.path?.includes(DOCKER_LOGS) === true;
}

export function isPodLog({ settings }: Draft): boolean {
  return /\/var\/log\/(containers|pods)\//.test(settings.path ?? "");
}

/** Filebeat's add_docker_metadata. */
export function addDockerMetadata({ settings, record }: Draft): void {
  settings.docker = true;
  record.addFromSchema({
    "container.id": { condition: "docker.id" },
    "container.name": { condition: "docker.name" },
    "container.image.name": { condition: "docker.image" },
    "container.labels": { condition: "docker.labels", isOpen: true },
  });
}

/** Adds `kubernetes` under the names of `shipper`. The entry then reads the pods' files instead of the links to them. */
export function addPodMetadata(draft: Draft, addedBy: Scope, shipper: Schema): void {
  const { settings, record } = draft;
  const path = podGlob(settings.path ?? "");
  if (path === undefined)
    throw new Unsupported(
      "pod metadata needs paths in /var/log/pods, and this input's globs can't be rewritten",
    );
  const excludePaths = settings.excludePaths?.map((glob) =>
    /\.(?!log$)\w+$/.test(glob) ? glob : (podGlob(glob) ?? refuseExclusion(draft)),
  );
  if (path !== settings.path)
    for (const scope of [addedBy, draft.pathOption]) scope.mark("differs", POD_PATH_NOTE);
  const annotations = shipper === "filebeat" ? [] : [ALL_ANNOTATIONS];
  Object.assign(settings, { path, excludePaths, kubernetes: { status: true, annotations } });
  if (annotations.length > 0)
    addedBy.mark(
      "differs",
      "kubectl's last-applied-configuration and annotations above 1,024 characters are omitted",
    );

  const own = POD_NAMES[draft.schema];
  for (const [member, name] of Object.entries(POD_NAMES[shipper]))
    record.add(["kubernetes", ...name.split(".")], {
      kind: "schema",
      name: `kubernetes.${own[member]}`,
      condition: `kubernetes.${member}`,
      text: ["namespace", "pod", "container"].includes(member) ? formatVariables([member]) : undefined,
      isOpen: member === "labels",
    });
  const [provided, wanted] = [POD_DETAILS[draft.schema], POD_DETAILS[shipper]];
  for (const member of Object.keys({ ...provided, ...wanted })) {
    const [from, to] = [provided[member], wanted[member]];
    record.add(
      to === undefined ? undefined : ["kubernetes", to],
      from === undefined
        ? { kind: "missing", addedBy }
        : { kind: "schema", name: `kubernetes.${from}`, isOpen: member === "annotations" },
    );
  }
  if (shipper === "filebeat")
    record.addFromSchema({
      kubernetes: { isOpen: true },
      "kubernetes.pod.ip": {},
      "container.id": {},
      "container.runtime": {},
      "container.image.name": {},
    });
  else {
    const owner = `kubernetes.${draft.schema === "vector" ? "pod_owner" : "owner"}`;
    record.add(shipper === "vector" ? owner.split(".") : undefined, { kind: "schema", name: owner });
  }
  for (const name of POD_MISSING[shipper]) record.add(name.split("."), { kind: "missing", addedBy });
}

/** For a glob of the kubelet's symlinks, one that covers their targets. */
export function linkedPodGlob(glob: string): string | undefined {
  const root = POD_LINKS.exec(glob)?.[1];
  return root && (podGlob(glob) ?? `${root}/pods/*/*/*.log`);
}

/** The glob in /var/log/pods for the same containers, if there is one. */
function podGlob(glob: string): string | undefined {
  if (glob.includes("/var/log/pods/")) return glob;
  const [, root = "/var/log", name] = POD_LINKS.exec(glob) ?? /^()\/\*\*\/([^/]*)$/.exec(glob) ?? [];
  const stem = name?.replace(/\.log$/, "") ?? "";
  const [pod, namespace, container, ...rest] = stem.split("_");
  const pods = `${root || "/var/log"}/pods`;
  // A pattern such as `web-*` can only be the start of the pod's name.
  if (/^[^*_]*\*$/.test(stem)) return `${pods}/${stem === "*" ? "*" : `*_${stem}_*`}/*/*.log`;
  if (container?.endsWith("*") && rest.length === 0)
    return `${pods}/${namespace}_${pod}_*/${container.replace(/^(.+)-\*$/, "{$1,$1-*}")}/*.log`;
  return undefined;
}

function refuseExclusion({ input }: Draft): never {
  const option = input.either("exclude_path", "exclude_files", "prospector.scanner.exclude_files");
  option.mark(
    "unsupported",
    "it prevents pod metadata, because it can't be rewritten for /var/log/pods: import without it, and add `excludePaths` for that directory",
  );
  throw new Unsupported(`pod metadata needs paths in /var/log/pods, and ${option.key} can't be rewritten`);
}

function inPod(names: string): string[] {
  return names.split(" ").map((name) => `kubernetes.${name}`);
}
