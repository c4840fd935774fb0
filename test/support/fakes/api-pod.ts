/** A Pod as the Kubernetes API returns it. Its UID is `uid-NAME`, and it has the container `app`. */
export function apiPod(name: string, metadata: object = {}) {
  return {
    kind: "Pod",
    metadata: { name, namespace: "shop", uid: `uid-${name}`, resourceVersion: "1", ...metadata },
    spec: { containers: [{ name: "app", image: "example.com:5000/web:1.4" }] },
    status: { phase: "Running" },
  };
}

/** The log of that pod's container, relative to the root. */
export function podLog(name: string, { namespace = "shop", logId = `uid-${name}`, container = "app" } = {}) {
  return `var/log/pods/${namespace}_${name}_${logId}/${container}/0.log`;
}

export function criLines(...lines: string[]): string {
  return lines.map((line) => `2026-12-01T09:04:05.123456789Z stdout F ${line}\n`).join("");
}
