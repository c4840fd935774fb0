import { z } from "zod";
import { ownPath } from "./own-path.ts";

/** The section `syslog` of the agent's own file. Entries name the ports; certificates never stand in the store. */
export const syslogSection = z.strictObject({
  tls: z
    .strictObject({
      cert: ownPath
        .optional()
        .describe("PEM file of the certificate of tls:// ports. A renewed file is taken up by itself."),
      key: ownPath.optional().describe("PEM file of its key."),
      ca: ownPath
        .optional()
        .describe(
          "PEM file of authorities: each sender must show a certificate that one has signed. Absent: anybody may send.",
        ),
    })
    .prefault({}),
});
