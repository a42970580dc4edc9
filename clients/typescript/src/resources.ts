// The objects of the HTTP API, under its own field names. Times are RFC 3339 text.

export interface QueueSettings {
  leaseTimeoutSeconds?: number;
  maxRetries?: number;
  unlimitedRetries?: boolean;
  retryBackoff?: { initialSeconds: number; maxSeconds: number } | null;
  deadLetterQueue?: string | null;
  deadLetterExpired?: boolean;
  dedupWindowSeconds?: number;
  retentionSeconds?: number;
  recvRateLimit?: { intervalMicros: number; burst: number } | null;
  tenantConcurrency?: number;
  paused?: boolean;
}

export type MessageState = "delayed" | "visible" | "pending" | "failed";
type Counter = `${"added" | "acked" | "nacked" | "released" | "failed" | "discarded" | "expired"}Total`;

/** The HTTP reference describes the fields that are not named here. */
type Open = Record<string, unknown>;

export interface Queue extends Open {
  name: string;
  uid: string;
  createdAt: string;
  state: "active" | "draining";
  settings: QueueSettings;
  stats: Record<MessageState | Counter | "total" | "dataBytes", number> & Open;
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
  visibleAt?: string;
  leaseExpiresAt?: string;
  failedBy?: string;
  reason?: string;
  movedFrom?: MovedFrom;
}

export interface TopicSettings {
  dedupWindowSeconds?: number;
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
  /** Why it is blocked. */
  reason?: string;
  lastTick?: string;
  nextTicks: string[];
}

export interface Page<T> {
  items: T[];
  next?: string;
}
