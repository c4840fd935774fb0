/** A topic's file name, without an extension. Percent-encoding prevents path traversal and name collisions. */
export function topicFileName(topic: string): string {
  return topic.replaceAll(/[^a-zA-Z0-9._-]/g, (char) => encodeURIComponent(char).replaceAll("*", "%2A"));
}

export function outputFileName(topic: string): string {
  return `${topicFileName(topic)}.log`;
}
