import { ensureClassArchive, type KafkaServer, publishSharedKafka, startKafka } from "../kafka/broker.ts";

let kafka: KafkaServer | undefined;

/** Runs once before the test files, in the process that starts them. */
export async function globalSetup(): Promise<void> {
  await ensureClassArchive();
  // No test kills this broker. With the short session of the others, a stall would fence it under all running tests.
  kafka = await startKafka({ settings: { "broker.session.timeout.ms": "60000" } });
  publishSharedKafka(kafka);
}

/** Runs once after the last test file. */
export async function globalTeardown(): Promise<void> {
  await kafka?.stop();
}
