import { z } from "zod";
import { patternField } from "./collect/common-fields.ts";

/** One of the ways to say which lines belong together, and when they are shipped although more may come. */
export const multilineField = z
  .strictObject({
    preset: z
      .enum(["java", "python", "go", "node", "dotnet", "ruby", "php"])
      .optional()
      .describe("Stack traces of a language."),
    start: patternField.optional().describe("Matches the first line of a record."),
    continuation: patternField.optional().describe("Matches a line that belongs to the one before."),
    end: patternField.optional().describe("Matches the last line of a record."),
    maxLines: z.int().min(2).max(1000).default(500).describe("More lines are shipped in marked parts."),
    maxBytes: z
      .int()
      .min(1024)
      .max(16 * 1024 * 1024)
      .default(512 * 1024)
      .describe("More bytes are shipped in marked parts; one line may have more."),
    timeoutMs: z
      .int()
      .min(100)
      .max(86_400_000)
      .default(2000)
      .describe("Without another line for so long the record is shipped as it is."),
  })
  .superRefine(({ preset, start, continuation, end }, context) => {
    const given = [preset, start, continuation, end].filter((way) => way !== undefined).length;
    if (given !== 1) {
      context.addIssue({
        code: "custom",
        message: `one of "preset", "start", "continuation" and "end" in it (${given} are given)`,
      });
    }
  });

export type Multiline = z.output<typeof multilineField>;
