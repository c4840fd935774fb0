import { createHash } from "node:crypto";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { POSITIONS_TOPIC_PREFIX } from "../../../conf/agent/transactions.ts";
import type { TransactionLogOptions } from "../transaction-log.ts";

const TOPIC_LENGTH_MAX = 249;
const HASH_DIGITS = 16;
/** Kafka takes no colon, and refuses two topics that differ only in `.` and `_`. */
const UNFIT = /[^A-Za-z0-9.-]/g;
const LOOKS_HASHED = new RegExp(`-[0-9a-f]{${HASH_DIGITS}}$`);

/** The transactional id and the positions topic of an agent, with their defaults filled in. */
export function logOptionsOf(
  { id, positionsTopic, timeoutMs }: AgentConfig["sink"]["transactions"],
  identity: string,
): TransactionLogOptions {
  return { id: id ?? `logagent-${identity}`, positionsTopic: positionsTopic ?? topicOf(identity), timeoutMs };
}

/** An identity that has to be changed gets its hash behind it, so two identities never have one topic. */
function topicOf(identity: string): string {
  const name = POSITIONS_TOPIC_PREFIX + identity.replace(UNFIT, "-");
  if (
    name === POSITIONS_TOPIC_PREFIX + identity &&
    name.length <= TOPIC_LENGTH_MAX &&
    !LOOKS_HASHED.test(name)
  )
    return name;
  const hash = createHash("sha256").update(identity).digest("hex").slice(0, HASH_DIGITS);
  return `${name.slice(0, TOPIC_LENGTH_MAX - HASH_DIGITS - 1)}-${hash}`;
}
