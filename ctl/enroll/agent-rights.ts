import { groupsFolder, type HostKeys, seenKey } from "../../conf/fleet/keys.ts";
import { prefixEnd } from "../../store/client/key-range.ts";
import type { Permission } from "../../store/client/results.ts";
import { statusKeyOf } from "../fleet/key-names.ts";

/** All that the agent with these keys does in the store. Its leases need no permission of their own. */
export function agentRights({ prefix, list, groups, questions }: HostKeys): readonly Permission[] {
  const statusKey = statusKeyOf(list);
  return [
    // A rollout stages the next value right behind a key.
    keysFrom("READ", list),
    keysFrom("READ", groups),
    // Any group may become one of its own.
    keysFrom("READ", groupsFolder(prefix)),
    // It answers `logctl plan` in the key of the question.
    keysFrom("READWRITE", questions),
    // It writes its status only if no other agent holds the key, and so it reads it too.
    oneKey("READWRITE", statusKey),
    // A second agent of the same identity shows itself here, and the first one watches for that.
    keysFrom("READWRITE", `${statusKey}/`),
    oneKey("READWRITE", seenKey(list)),
    oneKey("READWRITE", seenKey(groups)),
    keysFrom("READWRITE", seenKey(groupsFolder(prefix))),
  ];
}

function oneKey(type: Permission["type"], key: string): Permission {
  return { type, key: Buffer.from(key), rangeEnd: Buffer.alloc(0) };
}

function keysFrom(type: Permission["type"], prefix: string): Permission {
  const key = Buffer.from(prefix);
  return { type, key, rangeEnd: prefixEnd(key) };
}
