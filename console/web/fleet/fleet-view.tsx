import "./fleet.css";
import { useMemo, useRef } from "preact/hooks";
import { type FleetMessage, FORGET_ACTION, type ForgetHosts, type HostRow } from "../../protocol/fleet.ts";
import { Empty, Loading, Title } from "../components/basic.tsx";
import { countedText, durationText } from "../components/format.ts";
import { Pending, ProblemNotice } from "../components/problem.tsx";
import type { ViewProps } from "../shell/app.tsx";
import { useAction, useFeed, useNow } from "../shell/hooks.ts";
import { go, hrefOf } from "../shell/route.ts";
import { FilterBar, totalOf } from "./filter-bar.tsx";
import { type Filters, type FleetState, groupsOf, selectHosts, withMessage } from "./fleet-state.ts";
import { HostList } from "./host-list.tsx";
import { Trends } from "./trends.tsx";

export function FleetView({ route: { query } }: ViewProps) {
  const { state: fleet, problem } = useFeed<FleetState, FleetMessage>("fleet", (state, message) =>
    withMessage(state, message, Date.now()),
  );
  const filters = useMemo(() => {
    const named = (name: keyof Filters) => query.get(name) ?? "";
    return { state: named("state"), group: named("group"), q: named("q"), sort: named("sort") };
  }, [query]);
  const total = fleet && totalOf(fleet.counts);
  return (
    <>
      <Title text="Fleet" actions={total ? <ReportInterval everyMs={fleet.everyMs} /> : undefined}>
        {total ? <p class="muted">{verdictOf(total, fleet.counts.healthy)}</p> : null}
      </Title>
      {fleet === undefined && <Pending what="hosts" problem={problem} />}
      {fleet && problem?.code !== "store-away" && <ProblemNotice problem={problem} />}
      {total === 0 && <NoHosts />}
      {total ? <Trends samples={fleet.samples} /> : null}
      {total ? <Hosts fleet={fleet} filters={filters} /> : null}
    </>
  );
}

function Hosts({ fleet, filters }: { readonly fleet: FleetState; readonly filters: Filters }) {
  const { hasMore } = fleet;
  // A restarted stream begins with a few rows. Keep the old list meanwhile, or the scroll position is lost.
  const whole = useRef<FleetState["hosts"]>(undefined);
  if (!hasMore) whole.current = fleet.hosts;
  const hosts = whole.current ?? fleet.hosts;
  const nowMs = useNow() + fleet.skewMs;
  const { rows, counts } = useMemo(() => selectHosts(hosts, filters), [hosts, filters]);
  const groups = useMemo(() => groupsOf(hosts), [hosts]);
  const isUnfiltered = filters.group === "" && filters.q === "";
  const change = (changed: Partial<Filters>) =>
    go(hrefOf(["fleet"], { ...filters, ...changed }), { replaces: "q" in changed });
  return (
    <section class="card" aria-label="Hosts" aria-busy={hasMore}>
      <FilterBar
        filters={filters}
        counts={isUnfiltered ? fleet.counts : counts}
        groups={groups}
        onChange={change}
      />
      <p class="unseen" role="status">
        {!isUnfiltered && `${countedText(rows.length, "host")} found`}
      </p>
      {filters.state === "down" && <Forget gone={rows.filter(({ isGone }) => isGone)} />}
      {rows.length > 0 && (
        <HostList
          rows={rows}
          isComplete={whole.current !== undefined}
          nowMs={nowMs}
          sort={filters.sort}
          onSort={(sort) => change({ sort })}
        />
      )}
      {rows.length === 0 && hasMore && <Loading what="more hosts" />}
      {rows.length === 0 && !hasMore && (
        <Empty title="No matching hosts">
          <a href={hrefOf(["fleet"])}>Show all hosts</a>
        </Empty>
      )}
    </section>
  );
}

function Forget({ gone }: { readonly gone: readonly HostRow[] }) {
  const { run, isBusy, problem } = useAction<ForgetHosts, object>(FORGET_ACTION);
  if (gone.length === 0) return null;
  return (
    <div class="forget row">
      <p class="muted">
        {countedText(gone.length, "offline host has", "offline hosts have")} no config or status in the store.
        The console lists such hosts until they reconnect or you remove them. To keep later hours from waiting
        for a host, also run <code>logctl watermark --dismiss --host ID</code>.
      </p>
      <button type="button" disabled={isBusy} onClick={() => run({ ids: gone.map(({ id }) => id) })}>
        Remove {countedText(gone.length, "host")}
      </button>
      <ProblemNotice problem={problem} />
    </div>
  );
}

function ReportInterval({ everyMs }: Pick<FleetState, "everyMs">) {
  return (
    <p class="pace muted small">
      {everyMs === undefined
        ? "Hosts report on change, or every 10 min"
        : `Hosts report every ${durationText(everyMs)}`}
    </p>
  );
}

function NoHosts() {
  return (
    <div class="card">
      <Empty title="No agents yet">
        Start <code>logagent</code> on a host, with this store's URL in <code>store.endpoints</code>. The host
        appears here automatically. If an agent is running but not listed, run <code>logagent doctor</code> on
        its host.
      </Empty>
    </div>
  );
}

function verdictOf(total: number, healthy: number): string {
  const hosts = countedText(total, "host");
  if (healthy === total) return total === 1 ? `${hosts}, healthy` : `${hosts}, all healthy`;
  return `${hosts}, ${countedText(total - healthy, "needs", "need")} attention`;
}
