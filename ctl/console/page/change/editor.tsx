import { useEffect, useRef } from "preact/hooks";
import { printable } from "../../../../base/printable.ts";
import type { ChangeMessage, Moment, Target, Version } from "../../protocol/change.ts";
import { countedText } from "../parts/format.ts";
import { Badge, Card, Notice } from "../parts/parts.tsx";
import { ApplyForm } from "./apply-form.tsx";
import { EditorHead } from "./editor-head.tsx";
import { Effect } from "./effect.tsx";
import { Fields } from "./fields.tsx";
import { History } from "./history.tsx";
import { titleOf } from "./links.tsx";
import { Progress } from "./rollout.tsx";
import { TextBox } from "./text-box.tsx";
import { addEntry, addField, replaceAll } from "./typing.ts";
import { useDraft } from "./use-draft.ts";
import { type Judgement, useJudgement } from "./use-judgement.ts";

const LIST = {
  title: "Entries",
  placeholder: "- path: /var/log/nginx/*.log\n  topic: web",
  rowsMin: 10,
  hint: "YAML or JSON. The store keeps no comments.",
};
const GROUPS = {
  title: "Groups",
  placeholder: "web\neu",
  rowsMin: 5,
  hint: "One name in each line. An earlier group counts first.",
};

const OBSTACLES: Readonly<Record<Judgement["verdict"], string | undefined>> = {
  untouched: "Nothing is changed yet.",
  same: "Nothing is changed yet.",
  checking: "Checking…",
  refused: "Mend the mistakes first.",
  sound: undefined,
};

type Props = ChangeMessage & { readonly target: Target; readonly stored: Version; readonly user: string };

export function Editor(props: Props) {
  const { target, stored, rollout, history, fields = [] } = props;
  const { draft, isKept, isSaved, change, discard } = useDraft(props);
  const area = useRef<HTMLTextAreaElement>(null);
  const isLocked = rollout?.isOfTarget === true;
  const against = `${stored.digest} ${history?.moments[0]?.id}`;
  const isBlank = stored.digest === null && draft.text === "";
  const judgement = useJudgement(isBlank || isLocked ? undefined : { target, text: draft.text }, against);
  const isOvertaken = draft.seen !== stored.digest;
  // A draft is kept until the store says the same. So it is still there when its rollout takes itself back.
  const isDone = isOvertaken && judgement.verdict === "same";
  useEffect(() => void (isDone && discard()), [isDone]);
  const edit = (how: (area: HTMLTextAreaElement) => void) => {
    if (area.current !== null && !isLocked) how(area.current);
  };
  const takeOld = ({ draft: text, outcome, revision, reason }: Moment) => {
    edit((box) => replaceAll(box, text ?? ""));
    const back = `back to before ${revision === null ? "the deletion by hand" : `revision ${revision}`}`;
    change({ text: text ?? "", reason: outcome === "taken back" ? (reason ?? "") : back });
  };
  const drop = () => {
    edit((box) => replaceAll(box, stored.text));
    discard();
  };
  const words = target.kind === "groups" ? GROUPS : LIST;
  const obstacle = isLocked
    ? "A rollout is changing this. Wait for its end, or take it back."
    : isOvertaken
      ? "Look at the other change first."
      : judgement.problem && judgement.verdict === "checking"
        ? `It cannot be checked now. ${judgement.problem.message}`
        : OBSTACLES[judgement.verdict];
  const buttons = !isLocked && (
    <>
      {isKept && (
        <button type="button" class="quiet" onClick={drop}>
          Discard
        </button>
      )}
      {words === LIST && (
        <button type="button" onClick={() => edit(addEntry)}>
          Add an entry
        </button>
      )}
    </>
  );
  return (
    <>
      <EditorHead {...props} />
      <Progress {...props} />
      {isOvertaken && !isLocked && judgement.differs && (
        <Overtaken {...props} onKeep={() => change({ seen: stored.digest })} onDrop={drop} />
      )}
      <div class="editor">
        <Card title={words.title} actions={buttons}>
          <TextBox
            {...words}
            {...judgement}
            area={area}
            label={titleOf(target)}
            text={draft.text}
            isLocked={isLocked}
            onText={(text) => change({ text })}
          />
          <p class="hint muted small">
            {words.hint} {isKept && isSaved && "This browser keeps your draft."}
            {!isSaved && <Badge tone="warn">This browser cannot keep your draft</Badge>}
          </p>
        </Card>
        <Card title="What would change" actions={<Verdict {...judgement} />}>
          <div class="stack">
            {!isLocked && <Effect {...judgement} />}
            <ApplyForm
              draft={{ target, ...draft }}
              against={against}
              livingHosts={judgement.review?.alive.count ?? 0}
              obstacle={obstacle}
              onReason={(reason) => change({ reason })}
            />
          </div>
        </Card>
        {words === LIST && <Fields fields={fields} onAdd={(name) => edit((box) => addField(box, name))} />}
      </div>
      <History history={history} onDraft={isLocked ? undefined : takeOld} />
    </>
  );
}

function Verdict({ verdict, mistakes }: Judgement) {
  if (verdict === "refused") return <Badge tone="bad">{countedText(mistakes.length, "mistake")}</Badge>;
  return verdict === "sound" ? <Badge tone="good">checked</Badge> : null;
}

function Overtaken({
  stored,
  history,
  onKeep,
  onDrop,
}: Props & Readonly<Record<"onKeep" | "onDrop", () => void>>) {
  const last = history?.moments.find(({ outcome }) => outcome !== "taken back");
  return (
    <Notice tone="warn" title="Somebody has changed this while you were editing" isAlert>
      <div class="passage">
        <p>
          {last?.user &&
            printable(`The last change is by ${last.user}${last.reason ? `: ${last.reason}` : ""}. `)}
          Your draft would replace what the store says now. Copy into it what should stay.
        </p>
        <pre class="difference">{stored.text.split("\n").map(printable).join("\n") || "(nothing)"}</pre>
        <div class="row">
          <button type="button" onClick={onKeep}>
            Go on with my draft
          </button>
          <button type="button" onClick={onDrop}>
            Drop my draft
          </button>
        </div>
      </div>
    </Notice>
  );
}
