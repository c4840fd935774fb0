import { ChangeView } from "./change/change-view.tsx";
import { DeliveryView } from "./delivery/delivery-view.tsx";
import { FleetView } from "./fleet/fleet-view.tsx";
import { Host } from "./host/host-view.tsx";
import { Tail } from "./host/tail-view.tsx";
import { ReplayView } from "./replay/replay-view.tsx";
import type { View } from "./shell/app.tsx";
import { StoreView } from "./store/store-view.tsx";
import { TopView } from "./top/top-view.tsx";

/** By the first segment of the route. Each view imports its own style sheet. */
export const VIEWS = new Map<string, View>([
  ["host", { component: Host, tab: "fleet" }],
  ["tail", { component: Tail, tab: "fleet" }],
  ["change", { component: ChangeView, tab: "change" }],
  ["fleet", { component: FleetView, tab: "fleet" }],
  ["delivery", { component: DeliveryView, tab: "delivery" }],
  ["top", { component: TopView, tab: "top" }],
  ["replay", { component: ReplayView, tab: "replay" }],
  ["store", { component: StoreView, tab: "store" }],
]);
