import { z } from "zod";
import { compileGroups, patternProblem } from "../../../base/patterns/linear-pattern.ts";
import { patternField } from "../common-fields.ts";

/** Patterns that leave files out of one entry's path. */
const EXCLUDED_PATTERNS_MAX = 64;

/** A pattern of files, absolute. It may begin with a variable that stands for the folder. */
function pathPattern(expected: string) {
  return z
    .string()
    .refine((path) => path.startsWith("/") || /^\$\{[^{},]+\}/.test(path), expected)
    .refine((path) => !path.includes("\0"), "a path without NUL, which no file name has")
    .max(4096);
}

export const pathField = pathPattern("an absolute path");

export const excludePathsField = z
  .array(pathPattern('a pattern of whole paths ("/**/*.gz" for all that end in .gz)'))
  .max(EXCLUDED_PATTERNS_MAX)
  .default([]);

/** A pattern that is looked for in the path of each file; its named groups are variables. */
export const pathPatternField = patternField.superRefine((text, context) => {
  if (patternProblem(text) !== undefined) return;
  const names = compileGroups(text).names.map((name) => name.toLowerCase());
  const refuse = (message: string) => context.addIssue({ code: "custom", message });
  if (names.length === 0) refuse('a pattern with a named group, as in "/pods/(?P<namespace>[^_]+)_"');
  if (new Set(names).size < names.length) refuse("groups whose names differ by more than case");
});

export const deliveryField = z
  .enum(["at-least-once", "exactly-once"])
  .optional()
  .describe(
    "at-least-once, the default, or exactly-once: lines and the position of their file are committed in one Kafka transaction.",
  );

interface Delivering {
  readonly delivery?: z.output<typeof deliveryField>;
}

export function isExactlyOnce({ delivery }: Delivering): boolean {
  return delivery === "exactly-once";
}

/** Only the sink `kafka` has transactions. `sinkType` is undefined if the agent's sink is not known. */
export function deliveryRefusal(entry: Delivering, sinkType: string | undefined): string | undefined {
  if (!isExactlyOnce(entry) || sinkType === undefined || sinkType === "kafka") return undefined;
  return `field "delivery" is "exactly-once", which needs the sink "kafka", and the agent has the sink ${JSON.stringify(sinkType)}`;
}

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
