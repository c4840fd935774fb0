import { compileGlob, GlobError } from "../../../base/patterns/glob.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { type FieldIssue, fieldName, shownValue } from "../../../conf/schema/field-issues.ts";

/** Reports the patterns in `allow` that do not compile. */
export function allowIssues({ allow }: Pick<AgentConfig, "allow">): readonly FieldIssue[] {
  return allow.flatMap((pattern, index): readonly FieldIssue[] => {
    try {
      compileGlob(pattern, { dot: true });
      return [];
    } catch (error) {
      if (!(error instanceof GlobError)) throw error;
      const path = ["allow", index];
      return [{ path, sentence: `field "${fieldName(path)}" is ${shownValue(pattern)}: ${error.why}` }];
    }
  });
}
