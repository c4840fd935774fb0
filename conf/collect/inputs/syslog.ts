import { z } from "zod";
import { listenField } from "../../syslog-address.ts";

const MIB = 1024 * 1024;

/** Where an entry takes syslog messages. Certificates stand in the agent's own file, never in the store. */
export const syslogField = z.strictObject({
  listen: listenField.describe("tcp://HOST:PORT, udp://… or tls://…"),
  bufferBytes: z
    .int()
    .min(MIB)
    .max(1024 * 1024 * MIB)
    .default(256 * MIB)
    .describe("Disk for messages that have arrived and are not acknowledged yet."),
});

export type Syslog = z.output<typeof syslogField>;

/** `syslog:tcp://0.0.0.0:5514` */
export function syslogPath({ listen }: Pick<Syslog, "listen">): string {
  return `syslog:${listen}`;
}
