import { printable } from "../../../base/text/printable.ts";

const TONES: Readonly<Record<string, string>> = { "+": "good", "-": "bad", "~": "warn" };

/** The lines of `logctl plan`. Each has its sign, so the colour only helps. */
export function Difference({ lines }: { readonly lines: readonly string[] }) {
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
