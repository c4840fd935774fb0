import { z } from "zod";
import { TAIL_ENDPOINT } from "../../../conf/fleet/tail-query.ts";
import type { FleetCaches } from "../fleet/fleet-cache.ts";
import { action, type ConsoleModule } from "../http/module.ts";
import { hostFeed } from "./host-feed.ts";
import { sampleLines } from "./sample-lines.ts";
import { TailEndpoint } from "./tail-endpoint.ts";
import { tailFeed } from "./tail-feed.ts";

const sampleSchema = z.object({ id: z.string(), path: z.string() });

/** The Host and Live tail views. */
export function hostModule(caches: FleetCaches): ConsoleModule {
  const endpoint = new TailEndpoint();
  return {
    feeds: {
      host: (context, params) => hostFeed(caches, context, params),
      tail: (context, params) => tailFeed(endpoint, context, params),
    },
    actions: {
      "host/sample": action(sampleSchema, (context, request) => sampleLines(endpoint, context, request)),
    },
    agentEndpoints: { [TAIL_ENDPOINT]: (request, response) => endpoint.serve(request, response) },
  };
}
