import { z } from "zod";

/** The one scale for all formats: the first SeverityNumber of each range (OpenTelemetry Logs Data Model). */
export const LEVELS = { trace: 1, debug: 5, info: 9, warn: 13, error: 17, fatal: 21 } as const;

export const levelNameField = z.enum(["trace", "debug", "info", "warn", "error", "fatal"]);
