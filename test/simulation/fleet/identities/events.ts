import { History } from "../store/history.ts";
import type { Fleet } from "./fleet.ts";
import type { Server } from "./server.ts";

const SERVERS_MAX = 4;
/** The pool is small, so that addresses are soon reused by other machines. */
const ADDRESSES = [1, 2, 3, 4, 5].map((host) => `10.0.0.${host}`);
const IDENTITIES = [...ADDRESSES, "127.0.0.1", "named"];

/** Returns a description for the scenario log. */
type FleetEvent = (fleet: Fleet, server: Server) => unknown;

export const EVENTS: Readonly<Record<string, FleetEvent>> = {
  "new address": (fleet, server) => (server.address = freeAddress(fleet)),
  "no address": (_, server) => (server.address = undefined),
  "cut off": (_, server) => (server.isCutOff = !server.isCutOff),
  "clock jumps": (fleet, server) => (server.wallOffsetMs = fleet.pick([-1e11, -3_600_000, 3_600_000, 1e11])),
  kill: (fleet, server) => {
    for (const agent of fleet.agentsOn(server)) fleet.kill(agent);
  },
  restart: async (fleet, server) => {
    for (const agent of fleet.agentsOn(server)) await fleet.stop(agent);
    await fleet.start(server);
  },
  // The folder lock normally prevents this. The event models a file system on which locks do not work.
  "second agent on the folder": async (fleet, server) => {
    if (fleet.agentsOn(server).length !== 1) return;
    server.hadTwoAgents = true;
    await fleet.start(server);
  },
  clone: async (fleet, server) => {
    if (fleet.servers.length === SERVERS_MAX) return undefined;
    const clone = await server.clone(
      `m${fleet.servers.length}`,
      fleet.pick(["machineId", "hardwareId", "cards"] as const),
    );
    clone.address = freeAddress(fleet);
    fleet.servers.push(clone);
    await fleet.start(clone);
    return `${clone.name} ${clone.address}`;
  },
  "other hardware while it runs": (fleet, server) => {
    server.hardware = { ...server.hardware, hardwareId: `${server.name} ${fleet.scenario.length}` };
    server.hasMoved = true;
  },
  put: (fleet) => putList(fleet, fleet.pick(IDENTITIES)),
  "put for its address": (fleet, { address = "named" }) => putList(fleet, address),
  "put nonsense": (fleet, { address = "named" }) => fleet.store.put(configKey(address), "{"),
  delete: (fleet) => {
    const ip = fleet.pick(IDENTITIES);
    fleet.store.delete(configKey(ip));
    return ip;
  },
  compact: (fleet) => fleet.store.compact(),
  "back up": (fleet) => {
    fleet.backup = fleet.store.backup();
  },
  restore: (fleet) => {
    fleet.store = fleet.backup.backup();
  },
  wipe: (fleet) => {
    fleet.store = new History();
  },
  replace: (fleet) => {
    const { revision } = fleet.store.header;
    fleet.store = new History();
    const lists = fillStore(fleet);
    while (fleet.store.header.revision <= revision) fleet.store.put("/other", "");
    return lists;
  },
};

export function configKey(ip: string): string {
  return `/logagent/${ip}/collect_config`;
}

export function freeAddress(fleet: Fleet): string {
  return fleet.pick(ADDRESSES.filter((one) => fleet.servers.every(({ address }) => address !== one)));
}

export function fillStore(fleet: Fleet): string {
  return IDENTITIES.flatMap((ip) => (fleet.random.next() < 0.5 ? putList(fleet, ip) : [])).join();
}

/** The topic encodes the identity and the step, which makes each list recognizable. */
function putList(fleet: Fleet, ip: string): string {
  const topic = `${ip}_${fleet.scenario.length}`;
  fleet.store.put(configKey(ip), JSON.stringify([{ path: "/a.log", topic }]));
  return topic;
}
