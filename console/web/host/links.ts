import { printable } from "../../../base/text/printable.ts";
import type { ListName } from "../../protocol/host.ts";
import { hrefOf } from "../shell/route.ts";

/** The editor URL for one of the lists of host `id`. */
export function editorHref(id: string, { group }: ListName): string {
  return hrefOf(group === undefined ? ["change", "host", id] : ["change", "group", group]);
}

export function groupsEditorHref(id: string): string {
  return hrefOf(["change", "groups", id]);
}

export function tailHref(id: string, path: string, search?: string): string {
  return hrefOf(["tail", id], { path, search });
}

/** "group web" or "own list". */
export function listText({ group }: ListName): string {
  return group === undefined ? "host config" : `group ${printable(group)}`;
}
