// The annotations by which a pod chooses its rules.
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import type { Pod } from "./pod.ts";

const HINT = /^logagent\/(exclude|multiline|parser)(?:\.(.*))?$/;

export interface IgnoredHint {
  readonly annotation: string;
  readonly reason: string;
}

/** The value that applies to a container. */
export function hintOf({ annotations }: Pod, option: string, container: string): string | undefined {
  return annotations[`logagent/${option}.${container}`] ?? annotations[`logagent/${option}`];
}

/** The first annotation that has no effect on a container that the entry ships. Unknown presets have a problem of their own. */
export function ignoredHint(pod: Pod, container: string, entry: FileEntry): IgnoredHint | undefined {
  for (const [annotation, value] of Object.entries(pod.annotations)) {
    const [, option, target = container] = HINT.exec(annotation) ?? [];
    if (option === undefined || (option === "exclude" && value.toLowerCase() === "false")) continue;
    if (target !== container && !Object.hasOwn(pod.images, target))
      return { annotation, reason: "the pod has no such container" };
    if (target !== container || hintOf(pod, option, container) !== value) continue;
    if (entry.kubernetes?.hints !== true) return { annotation, reason: "kubernetes.hints is off" };
    if (option === "exclude" && value.toLowerCase() !== "true")
      return { annotation, reason: 'its value is neither "true" nor "false"' };
    if (option === "parser" && entry.jsonField !== undefined)
      return { annotation, reason: "the entry has jsonField" };
  }
  return undefined;
}
