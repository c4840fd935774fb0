import { z } from "zod";

/** The name of the agent config's `sink`. */
export const DEFAULT_SINK = "default";

/** A name is also a directory name, and a prefix of topics in statuses and metrics. */
export const sinkNameField = z
  .string()
  .regex(/^[a-z][a-z0-9-]{0,31}$/, "a name of 1 to 32 characters of a-z 0-9 -, starting with a letter");

export function sinksOfEntry(entry: { readonly sinks?: readonly string[] | undefined }): readonly string[] {
  return entry.sinks ?? [DEFAULT_SINK];
}

export function shipsTo(entry: Parameters<typeof sinksOfEntry>[0], sink: string): boolean {
  return sinksOfEntry(entry).includes(sink);
}

interface SinkTopic {
  readonly sink: string;
  readonly topic: string;
}

/** A topic's name in statuses and metrics. It is unambiguous, because Kafka allows no slash in a topic. */
export function qualifiedTopic({ sink, topic }: SinkTopic): string {
  return sink === DEFAULT_SINK ? topic : `${sink}/${topic}`;
}

export function splitQualifiedTopic(name: string): SinkTopic {
  const slash = name.indexOf("/");
  return { sink: slash < 0 ? DEFAULT_SINK : name.slice(0, slash), topic: name.slice(slash + 1) };
}
