import { z } from "zod";
import { groupNameField } from "../../../conf/fleet/group-names.ts";
import type { Setting } from "../../../conf/fleet/keys.ts";
import { identityField } from "../../../ctl/fleet/plan/fleet-file.ts";
import type { HostSummary, Target } from "../../protocol/change.ts";

const NAMES_MAX = 8;

export const targetSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("group"), name: groupNameField }),
  z.object({ kind: z.enum(["host", "groups"]), name: identityField }),
]);

export function settingOf({ kind, name }: Target): Setting {
  if (kind === "group") return { kind: "group list", group: name };
  return { kind: kind === "host" ? "host list" : "host groups", ip: name };
}

export function targetOf(setting: Setting): Target {
  if (setting.kind === "group list") return { kind: "group", name: setting.group };
  return { kind: setting.kind === "host list" ? "host" : "groups", name: setting.ip };
}

export function summarizeHosts(ips: readonly string[]): HostSummary {
  return { count: ips.length, names: ips.slice(0, NAMES_MAX) };
}
