/** NAMESPACE_POD_UID/CONTAINER/0.log. Kubernetes names never contain `_`. */
const POD_PATH = /\/var\/log\/pods\/(([^_/]+)_([^_/]+)_[^/]+)\/([^/]+)\/(?=[^/])(\d*)[^/]*$/;

export interface PodPath {
  readonly namespace: string;
  readonly pod: string;
  /** The name of the pod's directory. */
  readonly logId: string;
  readonly container: string;
  /** The number in the file's name. */
  readonly restartCount: number;
}

/** Undefined unless it is the path of a log of the kubelet. */
export function parsePodPath(path: string): PodPath | undefined {
  const [whole, logId = "", namespace = "", pod = "", container = "", count] = POD_PATH.exec(path) ?? [];
  return whole === undefined ? undefined : { namespace, pod, logId, container, restartCount: Number(count) };
}
