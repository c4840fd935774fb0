import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import type { FileMetadata, MetadataSource } from "../task/file-settings.ts";
import type { DockerSource } from "./docker-source.ts";
import type { PodSource } from "./pod-source.ts";

/** cri-dockerd sets this label to the container's symlink in /var/log/pods. */
const LOG_PATH_LABEL = "io.kubernetes.container.logpath";

/** Adds pod metadata to those logs in Docker's directory whose containers belong to a pod. */
export class DockerPodSource implements MetadataSource {
  readonly #docker: DockerSource;
  readonly #openPods: () => PodSource;
  /** Opened for the first pod, so that a host without Kubernetes starts no watch. */
  #pods: PodSource | undefined;
  /** By the container's metadata. Later stages cache their work by the identity of the result. */
  readonly #merged = new WeakMap<FileMetadata, Readonly<Record<"pod" | "both", FileMetadata>>>();

  constructor(docker: DockerSource, openPods: () => PodSource) {
    this.#docker = docker;
    this.#openPods = openPods;
  }

  get decidesRules(): boolean {
    return this.#docker.decidesRules;
  }

  get problems(): readonly Problem[] {
    return [...this.#docker.problems, ...(this.#pods?.problems ?? [])];
  }

  lookUp(path: string, mayWait: boolean): FileMetadata | "waiting" | "excluded" {
    const container = this.#docker.lookUp(path);
    const podPath = container.metadata?.docker?.labels[LOG_PATH_LABEL];
    if (podPath === undefined) return container;
    this.#pods ??= this.#openPods();
    const pod = this.#pods.lookUp(podPath, mayWait);
    if (pod === "excluded") this.#merged.delete(container);
    if (typeof pod === "string") return pod;
    const known = this.#merged.get(container);
    if (known?.pod === pod) return known.both;
    // The cache forgets a deleted pod even if its lines still wait for the sink, because no checkpoint's path names it.
    const isForgotten = pod.metadata?.kubernetes?.uid === undefined;
    if (known !== undefined && isForgotten) return known.both;
    const both = { ...pod, metadata: { ...pod.metadata, ...container.metadata } };
    this.#merged.set(container, { pod, both });
    return both;
  }

  async close(): Promise<void> {
    await this.#pods?.close();
  }
}
