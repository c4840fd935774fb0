#!/usr/bin/env node
import { holdSignals } from "../base/hold-signals.js";
import { launch } from "../base/launch.js";

holdSignals("logstore", process.argv.slice(2));
await launch({ command: "logstore", folder: "store" });
