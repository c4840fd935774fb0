import { AlarmType } from "../../proto/gen/rpc.ts";

/** "NOSPACE" or "CORRUPT" (rpc.proto AlarmType). Undefined for an unknown type. */
export function alarmName(type: AlarmType): string | undefined {
  return Object.entries(AlarmType).find(([, known]) => known === type)?.[0];
}
