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
  /** CONTAINER/RESTART_COUNT. */
  readonly instance: string;
}

/** Undefined unless `path` names a log in /var/log/pods. */
export function parsePodPath(path: string): PodPath | undefined {
  const [whole, logId = "", namespace = "", pod = "", container = "", count] = POD_PATH.exec(path) ?? [];
  if (whole === undefined) return undefined;
  const restartCount = Number(count);
  return { namespace, pod, logId, container, restartCount, instance: `${container}/${restartCount}` };
}

/** Splits `<namespace>_<pod>_<uid>`. None of the three has an underscore. */
export function splitLogId(logId: string): Readonly<Record<"namespace" | "pod" | "uid", string>> {
  const [namespace = "", pod = "", uid = ""] = logId.split("_");
  return { namespace, pod, uid };
}
