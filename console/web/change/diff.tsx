import { printable } from "../../../base/text/printable.ts";

const TONES: Readonly<Record<string, string>> = { "+": "good", "-": "bad", "~": "warn" };

/** A diff as `logctl plan` prints it. Every line keeps its sign, so colour isn't the only cue. */
export function Diff({ lines }: { readonly lines: readonly string[] }) {
  return (
    <pre class="difference">
      {lines.map((line, index) => (
        <span key={index} class={TONES[line.trimStart().charAt(0)]}>
          {printable(line)}
        </span>
      ))}
    </pre>
  );
}
