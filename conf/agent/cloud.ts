import { z } from "zod";
import { ownPath } from "./fields.ts";

/** The variables that say where a host runs. `zone_id` exists only on AWS. */
export const CLOUD_VARIABLES = ["cloud", "region", "zone", "zone_id", "instance"] as const;

/** With the source `kubernetes`, the value of a cloud variable that the node has not provided. */
export const UNKNOWN_VALUE = "unknown";

export const INSTANCE_DATA_FILE = "/run/cloud-init/instance-data.json";

export const cloudSection = z.strictObject({
  source: z
    .enum(["cloud-init", "kubernetes", "none"])
    .default("cloud-init")
    .describe(
      "`cloud-init` reads `instanceDataFile` at startup, if it exists. `kubernetes` gets the agent's Node from the API server. The agent never calls a metadata service.",
    ),
  instanceDataFile: ownPath.default(INSTANCE_DATA_FILE).describe("cloud-init's instance data file."),
});
