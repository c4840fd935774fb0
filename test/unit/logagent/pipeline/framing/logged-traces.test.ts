import { suite, test } from "node:test";
import { capturedTraces, tracesOf } from "./logged-traces.ts";
import { assertTracesAreJoined } from "./trace-property.ts";

const CAPTURED = [
  { preset: "dotnet", from: "Mono 6.8.0", file: "mono-6.8.0" },
  { preset: "ruby", from: "Ruby 3.1.2", file: "ruby-3.1.2" },
  { preset: "php", from: "PHP 8.2.37", file: "php-8.2.37" },
  { preset: "php", from: "php-fpm 8.2.37", file: "php-fpm-8.2.37" },
  { preset: "java", from: "Spring Boot", file: "spring-boot-3.3.5" },
  { preset: "python", from: "Loguru", file: "loguru-0.8.0" },
  { preset: "go", from: "zap, pkg/errors and gin", file: "go-libraries" },
  { preset: "node", from: "winston and NestJS", file: "node-libraries" },
  { preset: "php", from: "Monolog", file: "monolog-3.10.0" },
];

suite("multiline presets", () => {
  test("join the stack traces of the current Node version [slow]", () =>
    assertTracesAreJoined("node", tracesOf(process.execPath, "traces.mjs")));

  for (const { preset, from, file } of CAPTURED)
    test(`join the stack traces of ${from}`, () => assertTracesAreJoined(preset, capturedTraces(file)));
});
