import type { RefObject } from "preact";
import { useId } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import type { Findings } from "../../protocol/change.ts";
import { sentence } from "../components/format.ts";
import { Icon } from "../components/icon.tsx";
import { breakLine, goToLine } from "./text-commands.ts";

interface Props extends Findings {
  readonly area: RefObject<HTMLTextAreaElement | null>;
  readonly label: string;
  readonly text: string;
  readonly placeholder: string;
  readonly rowsMin: number;
  readonly isLocked: boolean;
  readonly onText: (text: string) => void;
}

/** A native textarea, so that keys, undo and screen readers work as usual, with line numbers and markers for findings. */
export function TextBox({
  area,
  label,
  text,
  placeholder,
  rowsMin,
  isLocked,
  mistakes,
  warnings,
  onText,
}: Props) {
  const id = useId();
  const lines = text.split("\n").length;
  const findings = [
    ...mistakes.map((one) => ({ ...one, tone: "bad" as const })),
    ...warnings.map((one) => ({ ...one, tone: "warn" as const })),
  ];
  const marks = new Map(
    findings.toReversed().flatMap(({ line, tone }) => (line === null ? [] : [[line, tone]])),
  );
  return (
    <>
      <div class="text-box">
        <div>
          {[...marks].map(([line, tone]) => (
            <div key={line} class={`mark ${tone}`} style={{ "--line-number": Math.min(line, lines) }} />
          ))}
          <pre aria-hidden="true">{Array.from({ length: lines }, (_, index) => index + 1).join("\n")}</pre>
          <textarea
            ref={area}
            aria-label={label}
            aria-describedby={id}
            aria-invalid={mistakes.length > 0}
            value={text}
            placeholder={placeholder}
            rows={Math.max(rowsMin, lines + 1)}
            readOnly={isLocked}
            wrap="off"
            spellcheck={false}
            autocapitalize="none"
            autocomplete="off"
            onInput={(event) => onText(event.currentTarget.value)}
            onKeyDown={(event) => {
              if (event.key !== "Enter" || event.isComposing || isLocked) return;
              event.preventDefault();
              breakLine(event.currentTarget);
            }}
          />
        </div>
      </div>
      <ul id={id} class="draft-findings" aria-live="polite">
        {findings.map(({ line, text, tone }) => (
          <li key={`${line} ${text}`} class={tone}>
            <Icon name={tone} />
            <span class="unseen">{tone === "bad" ? "Error: " : "Warning: "}</span>
            <span>
              {line !== null && (
                <button type="button" onClick={() => area.current && goToLine(area.current, line)}>
                  Line {line}:
                </button>
              )}{" "}
              {printable(sentence(text))}
            </span>
          </li>
        ))}
      </ul>
    </>
  );
}
