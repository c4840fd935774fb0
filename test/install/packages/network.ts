import { mustRun } from "../../support/namespace.ts";
import { ADDRESS } from "./cases/units.ts";

/** Sets up an empty network namespace. An agent without `ip` waits for an address other than the loopback's. */
export function setUpNetwork(): void {
  mustRun("ip", "link", "set", "lo", "up");
  mustRun("ip", "link", "add", "card0", "up", "type", "veth", "peer", "name", "card1");
  mustRun("ip", "link", "set", "card1", "up");
  mustRun("ip", "address", "add", `${ADDRESS}/24`, "dev", "card0");
}
