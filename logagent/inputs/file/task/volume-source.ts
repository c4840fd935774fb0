import type { PodName, Source } from "../../shared/volume-meter.ts";
import type { FileSettings } from "./file-settings.ts";

/** The kubelet's layouts. See conf/collect/pod-variables.ts. */
const POD_PATHS = [
  /\/var\/log\/pods\/(?<namespace>[^_/]+)_(?<pod>[^_/]+)_[^/]+\/[^/]+\/[^/]+$/,
  /\/var\/log\/containers\/(?<pod>[^_/]+)_(?<namespace>[^_/]+)_[^_/]+$/,
];

/** What a file's volume is counted under. A pod's log needs no `kubernetes` option for that. */
export function volumeSourceOf(
  { entry, path }: Pick<Source, "entry" | "path">,
  settings: FileSettings | undefined,
): Source {
  const ready = settings?.kind === "ready" ? settings : undefined;
  return {
    entry,
    path,
    topic: ready?.texts.topic ?? "",
    pod: ready?.metadata?.kubernetes ?? podOfPath(path),
  };
}

function podOfPath(path: string): PodName | undefined {
  for (const layout of POD_PATHS) {
    const { namespace, pod } = layout.exec(path)?.groups ?? {};
    if (namespace !== undefined && pod !== undefined) return { namespace, pod };
  }
  return undefined;
}
