// Which files are container logs.
export const CONTAINER_FORMATS = ["auto", "docker", "cri", "none"] as const;

/** The format of a container log. `none` is a plain file. */
export type ContainerFormat = (typeof CONTAINER_FORMATS)[number];

/** Where container runtimes write logs, and where the kubelet links to them. */
const RUNTIME_FOLDERS = ["/var/log/containers/", "/var/log/pods/", "/var/lib/docker/containers/"];
const WILDCARD = /[*?[{\\]/;

/** The format of the file at `path`, given the entry's `container` field. */
export function containerFormat(field: ContainerFormat | undefined, path: string): ContainerFormat {
  if (field !== undefined) return field;
  return RUNTIME_FOLDERS.some((folder) => path.startsWith(folder)) ? "auto" : "none";
}

/** Whether the glob could match a container log. */
export function mayMatchContainers(field: ContainerFormat | undefined, pattern: string): boolean {
  if (field !== undefined) return field !== "none";
  const wildcard = pattern.search(WILDCARD);
  const start = wildcard === -1 ? pattern : pattern.slice(0, wildcard);
  return RUNTIME_FOLDERS.some((folder) => start.startsWith(folder) || folder.startsWith(start));
}
