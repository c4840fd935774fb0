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
import { useQuery } from "./use-query.ts";
import { useValidation, type Validation } from "./use-validation.ts";

const OBSTACLES: Readonly<Record<Validation["verdict"], string | undefined>> = {
  untouched: "No changes to apply.",
  same: "No changes to apply.",
  checking: "Validating…",
  refused: "Fix the errors first.",
  valid: undefined,
};

export type EditorProps = ChangeMessage & {
  readonly target: Target;
  readonly stored: StoredValue;
  readonly user: string;
};

/** The editor's state: the draft, its validation, and conflicts with concurrent changes. */
export function useEditing(props: EditorProps) {
  const { target, stored, rollout, history } = props;
  const { draft, isKept, isSaved, change, discard } = useDraft(props);
  const area = useRef<HTMLTextAreaElement>(null);
  const isLocked = rollout?.isOfTarget === true;
  const against = `${stored.digest} ${history?.moments[0]?.id}`;
  const isBlank = stored.digest === null && draft.text === "";
  const validation = useValidation(isBlank || isLocked ? undefined : { target, text: draft.text }, against);
  const hasConflict = draft.seen !== stored.digest;
  // Keep the draft until the store matches it, so that it survives a rollback.
  const isDone = hasConflict && (isBlank || validation.verdict === "same");
  // Keep the conflict notice while the next keystroke is validated, or the editor below it would jump.
  const reportedConflict = useRef<StoredValue["digest"] | undefined>(undefined);
  if (hasConflict && validation.differs) reportedConflict.current = stored.digest;
  useEffect(() => void (isDone && discard()), [isDone]);
  const edit = (how: (area: HTMLTextAreaElement) => void) => {
    if (area.current !== null && !isLocked) how(area.current);
  };
  const loadOld = ({ draft: text, outcome, revision, reason }: HistoryEntry) => {
    edit((box) => replaceAll(box, text ?? ""));
    const back = `revert ${revision === null ? "the manual deletion" : `revision ${revision}`}`;
    change({ text: text ?? "", reason: outcome === "taken back" ? (reason ?? "") : back });
  };
  const drop = () => {
    edit((box) => replaceAll(box, stored.text));
    discard();
  };
  const showsConflict = hasConflict && !isLocked && reportedConflict.current === stored.digest;
  const permissionError = useQuery<ApplyPermission>("change/rights", { user: props.user }, 0).value?.lack;
  const obstacle = permissionError ?? obstacleOf(validation, { isLocked, hasConflict, showsConflict });
  const state = { draft, isKept, isSaved, isLocked, showsConflict, against, validation, obstacle };
  return { ...state, area, change, edit, loadOld, drop };
}

/** Why the draft cannot be applied now. */
function obstacleOf(
  { verdict, problem }: Validation,
  {
    isLocked,
    hasConflict,
    showsConflict,
  }: Readonly<Record<"isLocked" | "hasConflict" | "showsConflict", boolean>>,
): string | undefined {
  if (isLocked) return "A rollout of this config is in progress. Wait for it to finish, or roll it back.";
  if (verdict === "checking" && problem !== undefined) return `Cannot validate the draft. ${problem.message}`;
  if (showsConflict) return "Resolve the conflict first.";
  // Until the check returns, the concurrent change may be this user's own.
  return OBSTACLES[hasConflict ? "checking" : verdict];
}
