// The client and worker for the spoolraft message queue.
//
// A send is retried until its outcome is known, and stores its message once. A request that could take effect twice is
// retried only if it certainly had no effect. Every error says what became of the change.

/// <reference types="node" preserve="true" />

export type {
  CallOptions,
  Cancellation,
  DeleteOptions,
  Lookup,
  ReplaceOptions,
  ScheduleDefinition,
  UpdateOptions,
} from "./admin.js";
export { Client, type ReceiveOptions, type SendOptions, type Settlement } from "./client.js";
export type { ClientOptions } from "./config.js";
export type { CancelReason, Delivery, Inspected } from "./delivery.js";
export {
  BatchError,
  NotNowError,
  OutcomeUnknownError,
  PermanentError,
  RefusedError,
  SpoolraftError,
  UnavailableError,
} from "./errors.js";
export type { Message, MessageOptions, Sent } from "./message.js";
export type { Middleware, Sending } from "./middleware.js";
export type {
  FinishedMessage,
  Found,
  GoneMessage,
  Job,
  MessageInfo,
  MessageState,
  MovedFrom,
  Queue,
  QueueSettings,
  Schedule,
  Subscription,
  SubscriptionSettings,
  Tenant,
  Topic,
  TopicSettings,
  Trail,
} from "./resources.js";
export { type MessageRef, type Output, type State, type Status, UnfinishedError, UnsuccessfulError } from "./status.js";
export type { Handler } from "./worker/handler.js";
export { runWorkers } from "./worker/signals.js";
export { Worker, type WorkerOptions } from "./worker/worker.js";
