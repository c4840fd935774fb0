// Imported into the process of each test file. Without a seed, fast-check picks a new one for each property.
import { isMainThread } from "node:worker_threads";
import { TEST_SEED } from "../seed.ts";

if (isMainThread) (await import("fast-check")).configureGlobal({ seed: TEST_SEED });
