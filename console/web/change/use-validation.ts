import type { Problem } from "../../protocol/api.ts";
import type { CheckResult, Draft, FileMatches, Finding, Review } from "../../protocol/change.ts";
import { useQuery } from "./use-query.ts";

/** Debounce delays. Each stage costs more than the previous one and starts after it, so it needs a longer pause. */
const DEBOUNCE_MS = { check: 200, review: 300, matches: 300 } as const;

export interface Validation {
  /** "same": the draft equals the stored value. "valid": it can be applied. */
  readonly verdict: "untouched" | "checking" | "same" | "refused" | "valid";
  /** Whether the draft is known to differ from the current stored value. */
  readonly differs: boolean;
  readonly mistakes: readonly Finding[];
  readonly warnings: readonly Finding[];
  readonly difference: CheckResult["difference"];
  readonly review: Review | undefined;
  /** Undefined until the hosts respond. */
  readonly matches: FileMatches | undefined;
  readonly problem: Problem | undefined;
}

/** Validates a draft on the server. `against` changes with the store, which triggers a new validation. */
export function useValidation(draft: Draft | undefined, against: string): Validation {
  const input = draft && { ...draft, against };
  const check = useQuery<CheckResult>("change/check", input, DEBOUNCE_MS.check);
  const checked = draft && check.value;
  const mayPass = checked?.mistakes.length === 0 && checked.difference?.length !== 0;
  const reviewed = useQuery<Review>(
    "change/review",
    check.isCurrent && mayPass ? input : undefined,
    DEBOUNCE_MS.review,
  );
  const review = mayPass ? reviewed.value : undefined;
  // The hosts are queried again only when a path changes.
  const matchesInput = review?.questions.length ? { questions: review.questions } : undefined;
  const matches = useQuery<FileMatches>("change/matches", matchesInput, DEBOUNCE_MS.matches);
  const all = (kind: "mistakes" | "warnings") => [...(checked?.[kind] ?? []), ...(review?.[kind] ?? [])];
  const verdict = (): Validation["verdict"] => {
    if (draft === undefined) return "untouched";
    if (!check.isCurrent || (mayPass && !reviewed.isCurrent)) return "checking";
    if (all("mistakes").length > 0) return "refused";
    return mayPass ? "valid" : "same";
  };
  return {
    verdict: verdict(),
    differs: check.isCurrent && checked?.difference?.length !== 0,
    mistakes: all("mistakes"),
    warnings: all("warnings"),
    difference: checked?.difference ?? null,
    review,
    matches: matches.isCurrent ? matches.value : undefined,
    problem: check.problem ?? reviewed.problem ?? matches.problem,
  };
}
