import { z } from "zod";

/** The section `liveTail` of the agent's own file. It stands here and not in the store, so that nobody can send a host's lines elsewhere by a key. */
export const liveTailSection = z.strictObject({
  enabled: z
    .boolean()
    .default(true)
    .describe("Send the lines of a task to the console while somebody looks at them there."),
  hosts: z
    .array(
      z
        .string()
        .regex(
          /^(?:[A-Za-z0-9][A-Za-z0-9._-]{0,252}|\[[0-9a-fA-F:.]+\])$/,
          "a name or an address, without a port",
        ),
    )
    .max(64)
    .default([])
    .describe("Hosts on which a console may run, beside those of store.endpoints."),
});
