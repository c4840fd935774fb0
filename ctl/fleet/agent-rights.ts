import { prefixEnd } from "../../store/client/key-range.ts";
import type { Permission } from "../../store/client/results.ts";
import { statusKeyOf } from "./agent-key.ts";

/** The agent leaves a marker below this, which says that the store has had its config key. */
const SEEN_PREFIX = "/.logagent/seen";

/** All that the agent with this config key does with keys. Its leases need no permission of their own. */
export function agentRights(configKey: string): readonly Permission[] {
  const statusKey = statusKeyOf(configKey);
  const rivals = Buffer.from(`${statusKey}/`);
  return [
    oneKey("READ", configKey),
    // It writes its status only if no other agent holds the key, and so it reads it too.
    oneKey("READWRITE", statusKey),
    // A second agent of the same identity shows itself here, and the first one watches for that.
    { type: "READWRITE", key: rivals, rangeEnd: prefixEnd(rivals) },
    oneKey("READWRITE", `${SEEN_PREFIX}${configKey}`),
  ];
}

function oneKey(type: Permission["type"], key: string): Permission {
  return { type, key: Buffer.from(key), rangeEnd: Buffer.alloc(0) };
}
