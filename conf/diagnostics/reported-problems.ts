/** How the problems of a task appear in a status, in the response to a tasks query, and under /tasks. */

import { z } from "zod";
import { definitionOf, type Problem, type ProblemParams } from "./problems.ts";

const problemDetailSchema = z.object({
  /** A code from problems.ts. Any string is accepted, because newer agents have more codes. */
  code: z.string(),
  /** For readers that do not know the code. */
  severity: z.string(),
  /** Copied from the problem's definition, for the same readers. */
  isInputDown: z.boolean().optional(),
  /** A future parameter type must not make the whole status unreadable. */
  params: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])).catch({}),
});

/** Fields of a task's schema. They are two lists because released readers expect `problems` to be a list of strings. */
export const problemFields = {
  /** Messages for people. */
  problems: z.array(z.string()),
  /** One for each of `problems`, in the same order. Absent: there are none, or the agent predates problem codes. */
  problemDetails: z.array(problemDetailSchema).optional(),
};

export type ProblemDetail = z.output<typeof problemDetailSchema>;
export type ReportedProblems = z.output<z.ZodObject<typeof problemFields>>;

/** `clip` truncates each string. */
export function reportProblems(
  problems: readonly Problem[],
  clip = (text: string): string => text,
): ReportedProblems {
  if (problems.length === 0) return { problems: [] };
  return {
    problems: problems.map(({ message }) => clip(message)),
    problemDetails: problems.map(({ code, params }) => ({
      code,
      severity: definitionOf(code).severity,
      ...(definitionOf(code).isInputDown && { isInputDown: true }),
      params: reportedParams(params, clip),
    })),
  };
}

/** Leaves out `reason`, which the message already contains. */
export function reportedParams(
  params: object,
  clip = (text: string): string => text,
): ProblemDetail["params"] {
  return Object.fromEntries(
    Object.entries(params as ProblemParams).flatMap(([name, value]) =>
      name === "reason" || value === undefined
        ? []
        : [[name, typeof value === "string" ? clip(value) : value]],
    ),
  );
}
