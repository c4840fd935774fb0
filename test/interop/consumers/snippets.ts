import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { uniqueTopic } from "../../support/kafka/broker.ts";

const DOCS = path.resolve(import.meta.dirname, "../../../docs");
const PAGES = ["guides/consume.md", "reference/consumers.md"];

export interface TopicRef {
  readonly brokers: readonly string[];
  readonly topic: string;
}

/** The code block under a heading of the pages about consumers. */
export function snippet(heading: string): string {
  const sections = PAGES.flatMap((page) => readFileSync(path.join(DOCS, page), "utf8").split(/^##+ /m));
  const section = sections.find((text) => text.startsWith(`${heading}\n`));
  return (
    section?.match(/^```\w+\n(.*?)^```/ms)?.[1] ?? assert.fail(`The manual has no snippet for ${heading}`)
  );
}

/** Substitutes the broker, topic and consumer group in a program, as a user would. */
export function pointedAt(program: string, { brokers, topic }: TopicRef): string {
  return program
    .replaceAll("localhost:9092", brokers[0] ?? assert.fail("There is no broker"))
    .replaceAll(/(?<=["'=])app\b/g, topic)
    .replaceAll("my-reader", uniqueTopic("group"));
}
