// Started by run.ts in an empty network namespace.
import { mustRun } from "../../support/namespace.ts";
import { fileFixes } from "./files.ts";
import { kafkaFixes } from "./kafka.ts";
import { storeFixes } from "./store.ts";
import { unitFixes } from "./unit.ts";

mustRun("ip", "link", "set", "lo", "up");

fileFixes();
storeFixes();
kafkaFixes();
unitFixes();
