import { z } from "zod";

const FORMATS = ["auto", "docker", "cri", "none"] as const;

/** How the log of a container is read; `none`: the file is not one. */
export type ContainerFormat = (typeof FORMATS)[number];

/** Where runtimes write the logs of containers, and where the kubelet keeps links to them. */
const RUNTIME_FOLDERS = ["/var/log/containers/", "/var/log/pods/", "/var/lib/docker/containers/"];
const WILDCARD = /[*?[{\\]/;

/** The fields of an entry about the logs that container runtimes write. */
export const containerFields = {
  container: z
    .enum(FORMATS)
    .optional()
    .describe(
      "Docker's json-file, CRI's format, or whichever a line has. Absent: auto for files in a runtime's folders, none elsewhere.",
    ),
};

/** Of the file at `path`, for an entry with this field. */
export function containerFormat(field: ContainerFormat | undefined, path: string): ContainerFormat {
  if (field !== undefined) return field;
  return RUNTIME_FOLDERS.some((folder) => path.startsWith(folder)) ? "auto" : "none";
}

/** May one of the files that an entry's pattern matches be the log of a container? */
export function mayMatchContainers(field: ContainerFormat | undefined, pattern: string): boolean {
  if (field !== undefined) return field !== "none";
  const wildcard = pattern.search(WILDCARD);
  const start = wildcard === -1 ? pattern : pattern.slice(0, wildcard);
  return RUNTIME_FOLDERS.some((folder) => start.startsWith(folder) || folder.startsWith(start));
}
