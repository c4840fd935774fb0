import type { ComponentType } from "preact";
import { useErrorBoundary, useLayoutEffect, useRef } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import { Empty, Notice, Title } from "../components/basic.tsx";
import { timeText } from "../components/format.ts";
import { ProblemNotice } from "../components/problem.tsx";
import { useCell } from "./cell.ts";
import { useHeader } from "./hooks.ts";
import { LoginForm } from "./login.tsx";
import { hrefOf, type Route, toTop, useRoute } from "./route.ts";
import { type ConnectionState, connection, isOutdated } from "./stream.ts";
import { type Tab, TopBar } from "./top-bar.tsx";

export interface ViewProps {
  readonly route: Route;
}

export interface View {
  /** Starts with a `Title`, and its elements are stacked. Remounted when the path changes, but not when the query does. */
  readonly component: ComponentType<ViewProps>;
  /** The tab to highlight. */
  readonly tab: Tab;
}

export function App({ views }: { readonly views: ReadonlyMap<string, View> }) {
  const [route, header, state] = [useRoute(), useHeader(), useCell(connection)];
  const view = views.get(route.view);
  const href = hrefOf([route.view, ...route.path]);
  useFocusAtChange(href);
  const code = state.kind === "refused" ? state.problem.code : undefined;
  const isLockedOut = code === "login" || code === "secret" || code === "refused";
  const isStale = state.kind !== "open" || header?.storeAway !== undefined;
  return (
    <>
      <TopBar tab={view?.tab} header={isLockedOut ? undefined : header} />
      <main class="stack" tabIndex={-1}>
        {code === "login" ? <LoginForm /> : <Alerts state={state} storeAway={header?.storeAway} />}
        {isLockedOut && code !== "login" && <h1 class="unseen">No access</h1>}
        {/* Stays mounted behind the login form, so that an expired session doesn't lose a draft. */}
        <div class={`view stack ${isStale ? "stale" : ""}`} hidden={isLockedOut}>
          <ErrorBoundary key={href} component={view?.component ?? NoView} route={route} />
        </div>
      </main>
    </>
  );
}

/** Explains why the page may be stale. */
function Alerts({
  state,
  storeAway,
}: {
  readonly state: ConnectionState;
  readonly storeAway: string | undefined;
}) {
  const needsReload = useCell(isOutdated);
  if (state.kind === "refused") return <ProblemNotice problem={state.problem} />;
  if (state.kind === "broken")
    return (
      <Notice tone="bad" title="Connection to the console lost" isAlert>
        Showing data from {timeText(state.sinceMs)}. Reconnecting automatically. Agents keep shipping logs
        without the console.
      </Notice>
    );
  if (storeAway !== undefined)
    return (
      <Notice tone="bad" title="The store is unavailable" isAlert>
        Showing the last known data. Reconnecting automatically. Agents keep shipping logs with their current
        config. <p class="muted small">{printable(storeAway)}</p>
      </Notice>
    );
  return needsReload ? (
    <Notice tone="busy" title="The console was updated" isAlert>
      Reload the page to use the new version.
    </Notice>
  ) : null;
}

/** An error boundary: if a view throws, the rest of the page keeps working. */
function ErrorBoundary({ component: Component, route }: Pick<View, "component"> & ViewProps) {
  const [error] = useErrorBoundary(reportError);
  if (!error) return <Component route={route} />;
  return (
    <Notice tone="bad" title="Cannot display this page" isAlert>
      Reload the page. <p class="muted small">{String(error)}</p>
    </Notice>
  );
}

function NoView() {
  return (
    <>
      <Title text="Not found" />
      <Empty title="This page does not exist">
        <a href={hrefOf(["fleet"])}>Go to Fleet</a>
      </Empty>
    </>
  );
}

/** Moves the focus to the top of a new view, as a page load would. */
function useFocusAtChange(href: string) {
  const before = useRef(href);
  useLayoutEffect(() => {
    if (before.current === href) return;
    before.current = href;
    toTop();
  }, [href]);
}
