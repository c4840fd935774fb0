import type { Clock } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";

export interface World {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}
