// Loaded only with `cloud.source: kubernetes`.
import process from "node:process";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { backoffMs } from "../../../base/async/backoff.ts";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import { apiClient } from "../../../base/kubernetes/api-client.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import { CLOUD_VARIABLES, UNKNOWN_VALUE } from "../../../conf/agent/cloud.ts";
import {
  type CloudFacts,
  nodeNameOf,
  nodeVariables,
  saveCloudVariables,
} from "../../../conf/agent/cloud-variables.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import type { Variables } from "../../../conf/collect/variables.ts";
import { type Condition, problem } from "../../../conf/diagnostics/problems.ts";
import type { HostLists } from "../../../conf/fleet/host-lists.ts";

/** How long a collect config that needs the labels waits for the zone. */
const LABELS_GRACE_MS = 2_000;
const REQUEST_TIMEOUT_MS = 30_000;
const RETRY = { baseMs: 1_000, maxMs: 60_000 };
const ZONE_LABEL = "topology.kubernetes.io/zone";
/** A false match costs only the grace period. */
const NEEDS_LABELS = new RegExp(`"rack-aware"|\\$\\{(?:${CLOUD_VARIABLES.join("|")})\\}`, "i");

const nodeSchema = z.object({
  metadata: z.object({ labels: z.record(z.string(), z.string()).optional() }),
  spec: z.object({ providerID: z.string().optional() }).optional(),
});

export interface NodeLabelsDeps {
  readonly config: Pick<AgentConfig, "kubernetes" | "machineName" | "dataDir">;
  /** `AgentConfig.cloudVariables`. It is updated in place. */
  readonly variables: Map<string, string>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Gets the cloud variables from the agent's Kubernetes node, and saves them for the next start. */
export class NodeLabels {
  readonly #deps: NodeLabelsDeps;
  /** No values were saved, the zone is still unknown, and the grace period has not ended. */
  #isAwaited: boolean;
  /** Whether the collect config needs the labels, and whether they have changed since it was parsed. */
  #config: "independent" | "current" | "outdated" = "independent";
  #failure: string | undefined;

  constructor(deps: NodeLabelsDeps) {
    this.#deps = deps;
    this.#isAwaited = deps.variables.values().every((value) => value === UNKNOWN_VALUE);
  }

  /** A failure doesn't matter while the saved zone is in use. */
  get conditions(): readonly Condition[] {
    const reason = hasZone(this.#deps.variables) ? undefined : this.#failure;
    const node = nodeNameOf(this.#deps.config);
    return reason === undefined ? [] : [problem("node-zone-unknown", { node, reason })];
  }

  /** Call when lists are parsed. If it returns true, their entries must not start until `takeOutdated()` does. */
  holdsBack({ lists }: Pick<HostLists, "lists">): boolean {
    if (!lists.some(({ value }) => NEEDS_LABELS.test(Buffer.from(value).toString()))) return false;
    if (this.#config === "independent") this.#config = "current";
    return this.#isAwaited;
  }

  /** Returns true once if the collect config must be parsed and applied again. */
  takeOutdated(): boolean {
    if (this.#config !== "outdated") return false;
    this.#config = "independent";
    return true;
  }

  /**
   * Asks until the node has a zone, because the cloud controller manager labels a new node only after pods that
   * tolerate all taints may have started. Never rejects.
   */
  async run(signal: AbortSignal, onChange: () => void): Promise<void> {
    const { variables, clock, random, log } = this.#deps;
    const changed = () => {
      this.#isAwaited = false;
      if (this.#config === "current") this.#config = "outdated";
      onChange();
    };
    void sleepUnlessAborted(clock, LABELS_GRACE_MS, { signal }).then(() => this.#isAwaited && changed());
    for (let attempt = 0; !signal.aborted; attempt++) {
      let reason: string | undefined;
      try {
        const found = nodeVariables(await this.#fetch(signal));
        if (!hasZone(found)) reason = `it has no label ${ZONE_LABEL}`;
        // A node that registers again lacks its labels for a while.
        if (hasZone(found) || !hasZone(variables)) await this.#update(found, changed);
      } catch (error) {
        reason = errorMessage(error);
      }
      const isNew = reason !== this.#failure;
      this.#failure = reason;
      if (reason === undefined || signal.aborted) return;
      if (isNew) log.warn({ reason }, "cannot get the zone of the Kubernetes node");
      await sleepUnlessAborted(clock, backoffMs(attempt, RETRY, random), { signal });
    }
  }

  async #fetch(signal: AbortSignal): Promise<CloudFacts> {
    const { config } = this.#deps;
    const limited = AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]);
    const client = apiClient(config.kubernetes, process.env);
    let node: unknown;
    // With version 0, the API server responds from its cache.
    for await (const document of client(`nodes/${nodeNameOf(config)}`, { resourceVersion: "0" }, limited))
      node = document;
    const { data } = nodeSchema.safeParse(node);
    if (data === undefined) throw new Error("the API server's response is not a Node");
    return factsOfNode(data);
  }

  async #update(found: Variables, changed: () => void): Promise<void> {
    const { config, variables, log } = this.#deps;
    if (isDeepStrictEqual(found, variables)) return;
    // Saved first, so that a restart can't return to other values and move files to other partitions.
    await saveCloudVariables(config, found).catch((error) =>
      log.warn({ reason: errorMessage(error) }, "cannot save the node's labels"),
    );
    for (const [name, value] of found) variables.set(name, value);
    log.info(Object.fromEntries(found), "cloud variables read from the Kubernetes node");
    if (hasZone(found) || !this.#isAwaited) changed();
  }
}

function hasZone(variables: Variables): boolean {
  return variables.get("zone") !== UNKNOWN_VALUE;
}

/** A provider ID is `PROVIDER://…/INSTANCE`, such as aws:///us-east-1a/i-0123. */
function factsOfNode({ metadata: { labels = {} }, spec }: z.output<typeof nodeSchema>): CloudFacts {
  const [cloud, path] = spec?.providerID?.includes("://") ? spec.providerID.split("://") : [];
  // The ID of a VM in an Azure scale set ends with its number. Its name is SET_NUMBER.
  const instance = path
    ?.replace(/(?<=\/virtualMachineScaleSets\/[^/]+)\/virtualMachines\//i, "_")
    .split("/")
    .at(-1);
  return {
    cloud,
    region: labels["topology.kubernetes.io/region"],
    zone: labels[ZONE_LABEL],
    zone_id: labels["topology.k8s.aws/zone-id"],
    instance,
  };
}
