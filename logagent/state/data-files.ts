import { join } from "node:path";
import { CLOUD_VARIABLES_FILE } from "../../conf/agent/cloud-variables.ts";
import { SINKS_FOLDER } from "../../conf/agent/sinks.ts";
import { POD_VOLUMES_FOLDER } from "../../conf/collect/pod-volumes.ts";
import { RACKS_FILE } from "../../kafka/cluster/broker-racks.ts";

/** Everything the agent writes to its data folder. See logagent/state/README.md. */
export const DATA_FILES = {
  owner: "owner.json",
  identity: "identity.json",
  lastGood: "last-good.json",
  lease: "status-lease.json",
  storeLogin: "store-login.json",
  kafkaCluster: "kafka-cluster.json",
  kafkaRacks: RACKS_FILE,
  cloudVariables: CLOUD_VARIABLES_FILE,
  watermarks: "watermarks.json",
  pods: "pods.json",
  podVolumes: POD_VOLUMES_FOLDER,
  checkpoints: "checkpoints",
  diskBuffer: "disk-buffer",
  diskBufferChecksums: "disk-buffer-checksums",
  deadLetters: "dead-letters",
  syslogBuffers: "syslog-buffers",
  sinks: SINKS_FOLDER,
} as const;

export function dataPath(dataDir: string, file: keyof typeof DATA_FILES): string {
  return join(dataDir, DATA_FILES[file]);
}
