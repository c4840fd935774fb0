// kafkajs 2.2.4 checks each connection's request queue every millisecond, also while the queue is empty
// (https://github.com/tulios/kafkajs/issues/1556). Importing this file stops that. kafkajs schedules a check itself when
// it queues a request. The patch depends on the internals of this version, which package.json pins.

// @ts-expect-error kafkajs has no types for its internal modules.
import RequestQueue from "kafkajs/src/network/requestQueue/index.js";

interface Queue {
  readonly pending: readonly unknown[];
  scheduleCheckPendingRequests(): void;
}

const prototype: Queue = RequestQueue.prototype;
const schedule = prototype.scheduleCheckPendingRequests;
prototype.scheduleCheckPendingRequests = function (this: Queue): void {
  if (this.pending.length > 0) schedule.call(this);
};
