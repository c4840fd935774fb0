// Reads the cloud variables from the files on this host.

import { readFile, stat } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { errorCode, fileProblem } from "../../base/errors.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { type VersionedFile, versionedFile } from "../../base/fs/versioned-file.ts";
import { tryParseJson } from "../../base/text/json.ts";
import { isSection } from "../schema/coerce.ts";
import { CLOUD_VARIABLES, INSTANCE_DATA_FILE, UNKNOWN_VALUE } from "./cloud.ts";
import type { AgentConfig } from "./config.ts";

/** The file in `dataDir` that keeps the variables for a start at which their source is unavailable. */
export const CLOUD_VARIABLES_FILE = "cloud-variables.json";

const SAVED_VERSION = 1;
const INSTANCE_DATA_BYTES_MAX = 4 * 1024 * 1024;
/** A value may become part of a path. This also rejects cloud-init's "redacted for non-root user". */
const VALUE = /^\w[\w.:-]{0,127}$/;
/** What cloud-init's data sources write if they don't know a value. */
const PLACEHOLDER = /^(?:unknown|none|nocloud|iid-(?:datasource.*|ds\w+|AZURE-NODE))$/;

/** Unvalidated values. */
export type CloudFacts = { readonly [Name in (typeof CLOUD_VARIABLES)[number]]?: unknown };

type SavingConfig = Pick<AgentConfig, "kubernetes" | "machineName" | "dataDir">;

interface SavedNode {
  readonly nodeName: string;
  readonly variables: CloudFacts;
}

/** Never rejects. A host that has never had cloud-init is normal, and any other problem is a warning. */
export async function readCloudVariables(
  config: AgentConfig,
): Promise<{ readonly variables: Map<string, string>; readonly warnings: readonly string[] }> {
  const { source, instanceDataFile } = config.cloud;
  if (source === "none") return { variables: new Map(), warnings: [] };
  // The agent asks the API server in any case.
  if (source === "kubernetes") return { variables: nodeVariables(await savedFacts(config)), warnings: [] };
  try {
    return { variables: knownValues(cloudInitFacts(await readInstanceData(instanceDataFile))), warnings: [] };
  } catch (error) {
    const variables = knownValues(await savedFacts(config));
    const isNormal =
      errorCode(error) === "ENOENT" && instanceDataFile === INSTANCE_DATA_FILE && variables.size === 0;
    const warning = `Cannot read the cloud variables from ${instanceDataFile}: ${fileProblem(error)}${variables.size === 0 ? "" : "; using those of the last start"}`;
    return { variables, warnings: isNormal ? [] : [warning] };
  }
}

/** Writes the file only if it differs. Throws disk errors. */
export async function saveCloudVariables(
  config: SavingConfig,
  variables: ReadonlyMap<string, string>,
): Promise<void> {
  const facts = Object.fromEntries(variables);
  if (isDeepStrictEqual(facts, await savedFacts(config))) return;
  await savedVariablesFile(config).write({ nodeName: nodeNameOf(config), variables: facts });
}

/** Empty if the file is damaged, or is from another machine. */
async function savedFacts(config: SavingConfig): Promise<CloudFacts> {
  const saved = await savedVariablesFile(config)
    .read()
    .catch(() => undefined);
  return saved?.nodeName === nodeNameOf(config) ? saved.variables : {};
}

/** Defines every variable, so that a collect config is valid before the API server has responded. */
export function nodeVariables(facts: CloudFacts): Map<string, string> {
  const known = knownValues(facts);
  return new Map(CLOUD_VARIABLES.map((name) => [name, known.get(name) ?? UNKNOWN_VALUE]));
}

function savedVariablesFile({ dataDir }: Pick<AgentConfig, "dataDir">): VersionedFile<SavedNode> {
  return versionedFile({
    disk: nodeDisk,
    path: join(dataDir, CLOUD_VARIABLES_FILE),
    version: SAVED_VERSION,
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
  const [cloud, location] = [standard("cloud_name"), standard("region")];
  // Azure reports some regions in mixed case, and Kubernetes converts them to lower case.
  const region = cloud === "azure" && typeof location === "string" ? location.toLowerCase() : location;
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
