// Started by run.ts in an empty network namespace.
import { mustRun } from "../../support/namespace.ts";
import { fileCures } from "./files.ts";
import { kafkaCures } from "./kafka.ts";
import { storeCures } from "./store.ts";
import { unitCures } from "./unit.ts";

mustRun("ip", "link", "set", "lo", "up");

fileCures();
storeCures();
kafkaCures();
unitCures();
