import { ChangeView } from "./change/change-view.tsx";
import type { View } from "./shell/app.tsx";

/** By the first part of their address. A view imports its own style sheet. */
export const VIEWS = new Map<string, View>([
  // One line for each view.
  ["change", { component: ChangeView, tab: "change" }],
]);
