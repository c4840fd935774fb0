// Reads the cloud variables from the files on this host.
import { readFile, stat } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { z } from "zod";
import { errorCode, fileProblem } from "../../base/errors.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { type VersionedFile, versionedFile } from "../../base/fs/versioned-file.ts";
import { tryParseJson } from "../../base/text/json.ts";
import { isSection } from "../schema/coerce.ts";
import { CLOUD_VARIABLES, UNKNOWN_VALUE } from "./cloud.ts";
import type { AgentConfig } from "./config.ts";

/** The file in `dataDir` that keeps the variables of the Kubernetes node. */
export const NODE_LABELS_FILE = "node-labels.json";

const NODE_LABELS_VERSION = 1;
const INSTANCE_DATA_BYTES_MAX = 4 * 1024 * 1024;
/** A value may become part of a path. This also rejects cloud-init's "redacted for non-root user". */
const VALUE = /^\w[\w.:-]{0,127}$/;
/** What cloud-init's data sources write if they don't know a value. */
const PLACEHOLDER = /^(?:unknown|none|nocloud|iid-(?:datasource.*|ds\w+|AZURE-NODE))$/;

/** Unvalidated values. */
export type CloudFacts = { readonly [Name in (typeof CLOUD_VARIABLES)[number]]?: unknown };

interface SavedNode {
  readonly nodeName: string;
  readonly variables: CloudFacts;
}

/** Never rejects. A missing file is normal, and any other problem is a warning. */
export async function readCloudVariables(
  config: AgentConfig,
): Promise<{ readonly variables: Map<string, string>; readonly warnings: readonly string[] }> {
  const { source, instanceDataFile } = config.cloud;
  if (source === "none") return { variables: new Map(), warnings: [] };
  if (source === "kubernetes") {
    // The agent asks the API server in any case, and then replaces a damaged file.
    const saved = await nodeLabelsFile(config)
      .read()
      .catch(() => undefined);
    const facts = saved?.nodeName === nodeNameOf(config) ? saved.variables : {};
    return { variables: nodeVariables(facts), warnings: [] };
  }
  try {
    return { variables: knownValues(cloudInitFacts(await readInstanceData(instanceDataFile))), warnings: [] };
  } catch (error) {
    const warning = `Cannot read the cloud variables from ${instanceDataFile}: ${fileProblem(error)}`;
    return { variables: new Map(), warnings: errorCode(error) === "ENOENT" ? [] : [warning] };
  }
}

/** Defines every variable, so that a collect config is valid before the API server has responded. */
export function nodeVariables(facts: CloudFacts): Map<string, string> {
  const known = knownValues(facts);
  return new Map(CLOUD_VARIABLES.map((name) => [name, known.get(name) ?? UNKNOWN_VALUE]));
}

export function nodeLabelsFile({ dataDir }: Pick<AgentConfig, "dataDir">): VersionedFile<SavedNode> {
  return versionedFile({
    disk: nodeDisk,
    path: join(dataDir, NODE_LABELS_FILE),
    version: NODE_LABELS_VERSION,
    parse: z.object({ nodeName: z.string(), variables: z.record(z.string(), z.string()) }).parse,
  });
}

/** The kubelet also converts the host name to lower case. */
export function nodeNameOf(config: Pick<AgentConfig, "kubernetes" | "machineName">): string {
  return config.kubernetes.nodeName ?? (config.machineName ?? hostname()).toLowerCase();
}

async function readInstanceData(path: string): Promise<unknown> {
  const stats = await stat(path);
  if (!stats.isFile() || stats.size > INSTANCE_DATA_BYTES_MAX)
    throw new Error(`expected a regular file of at most ${INSTANCE_DATA_BYTES_MAX} bytes`);
  const data = tryParseJson(await readFile(path, "utf8"));
  if (!isSection(valueAt(data, "v1"))) throw new Error('expected a JSON object with the key "v1"');
  return data;
}

/** `v1` has cloud-init's standardized keys, and `ds` the data source's own. */
function cloudInitFacts(data: unknown): CloudFacts {
  const standard = (name: string) => valueAt(data, "v1", name);
  const metadata = valueAt(data, "ds", "meta-data") ?? valueAt(data, "ds", "meta_data");
  const [cloud, region] = [standard("cloud_name"), standard("region")];
  // On Azure, `availability_zone` is the fault domain. The zone gets the name that it has in AKS: eastus-1.
  const number = valueAt(metadata, "imds", "compute", "zone");
  const azureZone = number && region ? `${region}-${number}` : undefined;
  return {
    cloud,
    region,
    zone: cloud === "azure" ? azureZone : standard("availability_zone"),
    zone_id: valueAt(metadata, "placement", "availability-zone-id"),
    instance: standard("instance_id"),
  };
}

function knownValues(facts: CloudFacts): Map<string, string> {
  return new Map(
    CLOUD_VARIABLES.flatMap((name) => {
      const value = facts[name];
      return typeof value === "string" && VALUE.test(value) && !PLACEHOLDER.test(value)
        ? [[name, value]]
        : [];
    }),
  );
}

function valueAt(data: unknown, ...path: readonly string[]): unknown {
  return path.reduce((found, key) => (isSection(found) ? found[key] : undefined), data);
}
