import type { Clock } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";

/** Time, chance and the log, as every part of a proxy gets them. */
export interface World {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}
