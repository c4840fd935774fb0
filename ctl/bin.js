#!/usr/bin/env node
import { launch } from "../base/launch.js";
import { keepCompiledCode } from "./compiled-code.js";

keepCompiledCode();
await launch({ command: "logctl", folder: "ctl" });
