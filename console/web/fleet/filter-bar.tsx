import { useEffect, useRef } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import { HEALTHS, type HealthCounts } from "../../protocol/fleet.ts";
import { countText } from "../components/format.ts";
import { Icon } from "../components/icon.tsx";
import { type Filters, isHealth } from "./fleet-state.ts";
import { HEALTH_STYLES } from "./health-styles.ts";

interface Props {
  readonly filters: Filters;
  readonly counts: HealthCounts;
  readonly groups: readonly string[];
  readonly onChange: (change: Partial<Filters>) => void;
}

export function FilterBar({ filters: { state, group, q }, counts, groups, onChange }: Props) {
  const search = useSlashKey();
  // The URL may name a group that no longer has hosts.
  const offered = group === "" || groups.includes(group) ? groups : [group, ...groups];
  return (
    <search class="filters">
      <fieldset class="states" aria-label="Status">
        <button type="button" aria-pressed={!isHealth(state)} onClick={() => onChange({ state: "" })}>
          All <b>{countText(totalOf(counts))}</b>
        </button>
        {HEALTHS.map((health) => {
          const { word, tone } = HEALTH_STYLES[health];
          return (
            <button
              key={health}
              type="button"
              class={counts[health] === 0 ? "none" : tone}
              aria-pressed={health === state}
              onClick={() => onChange({ state: health === state ? "" : health })}
            >
              <Icon name={tone} />
              {word} <b>{countText(counts[health])}</b>
            </button>
          );
        })}
      </fieldset>
      <input
        ref={search}
        type="search"
        aria-label="Search hosts"
        aria-keyshortcuts="/"
        placeholder="Search hosts or problems"
        spellcheck={false}
        autocapitalize="none"
        value={q}
        onInput={(event) => onChange({ q: event.currentTarget.value })}
      />
      <select
        aria-label="Group"
        value={group}
        onChange={(event) => onChange({ group: event.currentTarget.value })}
      >
        <option value="">All groups</option>
        {offered.map((name) => (
          <option key={name} value={name}>
            {printable(name)}
          </option>
        ))}
      </select>
    </search>
  );
}

export function totalOf(counts: HealthCounts): number {
  return HEALTHS.reduce((sum, health) => sum + counts[health], 0);
}

/** `/` focuses the search field. The browser's own search finds only the rendered rows. */
function useSlashKey() {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target instanceof HTMLInputElement)
        return;
      event.preventDefault();
      field.current?.focus();
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  return field;
}
