import { z } from "zod";
import { variablesIn, withoutVariables } from "./collect/variables.ts";

const NAME = /^[a-zA-Z0-9._-]{1,249}$/;

/** What Kafka expects of a topic's name that it would refuse; undefined: it takes it. */
export function expectedOfTopic(name: string): string | undefined {
  if (!NAME.test(name)) return "1 to 249 characters of a-z A-Z 0-9 . _ -";
  return name === "." || name === ".." ? 'a name other than "." and ".."' : undefined;
}

/** The name of a topic. Of one with variables the rest is looked at: what they stand for is known where the lines are. */
export const topicField = z.string().superRefine((topic, context) => {
  const hasVariables = variablesIn(topic).length > 0;
  const expected = expectedOfTopic(hasVariables ? `${withoutVariables(topic)}x` : topic);
  if (expected !== undefined) context.addIssue({ code: "custom", message: expected });
});
