// Preloaded into the agent, so that `ip: auto` does not depend on the network of the machine that runs the tests. The
// fixture's address comes second: only the stored identity makes the agent choose it.
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";

const info = { family: "IPv4", netmask: "255.255.255.0", mac: "", internal: false, cidr: null } as const;
os.networkInterfaces = () => ({ eth0: ["192.0.2.9", "192.0.2.10"].map((address) => ({ ...info, address })) });
syncBuiltinESMExports();
