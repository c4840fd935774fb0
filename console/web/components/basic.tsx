/** The basic components of all views. Their styles are in style/components.css. */
import type { ComponentChildren } from "preact";
import { useEffect, useId } from "preact/hooks";
import { Icon, type Tone } from "./icon.tsx";

export type { Tone };

interface Parent {
  readonly children?: ComponentChildren;
}

/** A view's heading, also used as the document title. Children appear beside it, and actions on the right. */
export function Title({
  text,
  actions,
  children,
}: Parent & { readonly text: string; readonly actions?: ComponentChildren }) {
  useEffect(() => {
    document.title = `${text} · logagent`;
  }, [text]);
  return (
    <div class="title">
      <h1>{text}</h1>
      {children}
      {actions && <div class="actions row">{actions}</div>}
    </div>
  );
}

/** `isFlush` removes the padding for a table, which scrolls sideways on a phone. */
export function Card({
  title,
  actions,
  isFlush = false,
  children,
}: Parent & { readonly title: string; readonly actions?: ComponentChildren; readonly isFlush?: boolean }) {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <header>
        <h2 id={id}>{title}</h2>
        {actions && <div class="actions row">{actions}</div>}
      </header>
      <div class={isFlush ? "flush" : "padded"} tabIndex={isFlush ? 0 : undefined}>
        {children}
      </div>
    </section>
  );
}

/** A short status label. */
export function Badge({ tone, children }: Parent & { readonly tone: Tone }) {
  return (
    <span class={`badge ${tone}`}>
      <Icon name={tone} />
      {children}
    </span>
  );
}

/** `title` states the problem and the children give advice. `isAlert` makes screen readers announce it. */
export function Notice({
  tone,
  title,
  isAlert = false,
  children,
}: Parent & { readonly tone: Tone; readonly title: string; readonly isAlert?: boolean }) {
  return (
    <div class={`notice ${tone}`} role={isAlert ? "alert" : undefined}>
      <Icon name={tone} />
      <div>
        <strong>{title}</strong>
        {children}
      </div>
    </div>
  );
}

/** An empty state. The children explain how to get content. */
export function Empty({ title, children }: Parent & { readonly title: string }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children && <div>{children}</div>}
    </div>
  );
}

/** `what` is a noun phrase, such as "the fleet". */
export function Loading({ what }: { readonly what: string }) {
  return (
    <p class="empty loading" role="status">
      Loading {what}…
    </p>
  );
}

/** A row of {@link Stat}. */
export function Stats({ children }: Parent) {
  return <dl class="stats">{children}</dl>;
}

/** The children are a caption below the value. */
export function Stat({
  label,
  value,
  tone,
  children,
}: Parent & { readonly label: string; readonly value: string; readonly tone?: Tone | undefined }) {
  return (
    <div class={tone}>
      <dt>{label}</dt>
      <dd class="value">{value}</dd>
      {children && <dd class="muted small">{children}</dd>}
    </div>
  );
}

/** `share` is from 0 to 1. */
export function Meter({
  label,
  share,
  tone = "busy",
}: {
  readonly label: string;
  readonly share: number;
  readonly tone?: Tone;
}) {
  const percent = Math.min(100, Math.max(0, share * 100));
  return (
    <div class={`meter ${tone}`} role="img" aria-label={`${label}: ${Math.round(percent)}%`}>
      <div style={{ width: `${percent}%` }} />
    </div>
  );
}
