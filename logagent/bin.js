#!/usr/bin/env node
import { holdSignals } from "../base/hold-signals.js";
import { launch } from "../base/launch.js";

holdSignals("logagent", process.argv.slice(2));
// These subcommands open every log file through /proc.
await launch({ command: "logagent", folder: "logagent", linuxOnly: ["run", "preview", "take-over"] });
