// Prints `pos` and the value of each record, by @platformatic/kafka.
import { Consumer } from "@platformatic/kafka";

const consumer = new Consumer({
  bootstrapBrokers: ["localhost:9092"],
  clientId: "reader",
  groupId: "my-reader",
});
for await (const { headers, value } of await consumer.consume({ topics: ["app"], mode: "earliest" })) {
  const pos = [...headers].find(([name]) => String(name) === "pos")?.[1];
  for (const piece of [`${pos} `, value, "\n"]) process.stdout.write(piece);
}
