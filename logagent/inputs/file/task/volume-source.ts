import type { PodName, Source } from "../../shared/volume-meter.ts";
import type { FileSettings } from "./file-settings.ts";

/** The kubelet's layouts. See conf/collect/pod-variables.ts. */
const POD_PATHS = [
  /\/var\/log\/pods\/(?<namespace>[^_/]+)_(?<pod>[^_/]+)_[^/]+\/[^/]+\/[^/]+$/,
  /\/var\/log\/containers\/(?<pod>[^_/]+)_(?<namespace>[^_/]+)_[^_/]+$/,
];

/** What a file's volume is counted under. */
export function volumeSourceOf(
  { entry, path }: Pick<Source, "entry" | "path">,
  settings: FileSettings | undefined,
): Source {
  return {
    entry,
    path,
    topic: settings?.kind === "ready" ? settings.texts.topic : "",
    pod: podOfLog(path, settings),
  };
}

/** A pod's log needs no `kubernetes` option for this. */
export function podOfLog(path: string, settings: FileSettings | undefined): PodName | undefined {
  if (settings?.kind === "ready" && settings.metadata?.kubernetes) return settings.metadata.kubernetes;
  for (const layout of POD_PATHS) {
    const { namespace, pod } = layout.exec(path)?.groups ?? {};
    if (namespace !== undefined && pod !== undefined) return { namespace, pod };
  }
  return undefined;
}
