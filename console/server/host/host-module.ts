import { TAIL_ENDPOINT } from "../../../conf/fleet/tail-query.ts";
import type { FleetCaches } from "../fleet/fleet-cache.ts";
import type { ConsoleModule } from "../http/module.ts";
import { hostFeed } from "./host-feed.ts";
import { TailEndpoint } from "./tail-endpoint.ts";
import { tailFeed } from "./tail-feed.ts";

/** The Host and Live tail views. */
export function hostModule(caches: FleetCaches): ConsoleModule {
  const endpoint = new TailEndpoint();
  return {
    feeds: {
      host: (context, params) => hostFeed(caches, context, params),
      tail: (context, params) => tailFeed(endpoint, context, params),
    },
    agentEndpoints: { [TAIL_ENDPOINT]: (request, response) => endpoint.serve(request, response) },
  };
}
