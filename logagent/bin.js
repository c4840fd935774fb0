#!/usr/bin/env node
import { launch } from "../base/launch.js";

// These subcommands open every log file through /proc.
await launch({ command: "logagent", folder: "logagent", linuxOnly: ["run", "preview", "take-over"] });
