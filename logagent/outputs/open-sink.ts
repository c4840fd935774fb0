import { dirname, join } from "node:path";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { BrokerRacks, RACKS_FILE } from "../../kafka/cluster/broker-racks.ts";
import { AgentRack } from "./batching/agent-rack.ts";
import { BatchedSink } from "./batching/batched-sink.ts";
import { DeadLetters } from "./batching/dead-letters.ts";
import type { Destination } from "./batching/destination.ts";
import { FileDestination } from "./file.ts";
import { KafkaDestination } from "./kafka/kafka-destination.ts";
import { KafkajsDestination } from "./kafkajs/kafkajs-destination.ts";
import type { QueueDeps, SinkDeps, SinkOptions } from "./options.ts";
import { refuseClosedStandardOutput, StreamDestination } from "./stdout.ts";

/**
 * Creates the configured sink without connecting. Destination errors appear in each topic's status and are retried.
 * Throws CodedError "ENOSTDOUT" if the sink is stdout and standard output is closed.
 */
export function openSink(options: SinkOptions, given: SinkDeps): BatchedSink {
  const deps = options.type === "kafka" ? withRacks(options, given) : given;
  return new BatchedSink({
    destination: newDestination(options, deps),
    deps: { ...deps, deadLetters: openDeadLetters(options) },
    maxInFlightBytes: options.maxInFlightBytes,
  });
}

function withRacks({ clusterFile, rack }: SinkOptions, deps: SinkDeps): QueueDeps {
  const brokerRacks = new BrokerRacks(clusterFile && join(dirname(clusterFile), RACKS_FILE), deps.logger);
  return { ...deps, brokerRacks, rack: new AgentRack(rack, deps.variables) };
}

function openDeadLetters(options: SinkOptions): DeadLetters | undefined {
  const { deadLetterFolder: folder, maxDeadLetterBytes: bytesMax } = options;
  return folder === undefined ? undefined : new DeadLetters({ folder, disk: nodeDisk, bytesMax });
}

function newDestination(options: SinkOptions, deps: SinkDeps): Destination {
  switch (options.type) {
    case "kafka":
      return new KafkaDestination(options, deps);
    case "kafkajs":
      return new KafkajsDestination(options, deps);
    case "file":
      return new FileDestination({ folder: options.path, disk: nodeDisk, onOpen: deps.observer?.onOpenFile });
    case "stdout":
      refuseClosedStandardOutput();
      return new StreamDestination(process.stdout, (error) => deps.observer?.onGone?.(error));
    default:
      return options.type satisfies never;
  }
}
