import { appendFileSync } from "node:fs";
import path from "node:path";
import type { KafkaServer } from "../../support/kafka.ts";
import { uniqueTopic } from "../../support/kafka.ts";
import type { Rig } from "../rig/rig.ts";
import type { SimulatedHosts } from "../rig/simulated-hosts.ts";

/** No broker has this topic. */
export const TYPO = "ordres";
/** The real agents. The list of the first one has the typo. */
export const HOSTS = { behind: "10.0.1.7", well: "10.0.1.8" } as const;
const OTHER_HOSTS = 46;
const GROUPS = ["web", "web", "api"] as const;

/** A small shop: two servers with real agents that ship its orders to Kafka, among simulated ones that are well. */
export class Shop {
  readonly topic: string;
  readonly #logs: ReadonlyMap<string, string>;
  readonly #others: SimulatedHosts;
  /** In the log of each real host. */
  lines = 0;

  private constructor(topic: string, logs: ReadonlyMap<string, string>, others: SimulatedHosts) {
    this.topic = topic;
    this.#logs = logs;
    this.#others = others;
  }

  static async open(rig: Rig, kafka: KafkaServer): Promise<Shop> {
    const topic = uniqueTopic("orders");
    await kafka.createTopic(topic);
    for (const group of new Set(GROUPS))
      await rig.put(`groups/${group}/collect_config`, [{ path: `/var/log/${group}/*.log`, topic: group }]);
    const logs = new Map<string, string>();
    for (const ip of Object.values(HOSTS)) {
      const agent = await rig.startAgent(ip, { sink: { type: "kafka", brokers: kafka.brokers } });
      const file = path.join(agent.logs, "orders.log");
      appendFileSync(file, "");
      logs.set(ip, file);
      await rig.put(`${ip}/collect_config`, [{ path: file, topic: ip === HOSTS.behind ? TYPO : topic }]);
    }
    const status = (number: number) => {
      const group = GROUPS[number % GROUPS.length] ?? "";
      return { groups: [group], instance: { id: String(number), host: `${group}-${number + 1}`, pid: 1 } };
    };
    const shop = new Shop(topic, logs, await rig.simulate(OTHER_HOSTS, { status }));
    await shop.othersReport(0);
    return shop;
  }

  /** Each real host logs so many more. */
  takeOrders(count: number): void {
    const numbers = Array.from({ length: count }, (_, i) => this.lines + i + 1);
    for (const [ip, file] of this.#logs)
      appendFileSync(file, numbers.map((number) => `${orderLine(ip, number)}\n`).join(""));
    this.lines += count;
  }

  /** Their rates rise and fall with `turn`. */
  async othersReport(turn: number): Promise<void> {
    for (const [i, ip] of this.#others.ips.entries()) {
      const linesPerSecond = Math.round(
        (200 + ((i * 137) % 700)) * (1 + Math.sin(turn / 5) / 8 + Math.sin(turn * i) / 5),
      );
      await this.#others.tell(ip, { linesPerSecond });
    }
  }
}

export function orderLine(ip: string, number: number): string {
  return `${ip} order #${number} is paid: 3 items, delivery to the usual address, a receipt is on its way`;
}
