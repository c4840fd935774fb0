import { printable } from "../../../base/text/printable.ts";
import { Badge, Card, Notice } from "../components/basic.tsx";
import { countedText } from "../components/format.ts";
import { ApplyForm } from "./apply-form.tsx";
import { EditorHead } from "./editor-head.tsx";
import { Fields } from "./fields.tsx";
import { History } from "./history.tsx";
import { titleOf } from "./links.tsx";
import { Preview } from "./preview.tsx";
import { Progress } from "./rollout.tsx";
import { Samples } from "./samples.tsx";
import { TextBox } from "./text-box.tsx";
import { addEntry, addField } from "./text-commands.ts";
import { type EditorProps, useEditing } from "./use-editing.ts";
import type { Validation } from "./use-validation.ts";
import { Volume } from "./volume.tsx";

const LIST = {
  title: "Entries",
  placeholder: "- path: /var/log/nginx/*.log\n  topic: web",
  rowsMin: 10,
  hint: "YAML or JSON. Comments are not saved.",
};
const GROUPS = {
  title: "Groups",
  placeholder: "web\neu",
  rowsMin: 5,
  hint: "One group per line, highest precedence first.",
};

export function Editor(props: EditorProps) {
  const { target, stored, history, fields = [] } = props;
  const editing = useEditing(props);
  const { draft, isKept, isSaved, isLocked, validation, change, edit, drop } = editing;
  const labels = target.kind === "groups" ? GROUPS : LIST;
  const buttons = !isLocked && (
    <>
      {isKept && (
        <button type="button" class="quiet" onClick={drop}>
          Discard
        </button>
      )}
      {labels === LIST && (
        <button type="button" onClick={() => edit(addEntry)}>
          Add entry
        </button>
      )}
    </>
  );
  return (
    <>
      <EditorHead {...props} />
      <Progress {...props} />
      {editing.showsConflict && (
        <ConflictNotice {...props} onKeep={() => change({ seen: stored.digest })} onDrop={drop} />
      )}
      <div class="editor">
        <Card title={labels.title} actions={buttons}>
          <TextBox
            {...labels}
            {...validation}
            area={editing.area}
            label={titleOf(target)}
            text={draft.text}
            isLocked={isLocked}
            onText={(text) => change({ text })}
          />
          <p class="hint muted small">
            {labels.hint} {isKept && isSaved && "Your draft is saved in this browser."}
            {!isSaved && <Badge tone="warn">Cannot save your draft in this browser</Badge>}
          </p>
        </Card>
        <Card title="Preview" actions={<Verdict {...validation} />}>
          <div class="stack">
            {!isLocked && <Preview {...validation} />}
            {!isLocked && validation.review && (
              <Volume
                draft={{ target, text: draft.text }}
                against={editing.against}
                isValid={validation.verdict === "valid"}
              />
            )}
            <ApplyForm
              draft={{ target, ...draft }}
              against={editing.against}
              liveHosts={validation.review?.alive.count ?? 0}
              obstacle={editing.obstacle}
              onReason={(reason) => change({ reason })}
            />
          </div>
        </Card>
        {labels === LIST && <Fields fields={fields} onAdd={(name) => edit((box) => addField(box, name))} />}
      </div>
      {labels === LIST && (
        <Samples
          draft={{ target, text: draft.text }}
          host={target.kind === "host" ? target.name : props.uptake?.applied.names[0]}
        />
      )}
      <History history={history} onDraft={isLocked ? undefined : editing.loadOld} />
    </>
  );
}

function Verdict({ verdict, mistakes }: Validation) {
  if (verdict === "refused") return <Badge tone="bad">{countedText(mistakes.length, "error")}</Badge>;
  return verdict === "valid" ? <Badge tone="good">valid</Badge> : null;
}

function ConflictNotice({
  stored,
  history,
  onKeep,
  onDrop,
}: EditorProps & Readonly<Record<"onKeep" | "onDrop", () => void>>) {
  const last = history?.moments.find(({ outcome }) => outcome !== "taken back");
  return (
    <Notice tone="warn" title="This config was changed while you were editing" isAlert>
      <div class="passage">
        <p>
          {last?.user && printable(`Last changed by ${last.user}${last.reason ? `: ${last.reason}` : ""}. `)}
          Applying your draft overwrites the current version, shown below. Copy anything you want to keep into
          your draft.
        </p>
        <pre class="difference">{stored.text.split("\n").map(printable).join("\n") || "(empty)"}</pre>
        <div class="row">
          <button type="button" onClick={onKeep}>
            Keep my draft
          </button>
          <button type="button" onClick={onDrop}>
            Discard my draft
          </button>
        </div>
      </div>
    </Notice>
  );
}
