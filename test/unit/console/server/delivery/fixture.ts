import { type AgentStatus, WATERMARK_FEATURE } from "../../../../../conf/diagnostics/agent-status.ts";
import { hostLists } from "../../../../../conf/fleet/host-lists.ts";
import { hostKeys } from "../../../../../conf/fleet/keys.ts";
import type { StoredWatermarks } from "../../../../../conf/fleet/watermark.ts";
import { statusOf } from "../../../ctl/fleet/status-fixture.ts";

export interface Published {
  /** The watermarks in its key. Without them, it has no key. */
  readonly topics?: Readonly<Record<string, number>>;
  readonly stored?: Partial<StoredWatermarks>;
  /** Without one, it is offline. */
  readonly status?: { readonly asOfMs: number; readonly throughMs: number } & Partial<AgentStatus>;
}

/** The keys and values of a host that has no collect config. */
export function publishedKeys(ip: string, { topics, stored, status }: Published): [string, string][] {
  const { digest } = hostLists({ ip, keys: hostKeys("/logagent", ip), groups: [] }, new Map());
  const instance = { id: "00000000000000a1", host: ip, pid: 1 };
  const keys: [string, string][] = [];
  if (topics !== undefined) {
    const list = Object.entries(topics).map(([topic, throughMs]) => ({ topic, throughMs }));
    const value = {
      state: "active",
      instance: instance.id,
      groups: [],
      digest,
      topics: list,
      gaps: [],
      ...stored,
    };
    keys.push([`/logagent/${ip}/questions/watermark`, JSON.stringify(value)]);
  }
  if (status !== undefined) {
    const { asOfMs, throughMs, ...rest } = status;
    const times = {
      asOf: new Date(asOfMs).toISOString(),
      ...(throughMs > 0 && { completeThrough: new Date(throughMs).toISOString() }),
    };
    const value = statusOf({
      ip,
      instance,
      groups: [],
      startedAt: "2020-01-01T00:00:00.000Z",
      config: { applied: 0, digest },
      features: [WATERMARK_FEATURE],
      ...times,
      ...rest,
    });
    keys.push([`/logagent/${ip}/status`, JSON.stringify(value)]);
  }
  return keys;
}
