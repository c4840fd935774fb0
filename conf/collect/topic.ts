import { z } from "zod";
import { variablesIn, withoutVariables } from "./variables.ts";

const TOPIC_NAME = /^[a-zA-Z0-9._-]{1,249}$/;

/** Validates a Kafka topic name. Returns what was expected, or undefined if it is valid. */
export function expectedOfTopic(name: string): string | undefined {
  if (!TOPIC_NAME.test(name)) return "1 to 249 characters of a-z A-Z 0-9 . _ -";
  return name === "." || name === ".." ? 'a name other than "." and ".."' : undefined;
}

/** If the topic has variables, only the literal part is checked here, and the rest after interpolation. */
export const topicField = z.string().superRefine((topic, context) => {
  const hasVariables = variablesIn(topic).length > 0;
  const expected = expectedOfTopic(hasVariables ? `${withoutVariables(topic)}x` : topic);
  if (expected !== undefined) context.addIssue({ code: "custom", message: expected });
});

interface Routing {
  readonly topic: string;
  readonly routes?: readonly { readonly topic: string }[] | undefined;
}

/** The topics that an entry may write to: `topic`, and then that of each route. They may repeat. */
export function topicsOfEntry({ topic, routes = [] }: Routing): readonly string[] {
  return [topic, ...routes.map((route) => route.topic)];
}
