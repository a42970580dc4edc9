// The objects of the HTTP API, under its own field names. Times are RFC 3339 text.

export interface QueueSettings {
  leaseTimeoutSeconds?: number;
  maxRetries?: number;
  unlimitedRetries?: boolean;
  retryBackoff?: { initialSeconds: number; maxSeconds: number } | null;
  deadLetterQueue?: string | null;
  /** It becomes true when the queue gains a dead-letter queue, unless the same call sets it. */
  deadLetterExpired?: boolean;
  dedupWindowSeconds?: number;
  /** With 0, the default, messages never expire. */
  retentionSeconds?: number;
  /** How long the status and the result of a finished message are kept. With 0, the default, nothing is. */
  resultRetentionSeconds?: number;
  recvRateLimit?: { intervalMicros: number; burst: number } | null;
  tenantConcurrency?: number;
  /** A new message replaces the waiting one of its group. It needs a dead-letter queue, and is fixed at creation. */
  coalesce?: "throttle" | "debounce" | null;
  paused?: boolean;
}

export type MessageState = "delayed" | "visible" | "pending" | "failed";
type Counter = `${"added" | "acked" | "nacked" | "released" | "failed" | "discarded" | "expired"}Total`;

/** The HTTP reference describes the fields that are not named here. */
type Open = Record<string, unknown>;

/** Each is absent while it is 0. */
interface OptionalStats {
  results?: number;
  resultBytes?: number;
  replacedTotal?: number;
  postponedSeconds?: number;
  ungroupedTotal?: number;
}

export interface Queue extends Open {
  name: string;
  uid: string;
  createdAt: string;
  state: "active" | "draining";
  settings: QueueSettings;
  stats: Record<MessageState | Counter | "total" | "dataBytes", number> & OptionalStats & Open;
  /** Why the queue may not behave as its settings suggest. */
  warnings?: string[];
}

export interface Tenant {
  name: string;
  waiting: number;
  pending: number;
  failed: number;
  limited?: boolean;
  waitingSince?: string;
}

export interface MovedFrom extends Open {
  queue: string;
  id?: string;
  retries?: number;
  failedBy?: string;
  reason?: string;
}

export interface MessageInfo extends Open {
  id: string;
  state: MessageState;
  retries: number;
  createdAt: string;
  /** It is absent if it is 0. */
  priority?: number;
  /** The token for `inspect`, `cancel` and `runNow`, if the call asked for `handles`. */
  handle?: string;
  visibleAt?: string;
  /** It is absent if the message never expires. */
  expiresAt?: string;
  leaseExpiresAt?: string;
  failedBy?: string;
  reason?: string;
  movedFrom?: MovedFrom;
  stableId?: string;
  /** With `firstCreatedAt`, it describes the first send of a message that has moved. */
  firstId?: string;
  firstCreatedAt?: string;
  topic?: string;
  publishId?: string;
}

/** A message that has left the queue in which a search reports it. */
export interface GoneMessage extends Open {
  id: string;
  state: "gone";
  handle?: undefined;
  stableId?: string;
  /** It is absent if the server no longer knows. Later releases may add values. */
  ended?: "acked" | "discarded" | "expired" | "dead-lettered" | "moved" | "replaced" | (string & {});
  /** It is absent for an ack. */
  endedBetween?: { from: string; to: string };
  /** Its `queue` is absent if that has been deleted. */
  movedTo?: { queue?: string; id: string };
}

export interface StatusFields {
  id: string;
  queue?: string;
  tenant?: string;
  attempts?: number;
  createdAt?: string;
  startedAt?: string;
  finishedAt?: string;
  expiresAt?: string;
  failedBy?: string;
  reason?: string;
  nextId?: string;
}

/** A message that has left a queue which keeps results. */
export interface FinishedMessage extends StatusFields, Open {
  state: "succeeded" | "failed" | "cancelled" | "expired" | "replaced" | "continued" | "moved";
  /** The size of its result. It is absent if that is 0. */
  resultBytes?: number;
}

export type Found = { queue: string; dedupUntil?: string } & (MessageInfo | GoneMessage);

export interface Trail {
  /** It has an entry for each queue that a message has been in, in order. */
  items: Found[];
  /** The publishes with the id or key. `items` has only those of their copies that are still stored. */
  publishes: { topic: string; id: string; createdAt?: string; dedupUntil?: string }[];
  /** The copies of those publishes that were discarded, expired or replaced. It is absent if none is known. */
  lostCopies?: Found[];
  /** It is true if every copy that is in neither list was acked, and absent if the server cannot tell. */
  otherCopiesAcked?: boolean;
}

export interface TopicSettings {
  dedupWindowSeconds?: number;
  /** Rejects a publish that matches no subscription. A topic without an active subscription rejects it anyway. */
  requireMatch?: boolean;
}

export interface SubscriptionSettings {
  /** Pass JSON text if the filter has integers that a JavaScript number would round. */
  filter?: Record<string, unknown> | string;
  filterOn?: "attributes" | "payload";
  snsEnvelope?: boolean;
  deadLetterQueue?: string;
  unordered?: boolean;
}

export interface Subscription extends SubscriptionSettings, Open {
  queue: string;
  state: string;
  /** The filter with its exact numbers. To change other settings, pass this as the filter. */
  filterText?: string;
  warnings?: string[];
}

export interface Topic extends Open {
  name: string;
  uid: string;
  settings: TopicSettings;
  stats: Open;
  subscriptions?: Subscription[];
}

export interface Schedule extends Open {
  name: string;
  state: "active" | "paused" | "blocked";
  /** It is true once the schedule has no tick left before its end. */
  ended?: boolean;
  /** Why it is blocked. */
  reason?: string;
  /** It is absent if it is 0. */
  priority?: number;
  tenant?: string;
  startAt?: string;
  endAt?: string;
  /** How many missed ticks it has dropped. It is absent if it is 0. */
  droppedTicks?: number;
  lastTick?: string;
  nextTicks: string[];
}

export interface Page<T> {
  items: T[];
  next?: string;
}

/** A bulk job, such as a redrive. */
export interface Job {
  id: string;
  status: "running" | "done" | "stopped" | "target_gone";
  /** How many messages it has handled. */
  done: number;
  /** How many messages had to stay, if any. */
  skipped?: number;
  /** The causes of `skipped`, in words. */
  whySkipped?: string;
}
