// @ts-nocheck: it ran once, and its libraries are no packages of ours.
// Logs by winston 3.19.0 and NestJS 12.7.2. Behind each record stands a line with the record separator.
import { ConsoleLogger } from "@nestjs/common";
import winston from "winston";

const end = () => console.log("\x1e");
const line = winston.format.printf(
  ({ timestamp, level, message, stack }) => `${timestamp} ${level}: ${message}\n${stack}`,
);
const log = winston.createLogger({
  format: winston.format.combine(winston.format.errors({ stack: true }), winston.format.timestamp(), line),
  transports: [new winston.transports.Console()],
});
const nest = new ConsoleLogger("ExceptionsHandler", { colors: false });
for (const error of [new Error("no connection"), new TypeError("select 1\n  from t\n\nwhere a")]) {
  log.error(error);
  end();
  nest.error(error.message, error.stack);
  end();
}
