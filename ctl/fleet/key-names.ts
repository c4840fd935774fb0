import { CONFIG_NAME } from "../../conf/fleet/keys.ts";

/** The last name of the key that an agent writes, beside those of conf/fleet/keys.ts. */
export const STATUS_KEY = "status";

/** Whether a key is a collect config: its last name says so. */
export function isConfigKey(key: string): boolean {
  return key.endsWith(`/${CONFIG_NAME}`);
}

/** The status key in the folder of an agent's other key. */
export function statusKeyOf(key: string): string {
  return key.slice(0, key.lastIndexOf("/") + 1) + STATUS_KEY;
}
