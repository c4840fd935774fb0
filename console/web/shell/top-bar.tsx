import { printable } from "../../../base/text/printable.ts";
import type { Header } from "../../protocol/api.ts";
import { countText } from "../components/format.ts";
import { Icon, type Tone } from "../components/icon.tsx";
import { HEALTH_STYLES } from "../fleet/health-styles.ts";
import { useCell } from "./cell.ts";
import { logOut } from "./login.tsx";
import { hrefOf } from "./route.ts";
import { switchTheme, theme } from "./theme.ts";

const TABS = {
  fleet: "Fleet",
  delivery: "Delivery",
  top: "Top",
  change: "Config",
  replay: "Replays",
  store: "Store",
} as const;
export type Tab = keyof typeof TABS;

/** Shows no tabs without a header, which means that nobody is logged in. */
export function TopBar({
  tab,
  header,
}: {
  readonly tab: Tab | undefined;
  readonly header: Header | undefined;
}) {
  const other = useCell(theme) === "dark" ? "light" : "dark";
  return (
    <header class="top">
      <button type="button" class="skip" onClick={() => document.querySelector("main")?.focus()}>
        Skip to content
      </button>
      <a class="brand" href={hrefOf(["fleet"])}>
        <svg viewBox="0 0 22 22" aria-hidden="true">
          <rect width="22" height="22" rx="5" />
          <path d="M6 7h10M6 11h6M6 15h8" />
        </svg>
        logagent
      </a>
      <nav aria-label="Views">
        {header &&
          Object.entries(TABS).map(([view, name]) => (
            <a key={view} href={hrefOf([view])} aria-current={view === tab ? "page" : undefined}>
              {name}
            </a>
          ))}
      </nav>
      <div class="signals row" role="status" aria-atomic="false">
        {header && <Signals {...header} />}
      </div>
      <div class="person row">
        {header?.user && <span class="user">{printable(header.user)}</span>}
        {header?.hasSession && (
          <button type="button" class="quiet" onClick={logOut}>
            Log out
          </button>
        )}
        <button type="button" class="quiet" aria-label={`Switch to ${other} theme`} onClick={switchTheme}>
          <Icon name="theme" />
        </button>
      </div>
    </header>
  );
}

/** Fleet-wide alerts, shown in every view. */
function Signals({ hosts, rollout }: Header) {
  const ofHosts = (state: "down" | "failing") =>
    hosts?.[state] ? (
      <Signal
        tone="bad"
        href={hrefOf(["fleet"], { state })}
        text={`${countText(hosts[state])} ${HEALTH_STYLES[state].word.toLowerCase()}`}
      />
    ) : null;
  return (
    <>
      {rollout && <Signal tone="busy" href={hrefOf(["change"])} text={`Rollout: ${rollout.percent}%`} />}
      {ofHosts("down")}
      {ofHosts("failing")}
    </>
  );
}

function Signal({ tone, href, text }: { readonly tone: Tone; readonly href: string; readonly text: string }) {
  return (
    <a class={`badge ${tone}`} href={href}>
      <Icon name={tone} />
      {text}
    </a>
  );
}
