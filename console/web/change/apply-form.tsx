import { useState } from "preact/hooks";
import type { ApplyRequest, ApplyResult } from "../../protocol/change.ts";
import { Notice } from "../components/basic.tsx";
import { countedText, sentence } from "../components/format.ts";
import { ProblemNotice } from "../components/problem.tsx";
import { useAction } from "../shell/hooks.ts";
import { toTop } from "../shell/route.ts";

/** With this many live hosts or more, a stepped rollout is preselected. */
const STEPS_FROM_HOSTS = 10;
const DEFAULT_PACE = { steps: "1%, 10%, 50%, 100%", bake: "2m" };

interface Props {
  readonly draft: Omit<ApplyRequest, "pace">;
  /** Changes whenever the store does, which allows the same draft to be submitted again. */
  readonly against: string;
  readonly liveHosts: number;
  /** Why the draft cannot be applied now. */
  readonly obstacle: string | undefined;
  readonly onReason: (reason: string) => void;
}

export function ApplyForm({ draft, against, liveHosts, obstacle, onReason }: Props) {
  const apply = useAction<ApplyRequest, ApplyResult>("change/apply");
  const [choice, choose] = useState<boolean>();
  const [pace, setPace] = useState(DEFAULT_PACE);
  const [sent, setSent] = useState<ApplyResult & { readonly mark: string }>();
  const isInSteps = choice ?? liveHosts >= STEPS_FROM_HOSTS;
  const mark = `${against} ${draft.text}`;
  const isBlocked = obstacle !== undefined || apply.isBusy || sent?.mark === mark;
  const submit = async (event: Event) => {
    event.preventDefault();
    if (isBlocked) return;
    const applied = await apply.run({ ...draft, pace: isInSteps ? pace : null });
    setSent(applied && { ...applied, mark });
    if (applied) toTop();
  };
  const paceField = (name: keyof typeof pace, label: string) => (
    <label class="field">
      {label}
      <input
        value={pace[name]}
        required
        onInput={({ currentTarget }) => setPace({ ...pace, [name]: currentTarget.value })}
      />
    </label>
  );
  const way = (label: string, inSteps: boolean) => (
    <label class="row">
      <input type="radio" name="way" checked={isInSteps === inSteps} onChange={() => choose(inSteps)} />
      {label}
    </label>
  );
  return (
    <form class="apply stack" onSubmit={submit}>
      <label class="field">
        Reason (saved in the history)
        <input
          value={draft.reason}
          maxLength={500}
          onInput={(event) => onReason(event.currentTarget.value)}
        />
      </label>
      <div class="ways" role="radiogroup" aria-label="Rollout strategy">
        {way("All at once", false)}
        {way("In steps", true)}
      </div>
      {isInSteps && (
        <div class="pace">
          {paceField("steps", "Steps")}
          {paceField("bake", "Bake time per step")}
          <p class="muted small">
            The change is rolled back automatically if updated hosts reject it, fail, lose lines, fail to
            parse them, lag or go offline.
          </p>
        </div>
      )}
      {sent?.warning && <Notice tone="warn" title={sentence(sent.warning)} />}
      <ProblemNotice problem={apply.problem} />
      <div class="row">
        <button type="submit" class="primary" disabled={isBlocked}>
          {isInSteps
            ? "Start rollout"
            : `Apply${liveHosts > 0 ? ` to ${countedText(liveHosts, "host")}` : ""}`}
        </button>
        <span class="muted">{apply.isBusy ? "Applying…" : obstacle}</span>
      </div>
    </form>
  );
}
