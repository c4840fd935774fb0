import { useState } from "preact/hooks";
import { printable, printableLines } from "../../../base/text/printable.ts";
import { type Draft, SAMPLE_CHARACTERS_MAX, type TryResult } from "../../protocol/change.ts";
import type { SampleRequest, SampleResult } from "../../protocol/host.ts";
import { Badge, Card, Notice } from "../components/basic.tsx";
import { ProblemNotice } from "../components/problem.tsx";
import { useAction } from "../shell/hooks.ts";
import { useQuery } from "./use-query.ts";

const DEBOUNCE_MS = 400;

interface Props {
  readonly draft: Draft;
  /** The host to offer for samples. */
  readonly host: string | undefined;
}

/** Shows what the draft's rules do with pasted lines, or with lines from a host. Samples are never saved. */
export function Samples(props: Props) {
  const [isOpen, setOpen] = useState(false);
  const toggle = (
    <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
      {isOpen ? "Hide samples" : "Try on sample lines"}
    </button>
  );
  return (
    <Card title="Samples" actions={toggle}>
      {isOpen ? (
        <Trial {...props} />
      ) : (
        <p class="muted">See how an entry filters, parses and routes real lines.</p>
      )}
    </Card>
  );
}

function Trial({ draft, host }: Props) {
  const [lines, setLines] = useState("");
  const [path, setPath] = useState<string | null>(null);
  const [typedHost, setHost] = useState<string>();
  const [sampleProblem, setSampleProblem] = useState<string | null>(null);
  const sample = useAction<SampleRequest, SampleResult>("host/sample");
  const { value, problem } = useQuery<TryResult>("change/try", { ...draft, path, lines }, DEBOUNCE_MS);
  const id = (typedHost ?? host ?? "").trim();
  const fetchLines = async (event: Event) => {
    event.preventDefault();
    const result = await sample.run({ id, path: value?.path ?? "" });
    setSampleProblem(result?.problem ?? null);
    if (result?.problem === null) setLines(result.lines.join("\n").slice(0, SAMPLE_CHARACTERS_MAX));
  };
  return (
    <div class="samples stack">
      <form class="source" onSubmit={fetchLines}>
        <label class="field">
          Entry
          <select value={path ?? value?.path ?? ""} onChange={(event) => setPath(event.currentTarget.value)}>
            {value?.paths.map((one) => (
              <option key={one} value={one}>
                {printable(one)}
              </option>
            ))}
          </select>
        </label>
        <label class="field">
          Host
          <input value={typedHost ?? host ?? ""} onInput={(event) => setHost(event.currentTarget.value)} />
        </label>
        <button type="submit" disabled={sample.isBusy || id === "" || !value?.path}>
          {sample.isBusy ? "Waiting for lines…" : "Get lines"}
        </button>
      </form>
      <ProblemNotice problem={sample.problem ?? problem} />
      {[sampleProblem, value?.problem].map(
        (text) => text && <Notice key={text} tone="warn" title={printable(text)} />,
      )}
      <label class="field">
        Sample lines
        <textarea
          rows={5}
          wrap="off"
          spellcheck={false}
          maxLength={SAMPLE_CHARACTERS_MAX}
          placeholder="Paste lines, or get them from a host that runs this entry."
          value={lines}
          onInput={(event) => setLines(event.currentTarget.value)}
        />
      </label>
      {value?.records.map((stages, index) => (
        <Stages key={index} stages={stages} />
      ))}
    </div>
  );
}

function Stages({ stages }: { readonly stages: TryResult["records"][number] }) {
  return (
    <dl class="stages">
      {stages.map(({ stage, outcome, text }, index) => (
        <div key={index}>
          <dt class="muted">{stage}</dt>
          <dd>
            {outcome !== "ok" && <Badge tone={outcome === "failed" ? "bad" : "plain"}>{outcome}</Badge>}{" "}
            <samp>{printableLines(text)}</samp>
          </dd>
        </div>
      ))}
    </dl>
  );
}
