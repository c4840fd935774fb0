import { useEffect, useRef } from "preact/hooks";
import type {
  ApplyPermission,
  ChangeMessage,
  HistoryEntry,
  StoredValue,
  Target,
} from "../../protocol/change.ts";
import { replaceAll } from "./text-commands.ts";
import { useDraft } from "./use-draft.ts";
import { useAnswer } from "./use-query.ts";
import { type Judgement, useJudgement } from "./use-validation.ts";

const OBSTACLES: Readonly<Record<Judgement["verdict"], string | undefined>> = {
  untouched: "Nothing is changed yet.",
  same: "Nothing is changed yet.",
  checking: "Checking…",
  refused: "Mend the mistakes first.",
  sound: undefined,
};

export type Edited = ChangeMessage & {
  readonly target: Target;
  readonly stored: StoredValue;
  readonly user: string;
};

/** The editor's state: the draft, its validation, and conflicts with concurrent changes. */
export function useEditing(props: Edited) {
  const { target, stored, rollout, history } = props;
  const { draft, isKept, isSaved, change, discard } = useDraft(props);
  const area = useRef<HTMLTextAreaElement>(null);
  const isLocked = rollout?.isOfTarget === true;
  const against = `${stored.digest} ${history?.moments[0]?.id}`;
  const isBlank = stored.digest === null && draft.text === "";
  const judgement = useJudgement(isBlank || isLocked ? undefined : { target, text: draft.text }, against);
  const isOvertaken = draft.seen !== stored.digest;
  // Keep the draft until the store matches it, so that it survives a rollback.
  const isDone = isOvertaken && (isBlank || judgement.verdict === "same");
  // Keep the conflict notice while the next keystroke is validated, or the editor below it would jump.
  const toldOf = useRef<StoredValue["digest"] | undefined>(undefined);
  if (isOvertaken && judgement.differs) toldOf.current = stored.digest;
  useEffect(() => void (isDone && discard()), [isDone]);
  const edit = (how: (area: HTMLTextAreaElement) => void) => {
    if (area.current !== null && !isLocked) how(area.current);
  };
  const takeOld = ({ draft: text, outcome, revision, reason }: HistoryEntry) => {
    edit((box) => replaceAll(box, text ?? ""));
    const back = `back to before ${revision === null ? "the deletion by hand" : `revision ${revision}`}`;
    change({ text: text ?? "", reason: outcome === "taken back" ? (reason ?? "") : back });
  };
  const drop = () => {
    edit((box) => replaceAll(box, stored.text));
    discard();
  };
  const showsOther = isOvertaken && !isLocked && toldOf.current === stored.digest;
  const lack = useAnswer<ApplyPermission>("change/rights", { user: props.user }, 0).value?.lack;
  const obstacle = lack ?? obstacleOf(judgement, { isLocked, isOvertaken, showsOther });
  const state = { draft, isKept, isSaved, isLocked, showsOther, against, judgement, obstacle };
  return { ...state, area, change, edit, takeOld, drop };
}

/** Why the draft cannot be applied now. */
function obstacleOf(
  { verdict, problem }: Judgement,
  { isLocked, isOvertaken, showsOther }: Readonly<Record<"isLocked" | "isOvertaken" | "showsOther", boolean>>,
): string | undefined {
  if (isLocked) return "A rollout is changing this. Wait for its end, or take it back.";
  if (verdict === "checking" && problem !== undefined) return `It cannot be checked now. ${problem.message}`;
  if (showsOther) return "Look at the other change first.";
  // Until the check returns, the concurrent change may be this user's own.
  return OBSTACLES[isOvertaken ? "checking" : verdict];
}
