openapi: 3.1.0
info:
  title: spoolraft
  version: "1"
  summary: A replicated queue with deduplicated sends.
  description: |
    Producers send messages to a queue. Consumers receive them under a lease and then settle them.

    Each status code says whether a write happened. A 2xx means that it happened and is on disk on a quorum of nodes. Any 4xx, 503 or
    507 means that it did not happen and never will. 500 `operation_unconfirmed`, any other 5xx and a lost connection mean that it may
    have happened, so retry with the same deduplication key, the same receive key, or `repeatable=true`.

    A request header that starts with `Spooler-` and that the operation does not accept gets 400 `unknown_header`. An unknown query
    parameter gets 400. A body may have a declared length or be streamed. Every GET path also supports HEAD, and every path responds to
    OPTIONS with its methods in `Allow`. Every response has an `X-Request-Id`.

    Generated clients return the response body. To read the status or headers, such as a lease or a message id, use the
    `...WithHttpInfo`, `..._with_http_info` or `...Raw` variant of a method.
  license:
    name: Apache License 2.0
    identifier: Apache-2.0
externalDocs:
  description: The HTTP API reference.
  url: https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-api.md
servers:
  - url: /
security:
  - key: []
tags:
  - name: spools
    description: Namespaces for queues, each with its own quotas.
  - name: queues
    description: Create, update, delete and read queues.
  - name: messages
    description: Send, receive and settle messages.
  - name: results
    description: A queue can keep the status and the result of each finished message, so that its sender can wait for them.
  - name: topics
    description: A topic copies each message to the queues that subscribe to it, in one step.
  - name: schedules
    description: A schedule stores one message for each tick of a cron expression or an interval.
  - name: batches
    description: |
      Many messages per request, in JSON or in the binary format `application/vnd.spoolraft.batch`, which
      docs/reference/http-batches.md specifies. The request's `Content-Type` selects the format of both the request and the response.
  - name: channels
    description: Channels process each request once per deduplication key. Connectors name external stores for those keys.
  - name: cluster
    description: Read the cluster's status, remove nodes, transfer leadership and take backups.
  - name: keys
    description: Create, list and revoke the API keys that are stored in the cluster.
  - name: server
    description: The state of the responding node.

# Every error response, by topic. The manual's page of errors is generated from this list.
x-errors:
  Any request:
    - { status: 400, description: "The request breaks a [common rule](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-api.md#requests), or a value is out of range." }
    - { status: 400, kind: unknown_header, details: [header], description: "The request does not accept this header, which has one of our prefixes or nearly one of our names." }
    - { status: 401, kind: unauthenticated, description: "The API key is missing, unknown, revoked or expired, or there are several `Authorization` headers." }
    - { status: 402, kind: account_suspended, description: "The spool is suspended." }
    - { status: 403, kind: account_blocked, description: "The API key is blocked." }
    - { status: 403, description: "The API key lacks the [scope](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-api.md#authentication-and-scopes) or the spool, or a channel called its own cluster." }
    - { status: 404, description: "The path does not exist." }
    - { status: 404, kind: spool_not_found, description: "The spool does not exist." }
    - { status: 405, description: "The path does not support the method. `Allow` lists those that it does." }
    - { status: 408, description: "The body [arrived too slowly](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/limits.md#concurrency-and-timeouts). Retry." }
    - { status: 409, kind: would_lose, details: [loss], description: "The request has [`Prefer: no-loss`](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-queues.md#refuse-a-loss), and its change would lose something." }
    - { status: 413, kind: payload_too_large, details: [limit], description: "The body, a message or the copies of a publish exceed their [limit](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/limits.md). For copies, `limit` is `copies`." }
    - { status: 431, description: "The headers exceed 64 KiB. This response is not JSON." }
    - { status: 500, kind: operation_unconfirmed, description: "The outcome is unknown, for example because the leader changed. Retry if that is [safe](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/guarantees.md#requests-that-are-safe-to-retry), or else check the state first." }
    - { status: 503, description: "The node is overloaded or shutting down, or has another cause that the message names. Retry at any node." }
    - { status: 503, kind: no_leader, description: "The node has found no leader that serves. Retry at any node." }
    - { status: 503, kind: upgrade_pending, description: "The feature is unavailable until the [upgrade](https://github.com/spoolraft/spoolraft/blob/main/docs/operations/upgrades.md) is finished." }
    - { status: 507, kind: node_full, details: [node, limit, holder, holds, keysOf], description: "A node is [out of `memory` or `disk`](https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#when-a-node-is-full). `holder` is the queue that holds too much, and `holds` says what. With `keysOf`, only that queue or topic has too many deduplication keys." }
  Messages:
    - { status: 400, kind: dedup_disabled, description: "The send has a deduplication key or an `Idempotency-Key`, but `dedupWindowSeconds` is 0." }
    - { status: 400, kind: invalid_token, description: "The lease or handle is missing or malformed, or belongs to another spool or cluster." }
    - { status: 404, kind: message_not_found, description: "The spool has no message with this id, or the queue does not remember the deduplication key." }
    - { status: 409, kind: results_disabled, description: "The queue has no `resultRetentionSeconds`, so it keeps no status, progress or result." }
    - { status: 409, kind: dedup_in_flight, description: "Another send with the same deduplication key is in progress. Retry shortly." }
    - { status: 409, kind: call_forgotten, description: "The cluster cannot tell whether an earlier attempt of this [call](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-calls.md#rules-for-a-client) was stored. This one was not." }
    - { status: 409, kind: dedup_claimed, details: [id], description: "The deduplication key of an ack-and-send is already known. Nothing was acked. If `id` is the message you meant to send, ack the lease separately." }
    - { status: 409, kind: predecessor_failed, description: "An earlier item of the same group in this batch was rejected. Send this item again after that one." }
    - { status: 409, kind: receive_key_spent, description: "The receive key was already used, and its leases have ended. Receive with a new key." }
    - { status: 409, kind: not_delayed, description: "The message to run now is leased or has failed." }
    - { status: 409, kind: not_failed, description: "The message to recover has not failed." }
    - { status: 410, kind: stale_token, description: "The message was settled, its lease expired, or its state changed. Do not retry with this token." }
    - { status: 429, kind: rate_limited, description: "The queue or channel has reached its rate limit." }
    - { status: 503, kind: result_unreadable, description: "No reachable node has a good copy of the result or the progress of this item of a wait." }
    - { status: 507, kind: spool_full, details: [limit, max], description: "The spool has reached its quota of `messages`, `dataBytes` or `dedupKeys`." }
  Queues, jobs and spools:
    - { status: 403, kind: retention_limit, details: [maxSeconds], description: "The retention exceeds the spool's limit." }
    - { status: 403, kind: queue_limit, details: [max], description: "The spool has reached its quota of queues." }
    - { status: 403, kind: spool_limit, details: [max], description: "The cluster has 1,000 spools." }
    - { status: 403, kind: job_limit, details: [max], description: "The queue has 1,000 running jobs." }
    - { status: 404, kind: queue_not_found, details: [queue], description: "The queue does not exist. It may be the target of a move, an ack-and-send or `deadLetterQueue`." }
    - { status: 404, kind: job_not_found, description: "The job does not exist, or the queue has forgotten it." }
    - { status: 409, kind: queue_exists, description: "The queue already exists." }
    - { status: 409, kind: queue_deleting, description: "The queue is draining, so it accepts no messages and cannot be created again yet." }
    - { status: 409, kind: queue_busy, description: "It is reserved for compatibility with Spooler, and never returned." }
    - { status: 409, kind: job_exists, description: "A different job of the queue has this id." }
    - { status: 409, kind: job_running, description: "A purge without a tenant would discard the messages of a running move or recovery." }
    - { status: 409, kind: spool_exists, description: "The spool already exists." }
    - { status: 409, kind: spool_not_empty, description: "The spool has queues or topics, or a channel delivers into it. With `mode=force`, it may not be suspended yet." }
    - { status: 412, kind: queue_replaced, details: [uid], description: "The request's `uid` or `asOf` belongs to a deleted queue. The details have the current uid." }
  Topics:
    - { status: 400, kind: unreadable_payload, details: [queue], description: "The filter for this queue needs to read the payload of a publish or a schedule, which is not a JSON object. The deduplication key stays free." }
    - { status: 403, kind: topic_limit, details: [max], description: "The cluster has 10,000 topics." }
    - { status: 403, kind: subscription_limit, details: [max], description: "The topic has 100 subscriptions." }
    - { status: 404, kind: topic_not_found, details: [topic], description: "The topic does not exist." }
    - { status: 404, kind: subscription_not_found, description: "The queue is not subscribed." }
    - { status: 409, kind: topic_exists, description: "The topic exists with other settings." }
    - { status: 409, kind: no_subscription, description: "The topic has no active subscription, or it has `requireMatch` and none matches." }
    - { status: 412, kind: topic_replaced, details: [uid], description: "The request's `uid` belongs to a deleted topic." }
  Schedules:
    - { status: 403, kind: schedule_limit, details: [max], description: "The cluster has 100,000 schedules, or the spool has reached its `maxSchedules`." }
    - { status: 404, kind: schedule_not_found, description: "The spool has no such schedule." }
  Cluster and API keys:
    - { status: 403, kind: key_limit, details: [max], description: "The cluster stores 1,000 API keys." }
    - { status: 409, kind: key_name_taken, description: "Another API key has this name." }
    - { status: 404, kind: key_not_found, description: "The cluster stores no API key with this id. The key may be in a key file." }
    - { status: 404, kind: sqs_keys_disabled, description: "The node was started without `--sqs-keys`." }
    - { status: 404, kind: node_not_found, details: [node], description: "The cluster has no such node or instance." }
    - { status: 409, kind: no_majority_left, details: [node], description: "After the removal, the healthy voters could not form a quorum." }
    - { status: 409, kind: last_voter, details: [node], description: "The node is the only voter." }
    - { status: 409, kind: no_successor, details: [node], description: "No other node can take over leadership." }
    - { status: 409, kind: not_a_voter, details: [node], description: "The chosen leader is not a voter." }
    - { status: 409, kind: node_unreachable, details: [node], description: "The chosen leader is unreachable." }
    - { status: 409, kind: node_behind, details: [node], description: "The chosen leader is not up to date." }
  Channels:
    - { status: 400, kind: invalid_config, details: [path], description: "The configuration is invalid, or would [stop a working channel](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/channels.md#change-a-channel)." }
    - { status: 400, kind: invalid_dedup_key, description: "The delivery's deduplication key is invalid." }
    - { status: 401, kind: invalid_signature, description: "The webhook signature is missing or wrong." }
    - { status: 403, kind: cross_origin, description: "A browser sent the delivery from another site." }
    - { status: 403, kind: channel_limit, details: [max], description: "The cluster has 1,000 channels." }
    - { status: 403, kind: connector_limit, details: [max], description: "The cluster has 1,000 connectors." }
    - { status: 404, kind: channel_not_found, description: "The channel does not exist." }
    - { status: 404, kind: connector_not_found, description: "The connector does not exist." }
    - { status: 409, kind: duplicate, description: "The deduplication key was already processed. Treat it as a success." }
    - { status: 409, kind: in_flight, description: "Another delivery with the key is in progress, and may still fail. Retry after `Retry-After`." }
    - { status: 422, kind: key_reused, description: "The channel has `compare_body`, and the key was used with a different body." }
    - { status: 4xx, kind: final_status, description: "An earlier delivery with the key ended with this [final status](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/channels.md#final-statuses). A new attempt needs a new key." }
    - { status: 502, kind: step_failed, description: "A step failed after the earlier steps had run. Retry with the same key." }
    - { status: 503, kind: dedup_unavailable, description: "The deduplication store is failing or being changed, and the channel's policy is `deny`." }
    - { status: 503, kind: overloaded, description: "The channel has reached its concurrency limit, or the node has no memory for a step's connection." }
    - { status: 503, kind: channel_quarantined, description: "This node cannot run the channel, whose status gives the reason." }
    - { status: 504, kind: timeout, description: "The steps took too long, and may have run in part. Retry with the same key." }

paths:
  /v1/spools:
    get:
      operationId: listSpools
      tags: [spools]
      summary: List the spools by name.
      description: Requires the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: A page of spools.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SpoolPage" }
              example: { items: [] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}:
    put:
      operationId: createSpool
      tags: [spools]
      summary: Create a spool.
      description: "Requires the scope `admin`. The body is optional."
      parameters:
        - $ref: "#/components/parameters/spoolName"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SpoolPatch" }
            example: { maxMessages: 1000000 }
      responses:
        "201":
          description: The new spool.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Spool" }
              example: &spool { name: team-a, suspended: false, maxMessages: 1000000, maxDataBytes: 0, maxDedupKeys: 0, maxQueues: 100, maxRetentionSeconds: 0, usage: { messages: 12, dataBytes: 4096, dedupKeys: 12, queues: 2 } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/SpoolConflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/NodeFull" }
    get:
      operationId: getSpool
      tags: [spools]
      summary: Get a spool and the totals of its queues.
      description: "Requires the scope `read`. Quotas and usage are shown only to administrators and keys that may peek."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The spool.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SpoolView" }
              example: { name: team-a, suspended: true, queueCount: 2 }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    patch:
      operationId: updateSpool
      tags: [spools]
      summary: Change a spool's quotas, or suspend or resume it.
      description: "Requires the scope `admin`. Omitted fields are unchanged. Lowering a size quota below the usage deletes nothing."
      parameters:
        - $ref: "#/components/parameters/spoolName"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SpoolPatch" }
            example: { suspended: true }
      responses:
        "200":
          description: The updated spool.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Spool" }
              example: *spool
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/SpoolConflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteSpool
      tags: [spools]
      summary: Delete a spool that has no queues or topics.
      description: |
        Requires the scope `admin`. No channel may deliver into it. Its schedules are deleted too, and stored API keys lose their access to it.
        With the query parameter `mode` set to `force`, a suspended spool is deleted with its queues and topics, and `default` is only emptied.
        Repeat that request after a 500.
      parameters:
        - $ref: "#/components/parameters/spoolName"
      responses:
        "204":
          description: The spool was deleted.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Uninformed-Nodes: { $ref: "#/components/headers/UninformedNodes" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/SpoolConflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/losses:
    post:
      operationId: getSpoolLosses
      tags: [spools]
      summary: Ask what a change or the deletion of a spool would delete or forget.
      description: Requires the scope `admin`. The body is that of the change. Nothing is changed.
      parameters:
        - $ref: "#/components/parameters/spoolName"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SpoolPatch" }
            example: { maxQueues: 10 }
      responses:
        "200":
          description: The losses.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Losses" }
              example: { update: [], delete: [deletes all of its schedules (2)] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues:
    get:
      operationId: listQueues
      tags: [queues]
      summary: List the queues of a spool by name.
      description: Requires the scope `read`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: A page of queues.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/QueuePage" }
              example:
                items:
                  - name: orders
                    uid: "7"
                    createdAt: "2026-01-02T03:04:05.678Z"
                    state: active
                    settings:
                      leaseTimeoutSeconds: 300
                      maxRetries: 10
                      dedupWindowSeconds: 3600
                      retentionSeconds: 0
                      effectiveRetentionSeconds: 0
                      recvRateLimit: null
                next: orders
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/stats:
    get:
      operationId: readStats
      tags: [queues]
      summary: Get the statistics of a spool and its queues.
      description: |
        Requires the scope `read`. `queueCount` and `stats` cover all queues of the spool, regardless of the filters. Counts are exact
        at the time of the read. With the header `Prefer: page-totals`, they cover only the queues of the page, which is much faster if the
        spool has thousands.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: queue
          in: query
          description: Include only this queue. May be repeated up to 1,000 times.
          style: form
          explode: true
          schema:
            type: array
            maxItems: 1000
            items: { $ref: "#/components/schemas/Name" }
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The spool's totals, and a page of queues with their statistics.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" }
            Preference-Applied: { description: Is `page-totals` if the totals cover only this page., schema: { type: string } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SpoolStats" }
              example:
                queueCount: 1
                stats: &stats
                  total: 2
                  dataBytes: 10
                  delayed: 0
                  visible: 1
                  pending: 1
                  failed: 0
                  unavailable: 0
                  addedTotal: 3
                  ackedTotal: 1
                  nackedTotal: 0
                  releasedTotal: 0
                  failedTotal: 0
                  discardedTotal: 0
                  expiredTotal: 0
                  oldestCreatedAt: "2026-01-02T03:04:06.789Z"
                  sampledAt: "2026-01-02T04:04:05.678Z"
                  startedAt: "2026-01-02T03:04:05.678Z"
                queues:
                  items:
                    - name: orders
                      uid: "7"
                      createdAt: "2026-01-02T03:04:05.678Z"
                      state: active
                      settings:
                        leaseTimeoutSeconds: 300
                        maxRetries: 10
                        dedupWindowSeconds: 3600
                        retentionSeconds: 0
                        effectiveRetentionSeconds: 0
                        recvRateLimit: null
                      stats: *stats
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/troubles:
    get:
      operationId: listTroubles
      tags: [queues]
      summary: List what is wrong with a spool and its queues.
      description: Requires the scope `read`. It also works for a suspended spool.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: queue
          in: query
          description: Include only this queue. May be repeated up to 1,000 times.
          style: form
          explode: true
          schema:
            type: array
            maxItems: 1000
            items: { $ref: "#/components/schemas/Name" }
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The troubles of the whole spool, and then those of its queues with the most severe first.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/TroubleList" }
              example:
                items:
                  - { cause: paused, severity: warning, label: paused, advice: Resume the queue to deliver its messages., queueCount: 1, queues: [{ name: orders, count: 12 }] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/history:
    get:
      operationId: readHistory
      tags: [queues]
      summary: Get past statistics of a spool and its queues.
      description: |
        Requires the scope `read`. Each statistic is a list with one value for each time in `sampledAt`. History is kept in memory, so
        it starts again once all nodes have restarted, and it has gaps for times when the node was isolated.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: queue
          in: query
          description: Also include this queue. May be repeated up to 100 times.
          style: form
          explode: true
          schema:
            type: array
            maxItems: 100
            items: { $ref: "#/components/schemas/Name" }
        - name: period
          in: query
          description: The last hour, sampled every 15 seconds, or the last day, sampled every 10 minutes.
          schema: { type: string, enum: [hour, day], default: hour }
      responses:
        "200":
          description: The history of the whole spool and of the requested queues.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/History" }
              example:
                intervalSeconds: 15
                sampledAt: ["2026-01-02T03:04:00.678Z", "2026-01-02T03:04:15.678Z"]
                stats: &past
                  total: [0, 2]
                  visible: [0, 1]
                  pending: [0, 0]
                  failed: [0, 1]
                  addedTotal: [0, 3]
                  ackedTotal: [0, 1]
                  oldestAgeSeconds: [0, 12]
                queues:
                  items:
                    - name: orders
                      uid: "7"
                      stats: *past
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}:
    put:
      operationId: createQueue
      tags: [queues]
      summary: Create a queue.
      description: |
        Requires the scope `admin`. The body may contain settings, be `{}` or be absent. An omitted setting has its default. An
        existing queue gets 409 `queue_exists`, even with the same settings.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SettingsPatch" }
            example: { dedupWindowSeconds: 3600 }
      responses:
        "201":
          description: The new queue.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Queue" }
              example: &queue
                name: orders
                uid: "7"
                createdAt: "2026-01-02T03:04:05.678Z"
                state: active
                settings:
                  leaseTimeoutSeconds: 300
                  maxRetries: 10
                  dedupWindowSeconds: 3600
                  retentionSeconds: 0
                  effectiveRetentionSeconds: 0
                  recvRateLimit: { intervalMicros: 1000000, burst: 10 }
                stats: *stats
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/NodeFull" }
    get:
      operationId: getQueue
      tags: [queues]
      summary: Get a queue.
      description: "Requires the scope `read`. With `Prefer: causes`, the response also says why the queue's messages wait."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The queue.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Queue" }
              example: *queue
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    patch:
      operationId: updateQueue
      tags: [queues]
      summary: Change a queue's settings.
      description: |
        Requires the scope `admin`. The body must have at least one setting, and omitted settings are unchanged. Lease and retry
        settings apply from the next delivery, renewal or nack. Retention applies immediately. Changing `dedupWindowSeconds` forgets
        all of the queue's deduplication keys.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: uid
          in: query
          description: Update the queue only if it has this uid, and so has not been recreated.
          schema: { type: string, minLength: 1, maxLength: 64 }
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SettingsPatch" }
            example: { maxRetries: 10 }
      responses:
        "200":
          description: The updated queue.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Queue" }
              example: *queue
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "412": { $ref: "#/components/responses/Replaced" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteQueue
      tags: [queues]
      summary: Delete a queue immediately or once it is empty.
      description: |
        Requires the scope `admin`. `force` deletes the queue with its messages and deduplication keys, even if it is draining. `drain`
        rejects new sends and deletes the queue as soon as it is empty. Failed messages and kept results count as messages.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: mode
          in: query
          required: true
          schema: { type: string, enum: [force, drain] }
        - name: uid
          in: query
          description: Delete the queue only if it has this uid, so that a retry cannot delete a recreated queue.
          schema: { type: string, minLength: 1, maxLength: 64 }
      responses:
        "202":
          description: The queue was deleted or is draining.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "412": { $ref: "#/components/responses/Replaced" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/losses:
    post:
      operationId: getQueueLosses
      tags: [queues]
      summary: Ask what a change or the deletion of a queue would delete or forget.
      description: Requires the scope `admin`. The body is that of the change. Nothing is changed.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SettingsPatch" }
            example: { maxRetries: 3 }
      responses:
        "200":
          description: The losses.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Losses" }
              example: { update: [], delete: [deletes all of its messages (200 now)] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/messages:
    get:
      operationId: listMessages
      tags: [messages]
      summary: List the messages of a queue, oldest first, without their payloads.
      description: |
        Requires the scope `read`. The request also accepts the query parameter `group`, which lists only that group of the `tenant`, or of the messages without one, and
        the query parameter `reason` or the query parameter `reasonContains`, as in `listReasons`. They are not among the parameters below,
        because a new one would change the signature of generated methods.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: state
          in: query
          schema: { $ref: "#/components/schemas/MessageState" }
        - $ref: "#/components/parameters/limit"
        - name: after
          in: query
          description: The `next` value of the previous page. An id of another queue gets 400.
          schema: { type: string, pattern: "^([1-9][0-9]*-[1-9][0-9]*)?$" }
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/consistency"
        - name: tenant
          in: query
          description: Lists only this tenant's messages.
          schema: { $ref: "#/components/schemas/TenantName" }
      responses:
        "200":
          description: A page of messages.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MessagePage" }
              example:
                items:
                  - id: 7-1
                    state: pending
                    retries: 0
                    createdAt: "2026-01-02T03:04:05.678Z"
                    leaseExpiresAt: "2026-01-02T03:09:05.678Z"
                    expiresAt: "2026-01-06T03:04:05.678Z"
                next: 7-1
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/search:
    post:
      operationId: searchMessages
      tags: [messages]
      summary: List the messages of a queue whose payloads contain a text.
      description: |
        Requires the scope `read`, and one that permits reading payloads, which is peek or receive. A request stops after 20,000 messages or
        16 MiB, so a page may be empty although it has `next`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - { name: state, in: query, schema: { $ref: "#/components/schemas/MessageState" } }
        - { name: tenant, in: query, schema: { $ref: "#/components/schemas/TenantName" } }
        - { name: group, in: query, schema: { $ref: "#/components/schemas/Group" } }
        - $ref: "#/components/parameters/limit"
        - name: after
          in: query
          description: The `next` value of the previous page. An id of another queue gets 400.
          schema: { type: string, pattern: "^([1-9][0-9]*-[1-9][0-9]*)?$" }
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/consistency"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SearchRequest" }
            example: { text: order-1042 }
      responses:
        "200":
          description: The matches, without their payloads.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SearchPage" }
              example: { items: [], next: 7-20000, searched: 20000 }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/reasons:
    get:
      operationId: listReasons
      tags: [messages]
      summary: Rank the failure reasons of a queue's messages, or count the messages with one.
      description: Requires the scope `read`. With `reason` or `reasonContains`, the response has only the count, which covers the whole queue.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - { name: state, in: query, schema: { $ref: "#/components/schemas/MessageState" } }
        - { name: tenant, in: query, schema: { $ref: "#/components/schemas/TenantName" } }
        - { name: reason, in: query, description: A whole reason or a ranked pattern., schema: { $ref: "#/components/schemas/ReasonFilter" } }
        - { name: reasonContains, in: query, description: "Instead of `reason`, any part of one.", schema: { $ref: "#/components/schemas/ReasonFilter" } }
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The 20 most common reasons, or the count.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Reasons" }
              example: { items: [{ reason: card declined, messages: 60 }], messages: 90, asOf: 7-90-1767323045678 }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/tenants:
    get:
      operationId: listTenants
      tags: [queues]
      summary: List the named tenants that have messages in a queue.
      description: Requires the scope `read`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/limit"
        - name: after
          in: query
          description: The `next` value of the previous page.
          schema: { type: string, maxLength: 128, pattern: "^[!-~]*$" }
        - name: order
          in: query
          description: With `backlog`, the response has the `limit` tenants with the most waiting messages, largest first. It has no `next`, and `after` is rejected.
          schema: { type: string, enum: [name, backlog], default: name }
        - $ref: "#/components/parameters/consistency"
        - name: tenant
          in: query
          description: Lists only this tenant, if it has messages. `after` and `order` then have no effect.
          schema: { $ref: "#/components/schemas/TenantName" }
      responses:
        "200":
          description: A page of tenants.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/TenantPage" }
              example: { items: [{ name: acme, waiting: 120000, pending: 5, failed: 0, limited: true }] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/jobs:
    get:
      operationId: listJobs
      tags: [queues]
      summary: List a queue's jobs, oldest first.
      description: Requires the scope `read`. A queue keeps its last 32 jobs, and up to 1,000 that are running or ended in the last ten minutes.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
      responses:
        "200":
          description: The jobs.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Jobs" }
              example: { items: [] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/jobs/{job}:
    put:
      operationId: openJob
      tags: [queues]
      summary: Start a job that discards, recovers or moves messages in bulk.
      description: |
        Requires the scope `receive`. To move messages, the API key must also be allowed to send. The job continues without the client.
        It ignores messages that arrived or entered the selected state after `asOf`, which defaults to now. Repeating the request
        changes nothing and returns 200. Once a `discard` is accepted, none of its messages is delivered or moved. Without a `tenant`,
        it gets 409 `job_running` while a move or a recovery runs in the queue.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/jobId"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/NewJob" }
            example: { action: discard, state: failed }
      responses:
        "200":
          description: The job already exists.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Job" }
              example: { id: purge-1, action: discard, state: failed, status: running, expected: 1080, done: 1000, openedAt: "2026-01-02T03:04:05.678Z" }
        "201":
          description: The job was started.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Job" }
              example: { id: purge-1, action: discard, state: failed, status: running, expected: 1080, done: 0, openedAt: "2026-01-02T03:04:05.678Z" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "412": { $ref: "#/components/responses/Replaced" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    get:
      operationId: getJob
      tags: [queues]
      summary: Get a job's progress.
      description: |
        Requires the scope `read` or `receive`. Its `status` is `running`, `done`, `stopped`, or `target_gone` if the target queue was deleted.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/jobId"
      responses:
        "200":
          description: The job.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Job" }
              example: { id: purge-1, action: discard, state: failed, status: done, expected: 1080, done: 1080, openedAt: "2026-01-02T03:04:05.678Z", endedAt: "2026-01-02T03:04:06.678Z" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: stopJob
      tags: [queues]
      summary: Stop a job. Completed work is not undone.
      description: Requires the scope `receive`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/jobId"
      responses:
        "204":
          description: The job has ended.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/messages:
    get:
      operationId: findMessages
      tags: [messages]
      summary: Find a message by its id, or in all queues by its deduplication key.
      description: |
        Requires the scope `read`. Give either `id` or a deduplication key. The response omits messages that never existed or whose
        deduplication key has expired. To follow a message through its moves, or to search topics too, use `findTrail`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: id
          in: query
          description: A message id, or a stable id (the SQS `MessageId`), which also finds a message that has been moved.
          schema: { type: string }
          example: 7-1
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/dedupString"
        - $ref: "#/components/parameters/dedupHash"
      responses:
        "200":
          description: The matching messages. Deduplication keys are per queue, so one key can match several messages.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/FoundMessages" }
              example: { items: [{ queue: orders, id: 7-1, state: gone, retries: 0, createdAt: "2026-01-02T03:04:05.678Z", dedupUntil: "2026-01-02T04:04:05.678Z" }] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/trail:
    get:
      operationId: findTrail
      tags: [messages]
      summary: Follow a message or a publish through its moves, and learn how it ended.
      description: |
        Requires the scope `read`. Give either `id` or a deduplication key. Each message that has moved is followed by its next place.
        The response omits messages that never existed or whose deduplication key has expired.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: id
          in: query
          description: A message id, a publish id, or a stable id, which is also the SQS `MessageId`.
          schema: { type: string }
          example: 7-1
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/dedupString"
        - $ref: "#/components/parameters/dedupHash"
      responses:
        "200":
          description: The places of the matching messages. One key can match messages in several queues, and publishes to several topics.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Trail" }
              example: { items: [{ queue: orders, id: 7-1, state: gone, ended: acked, retries: 0, createdAt: "2026-01-02T03:04:05.678Z", dedupUntil: "2026-01-02T04:04:05.678Z" }] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/send:
    post:
      operationId: send
      tags: [messages]
      summary: Send a message to a queue.
      description: |
        Requires the scope `send`. The body is the payload. If the deduplication key was already used within the queue's window,
        nothing is stored and the response is 200 with the original message's id. A W3C `traceparent` header, or a `Message-Traceparent` that overrides it, is stored with the
        message.

        Without `Spooler-Dedup-String` or `Spooler-Dedup-Hash`, the header `Idempotency-Key` supplies the deduplication key, together with the payload,
        attributes, group and tenant. The same value with other content is another message. Like any key, it gets 400 `dedup_disabled` if the queue has no window.

        With the header `Spoolraft-Call`, such as `ticket=T; id=RANDOM`, a repeat of the request stores nothing and gets 200, without a key or a window.
        The ticket is the `Spoolraft-Ticket` of an earlier response to `listFeatures` or to such a request. Add the query parameter `repeatable` with the
        value `true` to each repeat. If the cluster cannot tell whether an earlier attempt was stored, the response is 409 `call_forgotten`.
        docs/reference/http-calls.md has the rules.

        Instead of a delay, the header `Spooler-Deliver-At` may give an RFC 3339 time with an offset, up to ten years ahead.
        With the header `Spooler-Priority`, from 0 to 9, the message passes those of its tenant that have a lower priority.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/delay"
        - $ref: "#/components/parameters/dedupString"
        - $ref: "#/components/parameters/dedupHash"
        - $ref: "#/components/parameters/attributes"
        - $ref: "#/components/parameters/group"
        - $ref: "#/components/parameters/tenant"
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      responses:
        "200":
          description: The deduplication key or the call is already known, and nothing was stored.
          headers:
            Spooler-Handle: { $ref: "#/components/headers/Handle" }
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spoolraft-Result-Token: { $ref: "#/components/headers/ResultToken" }
        "201":
          description: The message was stored.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Warning: { $ref: "#/components/headers/Warning" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spoolraft-Result-Token: { $ref: "#/components/headers/ResultToken" }
            Spooler-Handle: { $ref: "#/components/headers/Handle" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/SpoolFull" }

  /v1/spools/{spool}/queues/{queue}/recv:
    post:
      operationId: receive
      tags: [messages]
      summary: Receive the next message, with long polling.
      description: Requires the scope `receive`. The request has no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: waitSeconds
          in: query
          description: "How long to wait for a message."
          schema: { type: integer, minimum: 0, maximum: 60, default: 20 }
        - $ref: "#/components/parameters/leaseSeconds"
        - $ref: "#/components/parameters/receiveKey"
        - $ref: "#/components/parameters/prefer"
      responses:
        "200":
          description: A message, which is leased to the client until it is settled or the lease expires.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spooler-Lease: { $ref: "#/components/headers/Lease" }
            Spooler-Lease-Expires-At: { $ref: "#/components/headers/LeaseExpiresAt" }
            Spooler-Lease-Remaining-Ms: { $ref: "#/components/headers/LeaseRemaining" }
            Spooler-Message-Retries: { $ref: "#/components/headers/Retries" }
            Spooler-Message-Created-At: { $ref: "#/components/headers/MessageTime", description: "When the message entered this queue." }
            Traceparent: { $ref: "#/components/headers/Traceparent" }
            Spooler-Attributes: { $ref: "#/components/headers/Attributes" }
            Spooler-Attributes-Omitted: { $ref: "#/components/headers/AttributesOmitted" }
            Spooler-Sqs-Omitted: { $ref: "#/components/headers/SqsOmitted" }
            Spooler-Group: { $ref: "#/components/headers/Group" }
            Spooler-Tenant: { $ref: "#/components/headers/Tenant" }
            Spooler-Priority: { $ref: "#/components/headers/Priority" }
            Spooler-Topic: { $ref: "#/components/headers/Topic" }
            Spooler-Publish-Id: { $ref: "#/components/headers/PublishId" }
            Spooler-Reason: { $ref: "#/components/headers/Reason" }
            Spooler-Moved-From: { $ref: "#/components/headers/MovedFrom" }
            Spooler-Stable-Id: { $ref: "#/components/headers/StableId" }
            Spooler-First-Id: { $ref: "#/components/headers/FirstId" }
            Spooler-First-Created-At: { $ref: "#/components/headers/FirstCreatedAt" }
            Spooler-Retry-Backoff: { $ref: "#/components/headers/RetryBackoff" }
            Spoolraft-Alone-Ms: { $ref: "#/components/headers/AloneMs" }
            Spoolraft-Expired: { $ref: "#/components/headers/Expired" }
            Spoolraft-Max-Result-Bytes: { $ref: "#/components/headers/MaxResultBytes" }
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
              example: hello
        "204":
          description: No message became available in time.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/ack:
    post:
      operationId: ack
      tags: [messages]
      summary: Ack a message, which removes it.
      description: Requires the scope `receive`. The request has no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - $ref: "#/components/parameters/repeatable"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/nack:
    post:
      operationId: nack
      tags: [messages]
      summary: Return a message for a retry.
      description: |
        Requires the scope `receive`. The request has no body. It fails instead if its retries already equal `maxRetries`. A delay overrides
        the queue's backoff, even if it is 0.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - $ref: "#/components/parameters/retryDelay"
        - $ref: "#/components/parameters/reason"
        - $ref: "#/components/parameters/repeatable"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/release:
    post:
      operationId: release
      tags: [messages]
      summary: "Return a message without counting a retry."
      description: |
        Requires the scope `receive`. The request has no body. With `Prefer: keep-place` and no delay, it keeps its place in a queue without
        tenants.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - $ref: "#/components/parameters/delay"
        - $ref: "#/components/parameters/repeatable"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/postpone:
    post:
      operationId: postpone
      tags: [messages]
      summary: Return a refused message without counting a retry.
      description: "Requires the scope `receive`. The request has no body. Unlike a release, it stores a reason, and its delay does not restart retention."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - $ref: "#/components/parameters/delay"
        - $ref: "#/components/parameters/reason"
        - $ref: "#/components/parameters/repeatable"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/take-back:
    post:
      operationId: takeBack
      tags: [messages]
      summary: End another consumer's lease.
      description: "Requires the scope `receive`. The request has no body. A message that is not leased gets 410."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/handleToken"
        - $ref: "#/components/parameters/delay"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/fail:
    post:
      operationId: fail
      tags: [messages]
      summary: Mark a message as failed.
      description: "Requires the scope `receive`. The request has no body."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - $ref: "#/components/parameters/reason"
        - $ref: "#/components/parameters/repeatable"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/discard:
    post:
      operationId: discard
      tags: [messages]
      summary: Remove a message without processing it.
      description: "Requires the scope `receive`. The request has no body. Give either a lease or a handle. A handle cannot be combined with `repeatable`."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: Spooler-Lease
          in: header
          schema: { $ref: "#/components/schemas/Token" }
        - name: Spooler-Handle
          in: header
          schema: { $ref: "#/components/schemas/Token" }
        - $ref: "#/components/parameters/repeatable"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/renew:
    post:
      operationId: renew
      tags: [messages]
      summary: Renew a lease.
      description: |
        Requires the scope `receive`. The request has no body. It restarts with `leaseSeconds` or the queue's current timeout, and keeps its
        token.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - $ref: "#/components/parameters/leaseSeconds"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Lease-Expires-At: { $ref: "#/components/headers/LeaseExpiresAt" }
            Spooler-Lease-Remaining-Ms: { $ref: "#/components/headers/LeaseRemaining" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/recover:
    post:
      operationId: recover
      tags: [messages]
      summary: Make a failed message visible again, with its retry count reset and its retention restarted.
      description: Requires the scope `receive`. The request has no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/handleToken"
        - $ref: "#/components/parameters/delay"
        - $ref: "#/components/parameters/restartRetention"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/run-now:
    post:
      operationId: runNow
      tags: [messages]
      summary: End a message's delay or backoff, and keep its retry count.
      description: "Requires the scope `receive`. The request has no body. It is safe to repeat."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/handleToken"
      responses:
        "204":
          description: The operation succeeded.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/inspect:
    post:
      operationId: inspect
      tags: [messages]
      summary: Read a message by its handle without changing it.
      description: Requires the scope `peek` or `receive`, because it returns a payload. The request has no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/handleToken"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The payload.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spooler-Message-State: { $ref: "#/components/headers/State" }
            Spooler-Message-Retries: { $ref: "#/components/headers/Retries" }
            Spooler-Message-Created-At: { $ref: "#/components/headers/MessageTime" }
            Spooler-Message-Expires-At: { $ref: "#/components/headers/MessageTime" }
            Spooler-Message-Visible-At: { $ref: "#/components/headers/MessageTime" }
            Traceparent: { $ref: "#/components/headers/Traceparent" }
            Spooler-Lease-Expires-At: { $ref: "#/components/headers/LeaseExpiresAt" }
            Spooler-Attributes: { $ref: "#/components/headers/Attributes" }
            Spooler-Attributes-Omitted: { $ref: "#/components/headers/AttributesOmitted" }
            Spooler-Sqs-Omitted: { $ref: "#/components/headers/SqsOmitted" }
            Spooler-Group: { $ref: "#/components/headers/Group" }
            Spooler-Tenant: { $ref: "#/components/headers/Tenant" }
            Spooler-Priority: { $ref: "#/components/headers/Priority" }
            Spooler-Topic: { $ref: "#/components/headers/Topic" }
            Spooler-Publish-Id: { $ref: "#/components/headers/PublishId" }
            Spooler-Reason: { $ref: "#/components/headers/Reason" }
            Spooler-Moved-From: { $ref: "#/components/headers/MovedFrom" }
            Spooler-Stable-Id: { $ref: "#/components/headers/StableId" }
            Spooler-First-Id: { $ref: "#/components/headers/FirstId" }
            Spooler-First-Created-At: { $ref: "#/components/headers/FirstCreatedAt" }
            Spooler-Sqs-Message-Id:
              description: The message's SQS `MessageId`, if the node serves the SQS API.
              schema: { type: string }
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
              example: hello
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/preview:
    post:
      operationId: preview
      tags: [messages]
      summary: Read a message by its handle, even if it has changed state since.
      description: Requires the scope `peek` or `receive`, because it returns a payload. The request has no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/handleToken"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The payload.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spooler-Message-State: { $ref: "#/components/headers/State" }
            Spooler-Message-Retries: { $ref: "#/components/headers/Retries" }
            Spooler-Message-Created-At: { $ref: "#/components/headers/MessageTime" }
            Spooler-Message-Expires-At: { $ref: "#/components/headers/MessageTime" }
            Spooler-Message-Visible-At: { $ref: "#/components/headers/MessageTime" }
            Traceparent: { $ref: "#/components/headers/Traceparent" }
            Spooler-Lease-Expires-At: { $ref: "#/components/headers/LeaseExpiresAt" }
            Spooler-Attributes: { $ref: "#/components/headers/Attributes" }
            Spooler-Attributes-Omitted: { $ref: "#/components/headers/AttributesOmitted" }
            Spooler-Sqs-Omitted: { $ref: "#/components/headers/SqsOmitted" }
            Spooler-Group: { $ref: "#/components/headers/Group" }
            Spooler-Tenant: { $ref: "#/components/headers/Tenant" }
            Spooler-Priority: { $ref: "#/components/headers/Priority" }
            Spooler-Topic: { $ref: "#/components/headers/Topic" }
            Spooler-Publish-Id: { $ref: "#/components/headers/PublishId" }
            Spooler-Reason: { $ref: "#/components/headers/Reason" }
            Spooler-Moved-From: { $ref: "#/components/headers/MovedFrom" }
            Spooler-Stable-Id: { $ref: "#/components/headers/StableId" }
            Spooler-First-Id: { $ref: "#/components/headers/FirstId" }
            Spooler-First-Created-At: { $ref: "#/components/headers/FirstCreatedAt" }
            Spooler-Sqs-Message-Id:
              description: The message's SQS `MessageId`, if the node serves the SQS API.
              schema: { type: string }
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
              example: hello
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/ack-and-send:
    post:
      operationId: ackAndSend
      tags: [messages]
      summary: Atomically ack one message and send another.
      description: |
        Requires the scopes `send` and `receive`. The lease is checked first, so a repeat of a successful request stores nothing. It
        gets 200 with `repeatable=true`, and 410 `stale_token` without. If the deduplication key is already known, the response is 409
        `dedup_claimed` and nothing is acked. As in a send, the header `Spooler-Deliver-At`, the header `Spooler-Priority` and the header `Idempotency-Key` are accepted.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - name: Spooler-Queue
          in: header
          description: The target queue, which must be in the same spool. Exactly one of `Spooler-Queue` and `Spooler-Topic` is required.
          schema: { $ref: "#/components/schemas/Name" }
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/delay"
        - $ref: "#/components/parameters/dedupString"
        - $ref: "#/components/parameters/dedupHash"
        - $ref: "#/components/parameters/attributes"
        - $ref: "#/components/parameters/group"
        - $ref: "#/components/parameters/repeatable"
        - name: Spooler-Topic
          in: header
          description: The topic to publish to, in the same spool. The id in the response is then the publish id, and `handle` is rejected.
          schema: { $ref: "#/components/schemas/TopicName" }
        - $ref: "#/components/parameters/tenant"
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      responses:
        "200":
          description: The request is a repeat of a successful one with `repeatable=true`. The id is the original message's.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
        "201":
          description: The lease was acked and the new message was stored.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Warning: { $ref: "#/components/headers/Warning" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spooler-Handle: { $ref: "#/components/headers/Handle" }
            Spooler-Copies: { $ref: "#/components/headers/Copies" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/SpoolFull" }

  /v1/spools/{spool}/queues/{queue}/send-and-wait:
    post:
      operationId: sendAndWait
      tags: [results]
      summary: Send a message, and wait until it has ended.
      description: |
        Requires the scope `send`, and a queue with `resultRetentionSeconds`. The request is that of `send`. A repeat with the same deduplication key
        stores nothing, and waits for the first message. As there, it accepts the header `Spooler-Deliver-At`, the header `Spooler-Priority`,
        the header `Idempotency-Key`, and the query parameter `repeatable` for a named call.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/resultWait"
        - $ref: "#/components/parameters/delay"
        - $ref: "#/components/parameters/dedupString"
        - $ref: "#/components/parameters/dedupHash"
        - $ref: "#/components/parameters/attributes"
        - $ref: "#/components/parameters/group"
        - $ref: "#/components/parameters/tenant"
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      responses:
        "200":
          description: The message has ended. Its `state` says how.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Message-Id: { $ref: "#/components/headers/MessageId" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MessageStatus" }
              example: { status: 200, id: 1-1, queue: exports, state: succeeded, attempts: 1, result: 31 rows }
        "202":
          description: The message is stored and has not ended yet. Pass its `resultToken` to `wait`.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Message-Id: { $ref: "#/components/headers/MessageId" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MessageStatus" }
              example: { status: 202, id: 1-1, queue: exports, state: waiting, attempts: 0, resultToken: AwEBAAb8JH4XUYyEdvO10w }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/SpoolFull" }

  /v1/spools/{spool}/progress:
    post:
      operationId: reportProgress
      tags: [results]
      summary: Replace the progress of a leased message.
      description: Requires the scope `receive`, and a queue with `resultRetentionSeconds`. The body is the progress. The lease is not renewed.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      responses:
        "204":
          description: The operation succeeded.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/SpoolFull" }

  /v1/spools/{spool}/ack-with-result:
    post:
      operationId: ackWithResult
      tags: [results]
      summary: Ack a message and store its result, atomically.
      description: Requires the scope `receive`, and a queue with `resultRetentionSeconds`. The body is the result. A refusal leaves the message leased.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - $ref: "#/components/parameters/repeatable"
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      responses:
        "204":
          description: The operation succeeded.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "410": { $ref: "#/components/responses/Stale" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/SpoolFull" }

  /v1/spools/{spool}/wait:
    post:
      operationId: waitForResults
      tags: [results]
      summary: Wait for up to 1,000 messages to end, and return their statuses.
      description: |
        Requires the scope `receive` or `peek`, or `send` for the items that have a result token. It changes nothing, and any node serves it.
        An invalid item fails alone, and a malformed batch gets 400 as a whole.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/resultWait"
        - name: until
          in: query
          description: Whether the response waits for all messages or for the first. With `any`, those that have not ended have only their `id` and `state`.
          schema: { type: string, enum: [all, any], default: all }
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/WaitBatch" }
            example: { items: [{ id: 1-1 }, { queue: exports, dedupString: march }] }
      responses:
        "200":
          description: The status or the error of each item, in the order of the items.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MessageStatusPage" }
              example: { items: [{ status: 200, id: 1-1, queue: exports, state: running, attempts: 1, progress: 50% }] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/cancel:
    post:
      operationId: cancelMessage
      tags: [results]
      summary: Discard a message that waits or runs, by its id.
      description: Requires the scope `receive`, or `send` with a result token. A message that has already ended stays as it is. The request is safe to repeat.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: id
          in: query
          required: true
          description: The message's id, its stable id or a result token.
          schema: { $ref: "#/components/schemas/MessageReference" }
      responses:
        "200":
          description: The status of the message, with its result if it had already succeeded, and without its progress.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MessageStatus" }
              example: { status: 200, id: 1-2, queue: exports, state: cancelled, attempts: 0 }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/results:
    get:
      operationId: listResults
      tags: [results]
      summary: List the finished messages that a queue keeps, newest first, without their results.
      description: Requires the scope `read`, and a queue with `resultRetentionSeconds`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: state
          in: query
          schema: { type: string, enum: [succeeded, failed, cancelled, expired, replaced, continued, moved] }
        - name: tenant
          in: query
          description: Lists only this tenant's messages.
          schema: { $ref: "#/components/schemas/TenantName" }
        - name: group
          in: query
          description: Lists only the messages of this group of the `tenant`, or of the messages without one.
          schema: { $ref: "#/components/schemas/Group" }
        - $ref: "#/components/parameters/limit"
        - name: after
          in: query
          description: The `next` value of the previous page.
          schema: { type: string, pattern: "^([1-9][0-9]{0,17}-[1-9][0-9]{0,17})?$" }
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: A page of statuses.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MessageStatusPage" }
              example: { items: [{ id: 1-1, queue: exports, state: succeeded, attempts: 1, resultBytes: 7 }] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/send-batch:
    post:
      operationId: sendBatch
      tags: [batches]
      summary: Send up to 1,000 messages to a queue, each with its own outcome.
      description: |
        Requires the scope `send`. Items are applied in order, except that all items of a group are applied with the group's first. If
        two items have the same deduplication key, the one applied later gets 200 with the other's id. An invalid item fails alone, but
        the later items of its group get 409 `predecessor_failed`. A malformed batch gets 400 as a whole.
        As in a send, the header `Idempotency-Key` deduplicates each item that has no key of its own. Equal items of one batch are all stored.
        As in a send, the header `Spoolraft-Call` and the query parameter `repeatable` make the request safe to repeat.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/handle"
      requestBody:
        required: true
        description: At most 32 MiB, or three eighths of a small node's memory. Each payload has the same limit as in a single send.
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SendBatch" }
            example: { items: [{ payload: three lamps, dedupString: order-4711 }, { payloadBase64: AP8=, delaySeconds: 60 }] }
          application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
      responses:
        "200":
          description: The outcome of each item, in the order of the items. Each status means what it would for a single request.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Warning: { $ref: "#/components/headers/Warning" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SendAnswers" }
              example: { items: [{ status: 201, id: 1-1 }, { status: 200, id: 1-1 }] }
            application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/recv-batch:
    post:
      operationId: receiveBatch
      tags: [batches]
      summary: Receive up to 1,000 messages, with long polling.
      description: |
        Requires the scope `receive`. The request waits for one message, not for `max`. After the first message, a
        response holds at most 8 MiB of payloads, or less on a node with under 1 GiB of memory. Each message counts against the queue's
        rate limit. Send `Accept: application/vnd.spoolraft.batch` for a binary response.
        The header `Spoolraft-Ahead` allows that many messages beyond `max`, of those that would keep a retry if the consumer crashed.
        With `waitSeconds=0`, the request may have the body of a `settle-batch`, whose settlements are repeatable and are stored first, in the same commit.
        If one of them may be stored and the receive is refused, the response is 204, and the next receive reports the refusal.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: max
          in: query
          required: true
          schema: { type: integer, minimum: 1, maximum: 1000 }
        - name: waitSeconds
          in: query
          description: "How long to wait for a message."
          schema: { type: integer, minimum: 0, maximum: 60, default: 20 }
        - $ref: "#/components/parameters/leaseSeconds"
        - $ref: "#/components/parameters/receiveKey"
        - $ref: "#/components/parameters/prefer"
        - $ref: "#/components/parameters/perGroup"
        - name: leasesOnly
          in: query
          description: |
            Returns the messages with empty payloads and no metadata. Repeat a receive with it and the same `receiveKey` to renew or release
            the leases while the first response is still arriving.
          schema: { type: boolean, default: false }
      responses:
        "200":
          description: At least one message. Each is leased to the client until it is settled or its lease expires.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Lease-Remaining-Ms: { $ref: "#/components/headers/LeaseRemaining", description: "The time that is left for the first item that has a deadline." }
            Spooler-Retry-Backoff: { $ref: "#/components/headers/RetryBackoff" }
            Spoolraft-Alone-Ms: { $ref: "#/components/headers/AloneMs" }
            Spoolraft-Expired: { $ref: "#/components/headers/Expired" }
            Spoolraft-Max-Result-Bytes: { $ref: "#/components/headers/MaxResultBytes" }
            Spooler-Sqs-Omitted: { $ref: "#/components/headers/SqsOmitted" }
            Spoolraft-Settled: { $ref: "#/components/headers/Settled" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Deliveries" }
              example:
                items:
                  - id: 1-1
                    lease: AQEBAbf23vCbNWC1wBgDbQ
                    leaseExpiresAt: "2026-01-02T03:09:05.678Z"
                    retries: 0
                    createdAt: "2026-01-02T03:04:05.678Z"
                    payload: three lamps
            application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
        "204":
          description: No message became available in time.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spoolraft-Settled: { $ref: "#/components/headers/Settled" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/settle-batch:
    post:
      operationId: settleBatch
      tags: [batches]
      summary: Settle or renew up to 1,000 leased messages, each with its own outcome.
      description: |
        Requires the scope `receive`. Items are applied in order. An invalid item fails alone, and a malformed batch gets 400 as a
        whole. Renewals ignore `repeatable`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/repeatable"
      requestBody:
        required: true
        description: At most 32 MiB.
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SettleBatch" }
            example: { items: [{ lease: AQEBAbf23vCbNWC1wBgDbQ, op: ack }, { lease: AQECAQFLpN4w6pT7e8Ypsg, op: release, delaySeconds: 60 }] }
          application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
      responses:
        "200":
          description: The outcome of each item, in the order of the items. Each status means what it would for a single request.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Lease-Remaining-Ms: { $ref: "#/components/headers/LeaseRemaining", description: "The time that is left for the first renewed item that has a deadline." }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SettleAnswers" }
              example: { items: [{ status: 204 }, { status: 410, kind: stale_token, message: The lease or handle is no longer valid. }] }
            application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/ack-and-send-batch:
    post:
      operationId: ackAndSendBatch
      tags: [batches]
      summary: Make up to 1,000 ack-and-sends to one queue or topic, each with its own outcome.
      description: |
        Requires the scopes `send` and `receive`. Each item is atomic by itself, and the items are applied in order. An invalid item fails
        alone, and a malformed batch gets 400 as a whole. As in a send, the header `Idempotency-Key` deduplicates each item that has no key of its own.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/repeatable"
        - name: Spooler-Queue
          in: header
          description: The target queue, which must be in the same spool. Exactly one of `Spooler-Queue` and `Spooler-Topic` is required.
          schema: { $ref: "#/components/schemas/Name" }
        - name: Spooler-Topic
          in: header
          description: The topic to publish to, in the same spool.
          schema: { $ref: "#/components/schemas/TopicName" }
      requestBody:
        required: true
        description: At most 32 MiB, or three eighths of a small node's memory. Each payload has the same limit as in a single send.
        content:
          application/json:
            schema: { $ref: "#/components/schemas/AckAndSendBatch" }
            example: { items: [{ lease: AQEBAbf23vCbNWC1wBgDbQ, payload: invoice 4711 }] }
          application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
      responses:
        "200":
          description: The outcome of each item, in the order of the items. Each status means what it would for a single request.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Warning: { $ref: "#/components/headers/Warning" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SendAnswers" }
              example: { items: [{ status: 201, id: 2-1 }] }
            application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/topics:
    get:
      operationId: listTopics
      tags: [topics]
      summary: List the topics of a spool by name, without their subscriptions.
      description: "Requires the scope `read`. With `queue`, it lists the topics that copy to that queue, with those subscriptions."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/limit"
        - name: after
          in: query
          description: The `next` value of the previous page.
          schema: { type: string, maxLength: 256, pattern: "^[A-Za-z0-9_:-]*$" }
        - $ref: "#/components/parameters/consistency"
        - name: queue
          in: query
          description: Lists only the topics with a subscription whose queue or dead-letter queue this is, each with those subscriptions.
          schema: { $ref: "#/components/schemas/Name" }
      responses:
        "200":
          description: A page of topics.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/TopicPage" }
              example: { items: [] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/topics/{topic}:
    put:
      operationId: createTopic
      tags: [topics]
      summary: Create a topic.
      description: "Requires the scope `admin`. The body is optional."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/TopicPatch" }
            example: { dedupWindowSeconds: 3600 }
      responses:
        "200":
          description: The topic already exists with these settings.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Topic" }
              example: &topic { name: orders, uid: "9", createdAt: "2026-01-02T03:04:05.678Z", settings: { dedupWindowSeconds: 300, requireMatch: false }, stats: { publishedTotal: 0, unroutedTotal: 0, dedupKeys: 0 }, subscriptionCount: 0, subscriptions: [] }
        "201":
          description: The new topic.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Topic" }
              example: *topic
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/NodeFull" }
    get:
      operationId: getTopic
      tags: [topics]
      summary: Get a topic and its subscriptions.
      description: Requires the scope `read` or `admin`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The topic.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Topic" }
              example: *topic
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    patch:
      operationId: updateTopic
      tags: [topics]
      summary: Change a topic's settings.
      description: |
        Requires the scope `admin`. Omitted settings are unchanged. Changing `dedupWindowSeconds` forgets all of the topic's deduplication
        keys.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
        - $ref: "#/components/parameters/topicUid"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/TopicPatch" }
            example: { requireMatch: true }
      responses:
        "200":
          description: The updated topic.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Topic" }
              example: *topic
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "412": { $ref: "#/components/responses/Replaced" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteTopic
      tags: [topics]
      summary: Delete a topic with its subscriptions and deduplication keys.
      description: "Requires the scope `admin`. Its copies stay in their queues. A retry to a recreated topic is published again."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
        - $ref: "#/components/parameters/topicUid"
      responses:
        "204":
          description: The topic was deleted.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "412": { $ref: "#/components/responses/Replaced" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/topics/{topic}/losses:
    post:
      operationId: getTopicLosses
      tags: [topics]
      summary: Ask what a change or the deletion of a topic would delete or forget.
      description: Requires the scope `admin`. The body is that of the change. Nothing is changed.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/TopicPatch" }
            example: { dedupWindowSeconds: 60 }
      responses:
        "200":
          description: The losses.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Losses" }
              example: { update: [forgets the deduplication keys of the last 5m], delete: [forgets the deduplication keys of the last 5m] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/topics/{topic}/match:
    post:
      operationId: matchTopic
      tags: [topics]
      summary: Ask which subscriptions a message would reach, and why.
      description: Requires the scope `read`. Nothing is published or counted.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/TopicMatchRequest" }
            example: { attributes: { type: paid } }
      responses:
        "200":
          description: The outcome for each subscription.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/TopicMatch" }
              example: { copies: 1, subscriptions: [{ queue: billing, outcome: copied, reason: The filter matches. }] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/topics/{topic}/subscriptions/{queue}:
    put:
      operationId: subscribe
      tags: [topics]
      summary: Subscribe a queue to a topic, or replace its subscription.
      description: |
        Requires the scope `admin`. Omitted fields get their defaults. With the header `Prefer: keep-filter`, a request that would remove a
        filter gets 400.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
        - $ref: "#/components/parameters/queueName"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SubscriptionPut" }
            example: { filter: { type: [paid] } }
      responses:
        "200":
          description: The subscription existed, and its fields were replaced.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Subscription" }
              example: &subscription { queue: billing, filter: { type: [paid] }, filterOn: attributes, snsEnvelope: false, state: active, copiedTotal: 0, filteredTotal: 0, skippedTotal: 0 }
        "201":
          description: The new subscription.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Subscription" }
              example: *subscription
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/NodeFull" }
    delete:
      operationId: unsubscribe
      tags: [topics]
      summary: Remove a subscription.
      description: Requires the scope `admin`. The queue keeps its copies.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
        - $ref: "#/components/parameters/queueName"
      responses:
        "204":
          description: The subscription was removed.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/topics/{topic}/publish:
    post:
      operationId: publish
      tags: [topics]
      summary: Copy a message to all matching queues of a topic, or to none.
      description: |
        Requires the scope `send`. The body is the payload. If the deduplication key was already used within the topic's window, nothing
        is stored and the response is 200 with the original publish id. A W3C `traceparent` header, or a `Message-Traceparent` that overrides it, is stored with every copy.
        As in a send, the header `Spooler-Deliver-At`, the header `Spooler-Priority` and the header `Idempotency-Key` are accepted.
        As in a send, the header `Spoolraft-Call` and the query parameter `repeatable` make the request safe to repeat.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
        - $ref: "#/components/parameters/delay"
        - $ref: "#/components/parameters/dedupString"
        - $ref: "#/components/parameters/dedupHash"
        - $ref: "#/components/parameters/attributes"
        - $ref: "#/components/parameters/group"
        - $ref: "#/components/parameters/tenant"
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      responses:
        "200":
          description: The deduplication key is already known, and nothing was stored. `Spooler-Message-Id` is the original publish id.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
        "201":
          description: The message was published. `Spooler-Message-Id` is its publish id.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Warning: { $ref: "#/components/headers/Warning" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spooler-Copies: { $ref: "#/components/headers/Copies" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/SpoolFull" }

  /v1/spools/{spool}/topics/{topic}/publish-batch:
    post:
      operationId: publishBatch
      tags: [batches]
      summary: Publish up to 1,000 messages to a topic, each with its own outcome.
      description: |
        Requires the scope `send`. It works like `send-batch`, and the ids are publish ids. Each item reaches all of its queues or none,
        but the batch is not atomic.
        As in a send, the header `Spoolraft-Call` and the query parameter `repeatable` make the request safe to repeat, and so does the header `Idempotency-Key`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/topicName"
      requestBody:
        required: true
        description: At most 32 MiB, or three eighths of a small node's memory. Each payload has the same limit as in a single send.
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SendBatch" }
            example: { items: [{ payload: three lamps, dedupString: order-4711 }, { payloadBase64: AP8=, delaySeconds: 60 }] }
          application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
      responses:
        "200":
          description: The outcome of each item, in the order of the items. Each status means what it would for a single request.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Warning: { $ref: "#/components/headers/Warning" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SendAnswers" }
              example: { items: [{ status: 201, id: 1-1 }, { status: 200, id: 1-1 }] }
            application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/schedules:
    get:
      operationId: listSchedules
      tags: [schedules]
      summary: List the schedules of a spool by name.
      description: Requires the scope `read` or `schedule`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
      responses:
        "200":
          description: A page of schedules.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SchedulePage" }
              example: { items: [] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/find-schedules:
    get:
      operationId: findSchedules
      tags: [schedules]
      summary: List the schedules that have a prefix or a tenant, by name.
      description: Requires the scope `read` or `schedule`. At least one of `prefix` and `tenant` must be given.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
        - { name: prefix, in: query, description: Only the names that begin with this text., schema: { type: string, pattern: "^[A-Za-z0-9_:-]+$", minLength: 1, maxLength: 80 } }
        - { name: tenant, in: query, description: Only the schedules of this tenant., schema: { $ref: "#/components/schemas/TenantName" } }
      responses:
        "200":
          description: A page of schedules.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SchedulePage" }
              example: { items: [] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/schedules/{schedule}:
    put:
      operationId: putSchedule
      tags: [schedules]
      summary: Create a schedule or replace its definition.
      description: "Requires the scopes `schedule` and `send`. A pause stays in effect, and the request is safe to repeat."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/scheduleName"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SchedulePut" }
            example: { cron: "30 2 * * *", timeZone: Europe/Berlin, queue: reports, payload: sales }
      responses:
        "200":
          description: The schedule existed, and has this definition now.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Schedule" }
              example: &schedule { name: nightly, cron: "30 2 * * *", timeZone: Europe/Berlin, missed: latest, queue: reports, payload: sales, changedAt: "2026-01-02T03:04:05.678Z", state: active, nextTicks: ["2026-01-03T01:30:00.000Z", "2026-01-04T01:30:00.000Z", "2026-01-05T01:30:00.000Z"] }
        "201":
          description: The new schedule.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Schedule" }
              example: *schedule
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/NodeFull" }
    get:
      operationId: getSchedule
      tags: [schedules]
      summary: Get a schedule with its last and next ticks.
      description: "Requires the scope `read` or `schedule`."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/scheduleName"
      responses:
        "200":
          description: The schedule.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Schedule" }
              example: *schedule
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteSchedule
      tags: [schedules]
      summary: Delete a schedule.
      description: "Requires the scope `schedule`. It stores nothing after the response, and its messages stay."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/scheduleName"
      responses:
        "204":
          description: The schedule was deleted.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/schedules/{schedule}/pause:
    post:
      operationId: pauseSchedule
      tags: [schedules]
      summary: Pause a schedule.
      description: "Requires the scope `schedule`. It stores nothing after the response."
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/scheduleName"
      responses:
        "200":
          description: The schedule.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Schedule" }
              example: *schedule
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/schedules/{schedule}/resume:
    post:
      operationId: resumeSchedule
      tags: [schedules]
      summary: Resume a schedule.
      description: Requires the scope `schedule`. The ticks during the pause are not sent.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/scheduleName"
      responses:
        "200":
          description: The schedule.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Schedule" }
              example: *schedule
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/ticks:
    post:
      operationId: getTicks
      tags: [schedules]
      summary: Ask when a definition of a schedule would tick.
      description: Requires the scope `schedule`. Nothing is stored.
      parameters:
        - $ref: "#/components/parameters/spoolName"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SchedulePut" }
            example: { cron: "30 2 * * *", queue: reports }
      responses:
        "200":
          description: The next three ticks.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Ticks" }
              example: { nextTicks: ["2026-01-03T02:30:00.000Z", "2026-01-04T02:30:00.000Z", "2026-01-05T02:30:00.000Z"] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/cluster:
    get:
      operationId: clusterOverview
      tags: [cluster]
      summary: Get the cluster's status.
      description: |
        Requires the scope `admin`. The status comes from the leader. If the leader is unreachable, it comes from the responding node
        and `healthy` is false.
      responses:
        "200":
          description: The cluster's health and its nodes, sorted by name.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Cluster" }
              example:
                clusterId: 6f1d3c5a9be04f6d8a7c2b1e0d9f8a7b
                term: 7
                leader: n1
                seenBy: n1
                voters: 1
                votersWell: 1
                healthy: true
                mayFail: 0
                nodes:
                  - name: n1
                    instance: 0f1e2d3c4b5a6978
                    role: leader
                    reachable: true
                    lastContactMs: 0
                    peerAddress: 10.0.0.1:7000
                    apiAddress: 10.0.0.1:8080
                    gossipAddress: 10.0.0.1:7946
                    version: v1.0.0
                    appliedIndex: 120
                    commitIndex: 120
                    lagEntries: 0
                    clockOffsetMs: 0
                    stateIndex: 120
                    stateHash: 9be04f6d8a7c2b1e
                    diverged: false
                    diskFull: false
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NodeNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/cluster/nodes/{node}:
    delete:
      operationId: removeNode
      tags: [cluster]
      summary: Permanently remove a node from the cluster.
      description: "Requires the scope `admin`. The node then exits. Pass `instance`, so that a retry cannot remove a later node of the same name."
      parameters:
        - name: node
          in: path
          required: true
          schema: { $ref: "#/components/schemas/NodeName" }
          example: n3
        - name: instance
          in: query
          description: Remove the node only if it is this instance, so that a retry cannot remove a replacement with the same name.
          schema: { type: string, minLength: 1, maxLength: 64 }
      responses:
        "204":
          description: The node was removed.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NodeNotFound" }
        "409": { $ref: "#/components/responses/ClusterConflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/cluster/transfer:
    post:
      operationId: transferLead
      tags: [cluster]
      summary: Transfer leadership to another node.
      description: "Requires the scope `admin`. The request has no body. That is the one in `to`, or any up-to-date voter."
      parameters:
        - name: to
          in: query
          description: The new leader. The default is any up-to-date voter.
          schema: { $ref: "#/components/schemas/NodeName" }
      responses:
        "200":
          description: Leadership was transferred.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Lead" }
              example: { leader: n2 }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NodeNotFound" }
        "409": { $ref: "#/components/responses/ClusterConflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/cluster/finish-upgrade:
    post:
      operationId: finishUpgrade
      tags: [cluster]
      summary: Make a held upgrade permanent.
      description: |
        Requires the scope `admin`. The request has no body. You cannot [roll
        back](https://github.com/spoolraft/spoolraft/blob/main/docs/operations/upgrades.md#roll-back) afterwards. It is safe to repeat. `503
        upgrade_pending` names a member that is down or old.
      responses:
        "200":
          description: The cluster has adopted this node's log version, now or earlier.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/FinishedUpgrade" }
              example: { logVersion: 31 }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NodeNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/cluster/backup:
    get:
      operationId: backUpCluster
      tags: [cluster]
      summary: Back up the running cluster.
      description: |
        Requires the scope `backup` or `admin`. The
        [backup](https://github.com/spoolraft/spoolraft/blob/main/docs/operations/backup-and-restore.md) has every write that was acknowledged
        before the request. It is streamed without a length, so verify the file.
      responses:
        "200":
          description: The backup.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Spooler-Disk-Reserve:
              description: The bytes that must stay free on the responding node's disk. A backup that shares a node's disk must leave them.
              schema: { type: integer, format: int64, minimum: 0 }
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NodeNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/cluster/backup/confirm:
    post:
      operationId: confirmBackup
      tags: [cluster]
      summary: Report that a backup is stored.
      description: "Requires the scope `backup` or `admin`. The request has no body. With the header `Spoolraft-Backup-Interval`, in seconds, the status warns after two intervals without a report, and otherwise after a day."
      responses:
        "204":
          description: The time was recorded.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NodeNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/channels:
    get:
      operationId: listChannels
      tags: [channels]
      summary: List the channels by name.
      description: Requires the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
      responses:
        "200":
          description: A page of channels.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ChannelPage" }
              example: {"items": [{"name": "payments", "version": 3, "changedAt": "2026-01-02T03:04:05.678Z", "state": "loaded", "config": {"deduplication": {"header": "Idempotency-Key", "window_secs": 300, "on_backend_error": "deny"}, "steps": [{"enqueue": {"queue": "orders"}}]}}]}
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/channels/{channel}:
    put:
      operationId: putChannel
      tags: [channels]
      summary: Create a channel or replace its configuration.
      description: "Requires the scope `admin`."
      parameters:
        - $ref: "#/components/parameters/channelName"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ChannelConfig" }
            example: {"deduplication": {"header": "Idempotency-Key", "window_secs": 300, "on_backend_error": "deny"}, "steps": [{"enqueue": {"queue": "orders"}}]}
      responses:
        "200":
          description: The saved channel.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Uninformed-Nodes: { $ref: "#/components/headers/UninformedNodes" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Channel" }
              example: {"name": "payments", "version": 3, "changedAt": "2026-01-02T03:04:05.678Z", "state": "loaded", "config": {"deduplication": {"header": "Idempotency-Key", "window_secs": 300, "on_backend_error": "deny"}, "steps": [{"enqueue": {"queue": "orders"}}]}}
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/NodeFull" }
    get:
      operationId: getChannel
      tags: [channels]
      summary: Get a channel.
      description: Requires the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "200":
          description: The channel.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Channel" }
              example: {"name": "payments", "version": 3, "changedAt": "2026-01-02T03:04:05.678Z", "state": "loaded", "config": {"deduplication": {"header": "Idempotency-Key", "window_secs": 300, "on_backend_error": "deny"}, "steps": [{"enqueue": {"queue": "orders"}}]}}
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteChannel
      tags: [channels]
      summary: Delete a channel.
      description: "Requires the scope `admin`. Its keys in the cluster are deleted with it."
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "204":
          description: It was deleted.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Uninformed-Nodes: { $ref: "#/components/headers/UninformedNodes" } }
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/channels/{channel}/losses:
    post:
      operationId: getChannelLosses
      tags: [channels]
      summary: Ask what a change or the deletion of a channel would delete or forget.
      description: Requires the scope `admin`. The body is that of the change. Nothing is changed.
      parameters:
        - $ref: "#/components/parameters/channelName"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ChannelConfig" }
            example: {"steps": [{"enqueue": {"queue": "orders"}}]}
      responses:
        "200":
          description: The losses.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Losses" }
              example: { update: [forgets the deduplication keys of the last 5m], delete: [forgets the deduplication keys of the last 5m] }
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/channels/{channel}/status:
    get:
      operationId: channelStatus
      tags: [channels]
      summary: Get a channel's status on the responding node.
      description: Requires the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "200":
          description: The channel's state, and statistics of its deduplication keys in the cluster.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ChannelStatus" }
              example: {"name": "payments", "state": "loaded", "since": "2026-01-02T03:04:05.678Z", "store": "raft", "claims": {"open": 1, "settled": 40, "claimedTotal": 43, "settledTotal": 40, "releasedTotal": 2, "lapsedTotal": 0}}
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/channels/{channel}/replay:
    post:
      operationId: replayChannel
      tags: [channels]
      summary: Replay the dead-lettered records of a channel's Kafka topics.
      description: "Requires the scope `admin`. It runs for up to 30 seconds and tries each record once, so repeat it while records remain."
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "200":
          description: The result of the replay.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ChannelReplay" }
              example: {"processed": 12, "repeats": 0, "failed": 1, "remaining": 0}
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/DeliveryUnavailable" }

  /v1/channels/{channel}/deliver:
    post:
      operationId: deliver
      tags: [channels]
      summary: Deliver a request to a channel.
      description: |
        Requires the scope `send`. A channel with a `signature` requires a valid signature instead of an API key. The channel's
        `deduplication` says where the deduplication key is. A key that was already processed gets 409 `duplicate`, and one that is
        still being processed gets 409 `in_flight`. If the last server reported success but its response body was lost, the delivery
        succeeds with an empty body and `Spoolraft-Body-Omitted: true`.

        A webhook may send the API key as the password of Basic authentication, and then gets 200 for a duplicate. A 401 for a request
        without a bearer token offers that scheme in a second `WWW-Authenticate` header.
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "200":
          description: |
            The delivery was processed, and the body is the output of the last step. A channel with a `signature` also returns 200 for
            a duplicate.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
        "2XX":
          description: The delivery was processed, and a step passed on its server's response.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            "*/*":
              schema: { type: string, format: binary }
        "3XX":
          description: A step's server returned one of the step's `final_statuses`. The delivery is complete, and this is that response.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            "*/*":
              schema: { type: string, format: binary }
        "400": { $ref: "#/components/responses/BadDelivery" }
        "401": { $ref: "#/components/responses/UnauthorizedDelivery" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Repeated" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "422":
          description: The kind is `key_reused`. The channel has `compare_body`, and the deduplication key was used with a different body.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ApiError" }
              example: {"kind": "key_reused", "message": "This key was already used with a different body. Nothing was processed. Use a new key for a new request."}
        "429": { $ref: "#/components/responses/RateLimited" }
        "4XX":
          description: |
            A step's server returned one of the step's `final_statuses`, which can also be a status listed above. The delivery is
            complete, and this is that response. A repeat gets the same status, with an error of the kind `final_status`.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            "*/*": {}
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "502": { $ref: "#/components/responses/StepFailed" }
        "503": { $ref: "#/components/responses/DeliveryUnavailable" }
        "504": { $ref: "#/components/responses/TimedOut" }

  /v1/connectors:
    get:
      operationId: listConnectors
      tags: [channels]
      summary: List the connectors by name.
      description: Requires the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
      responses:
        "200":
          description: A page of connectors.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ConnectorPage" }
              example: {"items": [{"name": "dedup-store", "version": 3, "changedAt": "2026-01-02T03:04:05.678Z", "config": {"type": "cache", "backend": "redis", "url": "redis://:${SPOOLRAFT_SECRET_REDIS}@10.0.0.9:6379/0"}}]}
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/connectors/{connector}:
    put:
      operationId: putConnector
      tags: [channels]
      summary: Create a connector or replace its configuration.
      description: "Requires the scope `admin`. Its channels are reloaded."
      parameters:
        - $ref: "#/components/parameters/connectorName"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ConnectorConfig" }
            example: {"type": "cache", "backend": "redis", "url": "redis://:${SPOOLRAFT_SECRET_REDIS}@10.0.0.9:6379/0"}
      responses:
        "200":
          description: The saved connector.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Connector" }
              example: {"name": "dedup-store", "version": 3, "changedAt": "2026-01-02T03:04:05.678Z", "config": {"type": "cache", "backend": "redis", "url": "redis://:${SPOOLRAFT_SECRET_REDIS}@10.0.0.9:6379/0"}}
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
        "507": { $ref: "#/components/responses/NodeFull" }
    get:
      operationId: getConnector
      tags: [channels]
      summary: Get a connector.
      description: Requires the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/connectorName"
      responses:
        "200":
          description: The connector.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Connector" }
              example: {"name": "dedup-store", "version": 3, "changedAt": "2026-01-02T03:04:05.678Z", "config": {"type": "cache", "backend": "redis", "url": "redis://:${SPOOLRAFT_SECRET_REDIS}@10.0.0.9:6379/0"}}
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteConnector
      tags: [channels]
      summary: Delete a connector.
      description: Requires the scope `admin`. Channels that use the connector are quarantined until they name another.
      parameters:
        - $ref: "#/components/parameters/connectorName"
      responses:
        "204":
          description: It was deleted.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/key:
    get:
      operationId: getKey
      tags: [keys]
      summary: Get the permissions of the request's API key.
      description: Accepts any valid API key.
      responses:
        "200":
          description: The API key's permissions.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/OwnKey" }
              example: { name: shop, scopes: [send], spools: [default] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/KeyNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/key/sqs:
    get:
      operationId: getSqsCredentials
      tags: [keys]
      summary: Get the AWS credentials of the request's API key, for the SQS API.
      description: "Accepts any valid API key."
      responses:
        "200":
          description: The credentials.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SqsCredentials" }
              example: { accessKeyId: EXAMPLEEXAMPLEEXAMPLE234, secretAccessKey: example-example-example-example-example-exa }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/SqsKeysDisabled" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/keys:
    get:
      operationId: listKeys
      tags: [keys]
      summary: List the API keys that are stored in the cluster.
      description: "Requires the scope `admin` and access to all spools. The scopes peek and schedule appear in `extraScopes`."
      responses:
        "200":
          description: All API keys, sorted by id.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/KeyList" }
              example:
                items:
                  - { id: 9d76af12c2be90bc7dcc8dbc6c42bd57bbf2a88ed24d9c74a97dd0ba9ff4e10b, name: shop, scopes: [send], spools: [default], createdAt: "2026-01-02T03:04:05.678Z" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/KeyNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/keys/{key}:
    put:
      operationId: putKey
      tags: [keys]
      summary: Create an API key or change its permissions.
      description: |
        Requires the scope `admin` and access to all spools. The id is the SHA-256 digest of a random key that the client generates, so the
        request is safe to retry. With `If-Match: *`, a missing or revoked key gets 404. An existing key keeps its
        `queues`, `topics` and `expiresAt` if the body omits them, and `null` removes them.
      parameters:
        - name: key
          in: path
          required: true
          schema: { $ref: "#/components/schemas/KeyId" }
          example: 9d76af12c2be90bc7dcc8dbc6c42bd57bbf2a88ed24d9c74a97dd0ba9ff4e10b
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/KeyPut" }
            example: { name: shop, scopes: [send], spools: [default] }
      responses:
        "200":
          description: The existing API key was updated.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Uninformed-Nodes: { $ref: "#/components/headers/UninformedNodes" } }
          content: { application/json: { schema: { $ref: "#/components/schemas/Key" } } }
        "201":
          description: The API key was created and is valid on every node.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Key" }
              example: { id: 9d76af12c2be90bc7dcc8dbc6c42bd57bbf2a88ed24d9c74a97dd0ba9ff4e10b, name: shop, scopes: [send], spools: [default], createdAt: "2026-01-02T03:04:05.678Z" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/KeyLimit" }
        "404": { $ref: "#/components/responses/KeyNotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/KeyNameTaken" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteKey
      tags: [keys]
      summary: Revoke an API key.
      description: Requires the scope `admin` and access to all spools.
      parameters:
        - name: key
          in: path
          required: true
          schema: { $ref: "#/components/schemas/KeyId" }
          example: 9d76af12c2be90bc7dcc8dbc6c42bd57bbf2a88ed24d9c74a97dd0ba9ff4e10b
      responses:
        "204":
          description: Every node now rejects the API key, even if its key file contains it.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" }, Spooler-Uninformed-Nodes: { $ref: "#/components/headers/UninformedNodes" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/KeyNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/features:
    get:
      operationId: listFeatures
      tags: [cluster]
      summary: List the optional features that every node supports.
      description: |
        Accepts any valid API key and works without a leader. `delivery` stands for attributes, groups, backoff, dead-letter queues,
        receive keys and repeatable settlements. `expiry` stands for `deadLetterExpired` and for restarts of retention that cover
        a whole group. `topics`, `tenants`, `schedules`, `deliveryTimes`, `priorities` and `runNow` stand for those features.
        `noRetention` says that `retentionSeconds` may be 0, and is 0 by default. Ignore names that you do not know.
        With the header `Prefer: wait-for-ticket`, a node that has just started first catches up, so that it can issue a ticket, and responds with 503 if it has no leader.
      responses:
        "200":
          description: The features.
          headers: { Spoolraft-Ticket: { $ref: "#/components/headers/Ticket" }, X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Features" }
              example: { features: [delivery, expiry, topics, tenants, schedules, trail, coalescing, sparing, deliveryTimes, priorities, runNow, noRetention] }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /healthz:
    get:
      operationId: health
      tags: [server]
      summary: Check that the process responds.
      security: []
      responses:
        "200":
          description: The process is running.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Health" }
              example: { status: ok, version: 1.0.0 }
        "500": { $ref: "#/components/responses/Unconfirmed" }
  /readyz:
    get:
      operationId: ready
      description: |
        A node that is [not ready](https://github.com/spoolraft/spoolraft/blob/main/docs/operations/health.md#readiness) responds with 503 and
        a `reason`. `missing` lists unreachable members.
      tags: [server]
      summary: Check that this node knows a leader, has caught up and is a voter.
      security: []
      responses:
        "200":
          description: The node is ready.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Ready" }
              example: { ready: true }
        "503":
          description: The node is not ready. The body gives the reason.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Leader: { $ref: "#/components/headers/Leader" }
            Retry-After: { $ref: "#/components/headers/RetryAfter" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Ready" }
              example: { ready: false, reason: no leader is known }
        "500": { $ref: "#/components/responses/Unconfirmed" }
  /metrics:
    get:
      operationId: metrics
      tags: [server]
      summary: Get metrics in the Prometheus text format.
      description: They name schedules only for an API key with the scope `read` or `admin` that may use all spools and queues.
      security: []
      responses:
        "200":
          description: The metrics.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            text/plain:
              schema: { type: string }
        "500": { $ref: "#/components/responses/Unconfirmed" }
  /openapi.yaml:
    get:
      operationId: openapi
      tags: [server]
      summary: Get the OpenAPI document.
      security: []
      responses:
        "200":
          description: The document.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Leader: { $ref: "#/components/headers/Leader" } }
          content:
            application/yaml:
              schema: { type: string }
        "500": { $ref: "#/components/responses/Unconfirmed" }

components:
  securitySchemes:
    key:
      type: http
      scheme: bearer
      description: An API key from the cluster or from a node's key file. The scopes are `send`, `receive`, `read`, `peek`, `schedule` and `admin`, and in a key file also `backup`. The scope `admin` includes `schedule`.

  parameters:
    spoolName:
      name: spool
      in: path
      required: true
      description: The spool. `default` always exists.
      schema: { $ref: "#/components/schemas/Name" }
      example: default
    queueName:
      name: queue
      in: path
      required: true
      schema: { $ref: "#/components/schemas/Name" }
      example: orders
    scheduleName:
      name: schedule
      in: path
      required: true
      schema: { type: string, minLength: 1, maxLength: 80, pattern: "^[A-Za-z0-9_:-]+$" }
      example: nightly
    topicName:
      name: topic
      in: path
      required: true
      schema: { $ref: "#/components/schemas/TopicName" }
      example: orders
    topicUid:
      name: uid
      in: query
      description: Change the topic only if it has this uid, and so has not been recreated.
      schema: { type: string, minLength: 1, maxLength: 64 }
    jobId:
      name: job
      in: path
      required: true
      description: The job's id, chosen by the client that starts it.
      schema: { $ref: "#/components/schemas/Name" }
      example: purge-1
    channelName:
      name: channel
      in: path
      required: true
      schema: { $ref: "#/components/schemas/Name" }
      example: payments
    connectorName:
      name: connector
      in: path
      required: true
      schema: { $ref: "#/components/schemas/Name" }
      example: dedup-store
    match:
      name: match
      in: query
      description: Include only names that this RE2 expression matches. It is not anchored.
      schema: { type: string, maxLength: 1024 }
    limit:
      name: limit
      in: query
      schema: { type: integer, minimum: 1, maximum: 1000, default: 100 }
    afterName:
      name: after
      in: query
      description: The `next` value of the previous page.
      schema: { type: string, maxLength: 128, pattern: "^[A-Za-z0-9_:-]*$" }
    consistency:
      name: consistency
      in: query
      description: |
        With `stale`, the node responds immediately from its own state, which may be out of date, even without a leader. By default,
        the response includes every write that was acknowledged before the request.
      schema: { type: string, const: stale }
    handle:
      name: handle
      in: query
      description: "With `true`, the response has a [handle](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#handles)."
      schema: { type: boolean, default: false }
    delay:
      name: Spooler-Delay-Seconds
      in: header
      description: How many seconds the message stays invisible.
      schema: { type: integer, minimum: 0, maximum: 604800, default: 0 }
    dedupString:
      name: Spooler-Dedup-String
      in: header
      description: |
        The case-sensitive [deduplication key](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/idempotent-sends.md). Surrounding
        spaces are ignored.
      schema: { type: string, minLength: 1, maxLength: 256, pattern: "^[ -~]+$" }
      example: order-4711
    dedupHash:
      name: Spooler-Dedup-Hash
      in: header
      description: "Instead of the key, the first 16 bytes of its SHA-256 digest, in hexadecimal."
      schema: { type: string, pattern: "^[0-9A-Fa-f]{32}$" }
    attributes:
      name: Spooler-Attributes
      in: header
      description: "A JSON object of up to 32 strings, with non-ASCII characters escaped. A send accepts 2 KiB, an ack-and-send 32 KiB, and a batch more."
      schema: { type: string, minLength: 2, maxLength: 32768 }
      example: '{"tenant":"acme"}'
    group:
      name: Spooler-Group
      in: header
      description: |
        The [ordered group](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/ordered-groups.md), in printable ASCII without spaces.
      schema: { $ref: "#/components/schemas/Group" }
    tenant:
      name: Spooler-Tenant
      in: header
      description: "The [tenant](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/tenants.md), with the syntax of a group."
      schema: { $ref: "#/components/schemas/TenantName" }
    reason:
      name: Spooler-Reason
      in: header
      description: The failure reason, as percent-encoded UTF-8. It is truncated to 256 bytes, and malformed text is repaired.
      schema: { type: string }
    retryDelay:
      name: Spooler-Delay-Seconds
      in: header
      description: How many seconds to wait before the retry. It overrides the queue's backoff, even if it is 0.
      schema: { type: integer, minimum: 0, maximum: 604800 }
    leaseSeconds:
      name: leaseSeconds
      in: query
      description: The length of this lease. The default is the queue's `leaseTimeoutSeconds`.
      schema: { type: integer, minimum: 1, maximum: 31536000 }
    prefer:
      name: Prefer
      in: header
      description: |
        A list of preferences. With `wait-for-rate-limit`, a long poll waits for the queue's rate limit instead of getting 429 at once.
        With `brief-lease` and no `leaseSeconds`, a lease that can expire lasts at most 25 seconds until it is renewed, if the queue has retries.
        With `guard-last-attempt`, also on a renewal, an expiry of that lease adds another attempt instead of failing the message, up to 20 times and only if the queue has retries.
      schema: { type: string }
      example: wait-for-rate-limit
    receiveKey:
      name: receiveKey
      in: query
      description: |
        A random key that makes the receive [safe to
        retry](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-messages.md#retry-a-receive).
      schema: { type: string, minLength: 1, maxLength: 256, pattern: "^[ -~]+$" }
    perGroup:
      name: perGroup
      in: query
      description: How many consecutive messages of one group the response may contain. Process them in order.
      schema: { type: integer, minimum: 1, maximum: 1000, default: 1 }
    repeatable:
      name: repeatable
      in: query
      description: |
        Makes the settlement safe to retry. For 120 seconds, an identical repeat succeeds again without changing anything, so 410 proves
        that the settlement did not happen.
      schema: { type: boolean }
    restartRetention:
      name: restartRetention
      in: query
      description: It has no effect, because every recovery restarts the retention.
      deprecated: true
      schema: { type: boolean }
    resultWait:
      name: waitSeconds
      in: query
      description: How long to wait. With 0, the response has the present status.
      schema: { type: integer, minimum: 0, maximum: 60, default: 20 }
    leaseToken:
      name: Spooler-Lease
      in: header
      required: true
      description: The lease token from a receive.
      schema: { $ref: "#/components/schemas/Token" }
    handleToken:
      name: Spooler-Handle
      in: header
      required: true
      description: The handle from a send or a listing.
      schema: { $ref: "#/components/schemas/Token" }

  requestBodies:
    Payload:
      required: false
      description: |
        The payload, which may be empty or binary. Together with the attributes, the group and the tenant, it is limited to 1 MiB unless
        the server is configured otherwise. The content type is ignored.
      content:
        application/octet-stream:
          schema: { type: string, format: binary }
          example: hello

  headers:
    RequestId:
      description: The id of this request in the server's log.
      required: true
      schema: { type: string }
    Leader:
      description: |
        Whether the responding node was the leader when the request arrived. Any node accepts any request, but a follower forwards
        writes to the leader, which costs a round trip.
      schema: { type: string, enum: ["true", "false"] }
    Ticket:
      description: |
        A ticket for the `Spoolraft-Call` of later sends with this API key. The response to such a send has one too. A node that
        has just started may have none yet.
      schema: { type: string, example: 9f3c51e0a27b64d8-1a2f }
    UninformedNodes:
      description: |
        The nodes that may not have learned of the change, separated by commas. Until such a node reaches the leader again, it
        uses the earlier API keys and channels for stale reads and for the http steps of channels.
      schema: { type: string, example: "n2, n3" }
    MessageId:
      description: The id of the message.
      required: true
      schema: { $ref: "#/components/schemas/MessageId" }
    Handle:
      description: A handle for the message in its current state, if the request asked for one.
      schema: { $ref: "#/components/schemas/Token" }
    Lease:
      description: The token that settles or renews this delivery.
      required: true
      schema: { $ref: "#/components/schemas/Token" }
    LeaseExpiresAt:
      description: When the lease expires. Absent if it never does.
      schema: { $ref: "#/components/schemas/Time" }
    MessageTime:
      description: A timestamp of the message. Absent if it does not apply.
      schema: { $ref: "#/components/schemas/Time" }
    Traceparent:
      description: "The value that the message was sent with, if any."
      schema: { type: string }
    LeaseRemaining:
      description: "The time that the lease has left. Schedule renewals by it, because clocks differ."
      schema: { type: integer, format: int64, minimum: 0 }
    Retries:
      description: "The number of retries so far."
      required: true
      schema: { type: integer, format: int64, minimum: 0 }
    State:
      description: The state of the message.
      required: true
      schema: { $ref: "#/components/schemas/MessageState" }
    Attributes:
      description: "The value that the message was sent with, if any."
      schema: { type: string, maxLength: 2048 }
    SqsOmitted:
      description: "`true` if SQS consumers see more, such as an SNS notification or the types of attributes."
      schema: { type: string }
    AttributesOmitted:
      description: "`true` if the attributes are too large for a header. A batch receive returns them."
      schema: { type: string }
    Group:
      description: "The value that the message was sent with, if any."
      schema: { $ref: "#/components/schemas/Group" }
    Tenant:
      description: "The value that the message was sent with, if any."
      schema: { $ref: "#/components/schemas/TenantName" }
    Priority:
      description: "The value that the message was sent with, if any."
      schema: { $ref: "#/components/schemas/Priority" }
    Topic:
      description: "The origin of a published copy."
      schema: { $ref: "#/components/schemas/TopicName" }
    PublishId:
      description: "The origin of a published copy."
      schema: { $ref: "#/components/schemas/MessageId" }
    Copies:
      description: For a publish, the number of queues that received a copy. It may be 0.
      schema: { $ref: "#/components/schemas/Count" }
    Reason:
      description: The latest failure reason, as percent-encoded UTF-8.
      schema: { type: string }
    StableId:
      description: "The [id that survives moves](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#identity)."
      schema: { $ref: "#/components/schemas/StableId" }
    FirstId:
      description: "The original value, if the message has moved."
      schema: { $ref: "#/components/schemas/MessageId" }
    FirstCreatedAt:
      description: "The original value, if the message has moved."
      schema: { $ref: "#/components/schemas/Time" }
    Warning:
      description: Why a stored message may not behave as its sender expects, such as a message without a group in a coalescing queue.
      schema: { type: string }
    MovedFrom:
      description: "Where the message failed before it moved here, as the JSON of a listed message's `movedFrom`."
      schema: { type: string }
    RetryBackoff:
      description: "`true` if the queue has a `retryBackoff`, so a nack needs no delay of its own."
      schema: { type: string }
    Settled:
      description: "`true` if all settlements in the request's body are stored."
      schema: { type: string }
    Expired:
      description: "With `Prefer: guard-last-attempt`, this is `true` if the previous lease of one of the messages may have expired."
      schema: { type: string }
    MaxResultBytes:
      description: The length limit of a result or a progress report. It is absent if the queue keeps no results.
      schema: { type: integer }
    ResultToken:
      description: The proof of this send, with which an API key without the scopes `receive` and `peek` can wait for the message or cancel it. Only a queue that keeps results issues one.
      schema: { type: string }
    AloneMs:
      description: |
        With `Prefer: guard-last-attempt`, this is set if the only message has no retry left and may have crashed a worker. Start no other job for at most this long.
        While the message runs alone, renew it without that preference, so that a crash fails it.
      schema: { type: integer }
    AppliedIndex:
      description: |
        With `consistency=stale`, the last log entry that the response reflects. Of two responses, the one with the higher index is
        newer.
      schema: { $ref: "#/components/schemas/Count" }
    RetryAfter:
      description: How many seconds to wait before retrying.
      required: true
      schema: { type: integer, format: int64, minimum: 1 }
    RetryAfterMs:
      description: The same wait in milliseconds, not rounded up to a second.
      schema: { type: integer, format: int64, minimum: 1 }

  schemas:
    Name:
      type: string
      minLength: 1
      maxLength: 128
      pattern: "^[A-Za-z0-9_:-]+$"
    TopicName:
      type: string
      minLength: 1
      maxLength: 256
      pattern: "^[A-Za-z0-9_:-]+$"
    TenantName:
      description: Whom a message is for, such as a customer. Tenants share the consumers fairly. Each tenant has its own groups.
      type: string
      minLength: 1
      maxLength: 128
      pattern: "^[!-~]+$"
    Time:
      type: string
      format: date-time
      pattern: "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\\.[0-9]{3}Z$"
    MessageId:
      description: The queue's number in the cluster, followed by the message's number in the queue.
      type: string
      pattern: "^[1-9][0-9]*-[1-9][0-9]*$"
    Token:
      description: An opaque, URL-safe token.
      type: string
      pattern: "^[A-Za-z0-9_-]+$"
    MessageState:
      type: string
      enum: [delayed, visible, pending, failed, unavailable]
    Attributes:
      description: Named strings that are stored with a message. Names are case-sensitive and have 1 to 256 characters.
      type: object
      maxProperties: 32
      additionalProperties: { type: string }
    Group:
      description: The ordered group of a message. Messages of one group are delivered in the order in which they were stored. A group belongs to its messages' tenant.
      type: string
      minLength: 1
      maxLength: 128
      pattern: "^[!-~]+$"
    Reason:
      description: The latest failure reason that a consumer gave.
      type: string
    Features:
      type: object
      additionalProperties: true
      required: [features]
      properties:
        features: { type: array, items: { type: string } }
    Count:
      type: integer
      format: int64
      minimum: 0

    StableId:
      description: A UUID that survives retries, dead-lettering, redrives, moves and restores. It is also the SQS `MessageId`.
      type: string
    RecvRateLimit:
      description: |
        The [maximum rate of deliveries](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/queue-settings.md#receive-rate-limit), as a bucket of `burst` tokens that starts full and gains one
        every `intervalMicros`. Null, the default, means no limit. In a request, so does 0 in both fields.
      type: [object, "null"]
      required: [intervalMicros, burst]
      properties:
        intervalMicros: { type: integer, format: int64, minimum: 0, maximum: 3600000000 }
        burst: { type: integer, minimum: 0, maximum: 1000000 }
    RetryBackoff:
      description: |
        The [wait before a retry](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/retries-and-dead-letters.md#exponential-backoff). It starts at `initialSeconds` and doubles
        up to `maxSeconds`, which must not be smaller. Each wait is shortened at random by up to half. With null, the default, the queue
        retries at once.
      type: [object, "null"]
      required: [initialSeconds, maxSeconds]
      properties:
        initialSeconds: { type: integer, minimum: 1, maximum: 604800 }
        maxSeconds: { type: integer, minimum: 1, maximum: 604800 }
    SettingsPatch:
      type: object
      additionalProperties: false
      properties:
        leaseTimeoutSeconds: { type: integer, minimum: 0, maximum: 31536000, description: "How long a lease lasts (the visibility timeout). The default is 300. With 0, leases never expire, and a lost one must be [taken back](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-messages.md#requests-with-a-handle)." }
        maxRetries: { type: integer, minimum: 0, maximum: 65535, description: "How many times a message is retried after a nack or an expired lease before it fails. The default is 10." }
        dedupWindowSeconds: { type: integer, minimum: 0, maximum: 604800, description: "How long a deduplication key is remembered, counted from the original send. The default is 0, which rejects sends with a key." }
        retentionSeconds: { type: integer, minimum: 0, maximum: 31536000, description: "How long a message is [kept](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#retention) after it first becomes visible. The default is 0, which keeps it until it is settled. Any other value must be at least 60." }
        recvRateLimit: { $ref: "#/components/schemas/RecvRateLimit" }
        paused: { type: boolean, description: "If true, the queue looks empty to receives. Sends, settlements and retention continue." }
        retryBackoff: { $ref: "#/components/schemas/RetryBackoff" }
        deadLetterQueue: { type: [string, "null"], minLength: 1, maxLength: 128, pattern: "^[A-Za-z0-9_:-]+$", description: "Another existing queue of the spool, to which [failed messages move](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/retries-and-dead-letters.md#dead-letter-queues). Null, the default, means none." }
        unlimitedRetries: { type: boolean, description: "If true, `maxRetries` does not apply." }
        deadLetterExpired: { type: boolean, description: "If true, [expired messages](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/retries-and-dead-letters.md#expired-messages) move to the dead-letter queue instead of being deleted. It requires `deadLetterQueue`. It becomes true when the queue gains one, unless that request sets it, and false when that is removed." }
        tenantConcurrency: { type: integer, minimum: 0, maximum: 1000000, description: "The maximum number of leases of each tenant. Messages without a tenant count as one tenant. The default is 0, which means no limit." }
        coalesce: { type: [string, "null"], pattern: "^(throttle|debounce)$", description: "With `throttle` or `debounce`, a new message [replaces the waiting message](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/queue-settings.md#coalescing) of its group. It requires `deadLetterQueue`, and is fixed when the queue is created." }
        resultRetentionSeconds: { type: integer, minimum: 0, maximum: 31536000, description: "How long the queue keeps the [status and the result](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/results-and-progress.md) of a finished message. The default is 0, which keeps none. The spool's `maxRetentionSeconds` limits it." }
    Settings:
      type: object
      additionalProperties: true
      required: [leaseTimeoutSeconds, maxRetries, dedupWindowSeconds, retentionSeconds, effectiveRetentionSeconds, recvRateLimit]
      properties:
        leaseTimeoutSeconds: { type: integer }
        maxRetries: { type: integer }
        dedupWindowSeconds: { type: integer }
        retentionSeconds: { type: integer }
        effectiveRetentionSeconds: { type: integer, format: int64, description: "The smaller of the queue's retention and the spool's limit, or 0 if neither is set." }
        recvRateLimit: { $ref: "#/components/schemas/RecvRateLimit" }
        paused: { type: boolean, description: Absent unless the queue is paused. }
        retryBackoff: { $ref: "#/components/schemas/RetryBackoff" }
        deadLetterQueue: { $ref: "#/components/schemas/Name" }
        unlimitedRetries: { type: boolean, description: Absent unless it is true. }
        deadLetterExpired: { type: boolean, description: Absent unless it is true. }
        tenantConcurrency: { type: integer, description: Absent if there is no limit. }
        coalesce: { type: string, description: "`throttle` or `debounce`. Absent if the queue keeps every message." }
        resultRetentionSeconds: { type: integer, description: Absent if the queue keeps no results. }
    Queue:
      type: object
      additionalProperties: true
      required: [name, uid, createdAt, state, settings, stats]
      properties:
        warnings: { type: array, items: { type: string }, description: Why the queue may not coalesce as expected. Absent if there are none. }
        warningDetails: { type: array, items: { $ref: "#/components/schemas/WarningDetail" }, description: "The same warnings, each with its `text` and its `kind`: `debounced`, `ungrouped`, `no_dedup_window`, `unlimited_retries`, `endless_leases`, `content_based_dedup` or `dead_letters_coalesce`." }
        causes: { type: array, items: { $ref: "#/components/schemas/Cause" }, description: "Why its messages wait. Present only with `Prefer: causes`." }
        name: { $ref: "#/components/schemas/Name" }
        uid: { type: string, minLength: 1, maxLength: 64, description: A unique id. A queue that is recreated under the same name has a different one. }
        createdAt: { $ref: "#/components/schemas/Time" }
        state: { type: string, enum: [active, draining, deleting] }
        settings: { $ref: "#/components/schemas/Settings" }
        stats: { $ref: "#/components/schemas/Stats" }
        sqs:
          type: object
          additionalProperties: true
          description: The tags, and the SQS attributes that have no native setting. Present only if the request names the queue.
          properties:
            attributes: { type: object, additionalProperties: { type: string } }
            tags: { type: object, additionalProperties: { type: string } }
    Priority: { type: integer, minimum: 0, maximum: 9, description: "Of a tenant's messages, those with a higher priority are delivered first. The default is 0, which responses omit." }
    Tenant:
      type: object
      additionalProperties: true
      required: [name, waiting, pending, failed, limited]
      properties:
        name: { $ref: "#/components/schemas/TenantName" }
        waiting: { type: integer, format: int64, minimum: 0, description: Visible and delayed messages. }
        pending: { $ref: "#/components/schemas/Count" }
        failed: { $ref: "#/components/schemas/Count" }
        limited: { type: boolean, description: "True if the tenant has reached `tenantConcurrency`." }
        waitingSince: { type: string, format: date-time, description: "When the tenant's next message became visible. Absent if none is visible." }
    TenantPage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/Tenant" } }
        next: { $ref: "#/components/schemas/TenantName" }
    TopicPatch:
      type: object
      additionalProperties: false
      properties:
        dedupWindowSeconds: { type: integer, minimum: 0, maximum: 604800, description: "How long deduplication keys are remembered. The default is 300, and 0 rejects publishes with a key." }
        requireMatch: { type: boolean, description: "If true, a publish that would store no copy gets 409 `no_subscription`. One to a topic without an active subscription gets that anyway, unless the topic belongs to SNS." }
        subscriptions:
          type: object
          propertyNames: { pattern: "^[A-Za-z0-9_:-]{1,128}$" }
          additionalProperties: { $ref: "#/components/schemas/SubscriptionPut" }
          description: "For a new topic, an object that maps existing queues to their subscriptions. An existing topic keeps its own."
    TopicSettings:
      type: object
      additionalProperties: true
      required: [dedupWindowSeconds, requireMatch]
      properties:
        dedupWindowSeconds: { type: integer }
        requireMatch: { type: boolean }
    TopicStats:
      type: object
      additionalProperties: true
      required: [publishedTotal, unroutedTotal, dedupKeys]
      properties:
        publishedTotal: { $ref: "#/components/schemas/Count" }
        unroutedTotal: { type: integer, format: int64, minimum: 0, description: Publishes that stored no copy. }
        copiedTotal: { type: integer, format: int64, minimum: 0, description: "The sum over the current subscriptions." }
        skippedTotal: { type: integer, format: int64, minimum: 0, description: "The sum over the current subscriptions." }
        deadLetteredTotal: { type: integer, format: int64, minimum: 0, description: "The sum over the current subscriptions." }
        inactiveSubscriptions: { type: integer, format: int64, minimum: 0, description: "Subscriptions whose queues are missing or draining." }
        evictedTotal: { type: integer, format: int64, minimum: 0, description: "Subscriptions of deleted queues that were removed to make room for new ones." }
        dedupKeys: { $ref: "#/components/schemas/Count" }
    Topic:
      type: object
      additionalProperties: true
      required: [name, uid, createdAt, settings, stats, subscriptionCount]
      properties:
        name: { $ref: "#/components/schemas/TopicName" }
        uid: { type: string, minLength: 1, maxLength: 64, description: A unique id. A topic that is recreated under the same name has a different one. }
        createdAt: { $ref: "#/components/schemas/Time" }
        settings: { $ref: "#/components/schemas/TopicSettings" }
        stats: { $ref: "#/components/schemas/TopicStats" }
        subscriptionCount: { $ref: "#/components/schemas/Count" }
        subscriptions: { type: array, items: { $ref: "#/components/schemas/Subscription" }, description: Sorted by queue. Absent in a listing of all topics. }
    TopicPage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/Topic" } }
        next: { $ref: "#/components/schemas/TopicName" }
    SubscriptionPut:
      type: object
      additionalProperties: false
      properties:
        filter: { type: [object, "null"], additionalProperties: {}, description: "A [filter](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-topics.md#filters) in the syntax of Amazon SNS. Without one, the queue gets every message." }
        filterOn: { type: string, enum: [attributes, payload], description: "What the filter examines, by default the attributes." }
        snsEnvelope: { type: boolean, description: "If true, SQS consumers get SNS notifications." }
        deadLetterQueue: { type: [string, "null"], pattern: "^[A-Za-z0-9_:-]{1,128}$", description: Another queue that gets the copies while the subscribed one is missing or draining. }
        unordered: { type: boolean, description: "If true, the copies belong to no group, so they are delivered in parallel." }
    Subscription:
      type: object
      additionalProperties: true
      required: [queue, filterOn, snsEnvelope, state, copiedTotal, filteredTotal, skippedTotal]
      properties:
        queue: { $ref: "#/components/schemas/Name" }
        filter: { type: object, additionalProperties: {}, description: Absent if the subscription has no filter. }
        filterOn: { type: string, enum: [attributes, payload] }
        snsEnvelope: { type: boolean }
        state: { type: string, description: "`active`, `queue_missing` or `queue_draining`. Publishes skip a subscription that is not active." }
        copiedTotal: { $ref: "#/components/schemas/Count" }
        filteredTotal: { type: integer, format: int64, minimum: 0, description: Publishes that did not match the filter. }
        skippedTotal: { type: integer, format: int64, minimum: 0, description: Matching publishes that were not copied because the queue was missing or draining. }
        deadLetteredTotal: { type: integer, format: int64, minimum: 0, description: "Copies that went to the dead-letter queue instead of being skipped." }
        deadLetterQueue: { $ref: "#/components/schemas/Name" }
        unordered: { type: boolean }
        filterText: { type: string, description: "The filter as text, for clients whose JSON parsers round large numbers." }
        warnings: { type: array, items: { type: string }, description: The parts of the filter that can never match or look like mistakes. }
    TopicMatchRequest:
      type: object
      additionalProperties: false
      properties:
        payload: { type: string }
        attributes: { $ref: "#/components/schemas/Attributes" }
        tenant: { $ref: "#/components/schemas/TenantName" }
        filter: { type: [object, "null"], additionalProperties: {}, description: A further filter to try on the message. It is not stored. }
        filterOn: { type: string, enum: [attributes, payload] }
    TopicMatch:
      type: object
      additionalProperties: true
      required: [copies, subscriptions]
      properties:
        copies: { $ref: "#/components/schemas/Count" }
        subscriptions: { type: array, items: { $ref: "#/components/schemas/SubscriptionMatch" } }
        filter: { $ref: "#/components/schemas/FilterMatch" }
    SubscriptionMatch:
      type: object
      additionalProperties: true
      required: [queue, outcome, reason]
      properties:
        queue: { $ref: "#/components/schemas/Name" }
        outcome: { type: string, description: "`copied`, `filtered`, `dead_lettered` or `skipped`." }
        reason: { type: string }
    FilterMatch:
      description: The result of the filter in the request.
      type: object
      additionalProperties: true
      required: [matches, reason]
      properties:
        matches: { type: boolean }
        reason: { type: string }
        warnings: { type: array, items: { type: string } }
    SpoolPatch:
      type: object
      additionalProperties: false
      properties:
        suspended: { type: boolean, description: "If true, every request for the spool's queues and messages gets 402. Leases and retention keep running." }
        maxMessages: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "A quota on their number. 0, the default, means unlimited." }
        maxDataBytes: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "The quota for payloads, attributes, and group and tenant names. 0 means unlimited." }
        maxDedupKeys: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "A quota on their number. 0, the default, means unlimited." }
        maxQueues: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "A quota on their number. 0, the default, means unlimited." }
        maxSchedules: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "A quota on their number. 0, the default, means unlimited." }
        maxRetentionSeconds: { type: integer, minimum: 0, maximum: 31536000, description: "The longest retention, also for queues that have none. **Setting or lowering it also expires stored messages.** 0 means unlimited." }
    Spool:
      type: object
      additionalProperties: true
      required: [name, suspended, maxMessages, maxDataBytes, maxDedupKeys, maxQueues, maxRetentionSeconds, usage]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        suspended: { type: boolean }
        maxMessages: { $ref: "#/components/schemas/Count" }
        maxDataBytes: { $ref: "#/components/schemas/Count" }
        maxDedupKeys: { $ref: "#/components/schemas/Count" }
        maxQueues: { $ref: "#/components/schemas/Count" }
        maxSchedules: { $ref: "#/components/schemas/Count" }
        maxRetentionSeconds: { $ref: "#/components/schemas/Count" }
        usage: { $ref: "#/components/schemas/SpoolUsage" }
    SpoolView:
      description: Quotas and usage are included only for an administrator's API key. Statistics are absent while the spool is suspended.
      type: object
      additionalProperties: true
      required: [name, suspended, queueCount]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        suspended: { type: boolean }
        maxMessages: { $ref: "#/components/schemas/Count" }
        maxDataBytes: { $ref: "#/components/schemas/Count" }
        maxDedupKeys: { $ref: "#/components/schemas/Count" }
        maxQueues: { $ref: "#/components/schemas/Count" }
        maxSchedules: { $ref: "#/components/schemas/Count" }
        maxRetentionSeconds: { $ref: "#/components/schemas/Count" }
        usage: { $ref: "#/components/schemas/SpoolUsage" }
        queueCount: { $ref: "#/components/schemas/Count" }
        stats: { $ref: "#/components/schemas/Stats" }
    SpoolUsage:
      type: object
      additionalProperties: true
      required: [messages, dataBytes, dedupKeys, queues]
      properties:
        messages: { $ref: "#/components/schemas/Count" }
        dataBytes: { $ref: "#/components/schemas/Count" }
        dedupKeys: { $ref: "#/components/schemas/Count" }
        queues: { $ref: "#/components/schemas/Count" }
        schedules: { $ref: "#/components/schemas/Count" }
    SpoolPage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/Spool" } }
        next: { $ref: "#/components/schemas/Name" }
    QueuePage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/Queue" } }
        next: { $ref: "#/components/schemas/Name" }
    Stats:
      description: A field that is not required is absent if it is zero or unknown.
      type: object
      additionalProperties: true
      required: [total, dataBytes, delayed, visible, pending, failed, unavailable, addedTotal, ackedTotal, nackedTotal, releasedTotal, failedTotal, discardedTotal, expiredTotal]
      properties:
        total: { $ref: "#/components/schemas/Count", description: "An exact count of messages, in all or by [state](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#states)." }
        dataBytes: { $ref: "#/components/schemas/Count", description: "The size of payloads, attributes, and group and tenant names." }
        delayed: { $ref: "#/components/schemas/Count", description: "An exact count of messages, in all or by [state](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#states)." }
        visible: { $ref: "#/components/schemas/Count", description: "An exact count of messages, in all or by [state](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#states)." }
        pending: { $ref: "#/components/schemas/Count", description: "An exact count of messages, in all or by [state](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#states)." }
        failed: { $ref: "#/components/schemas/Count", description: "An exact count of messages, in all or by [state](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#states)." }
        unavailable: { $ref: "#/components/schemas/Count", description: "Always 0." }
        addedTotal: { $ref: "#/components/schemas/Count", description: "A counter since `startedAt`. Duplicates are not counted." }
        ackedTotal: { $ref: "#/components/schemas/Count", description: "A counter since `startedAt`. Duplicates are not counted." }
        nackedTotal: { $ref: "#/components/schemas/Count", description: "A counter since `startedAt`. Duplicates are not counted." }
        releasedTotal: { $ref: "#/components/schemas/Count", description: "A counter since `startedAt`. Duplicates are not counted." }
        failedTotal: { $ref: "#/components/schemas/Count", description: "A counter since `startedAt`. Duplicates are not counted." }
        discardedTotal: { $ref: "#/components/schemas/Count", description: "A counter since `startedAt`. Duplicates are not counted." }
        expiredTotal: { $ref: "#/components/schemas/Count", description: "A counter since `startedAt`. Duplicates are not counted." }
        oldestCreatedAt: { $ref: "#/components/schemas/Time", description: "The creation time of the oldest message." }
        sampledAt: { $ref: "#/components/schemas/Time", description: "The time of these statistics." }
        startedAt: { $ref: "#/components/schemas/Time", description: "The queue's creation time." }
        asOf: { $ref: "#/components/schemas/AsOf" }
        deadLetteredTotal: { type: integer, format: int64, minimum: 0, description: "Messages moved to the dead-letter queue. They also count as discarded." }
        replacedTotal: { type: integer, format: int64, minimum: 0, description: "Messages that coalescing removed. They also count as discarded." }
        postponedSeconds: { type: integer, format: int64, minimum: 0, description: "By how much new sends have delayed a [debounced group](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/unique-jobs.md#debounce) that does not get to run." }
        results: { type: integer, format: int64, minimum: 0, description: "Finished messages whose statuses the queue keeps. They are not in `total`, but count toward the spool's quota of messages." }
        resultBytes: { type: integer, format: int64, minimum: 0, description: "The size of the results and the progress. It is not in `dataBytes`, but counts toward the spool's quota of bytes." }
        ungroupedTotal: { type: integer, format: int64, minimum: 0, description: "Messages that reached a coalescing queue without a group." }
        groups: { type: integer, format: int64, minimum: 0, description: "Ordered groups that have messages." }
        readyGroups: { type: integer, format: int64, minimum: 0, description: "Groups whose first message is deliverable." }
        failedGroups: { type: integer, format: int64, minimum: 0, description: "Groups that a failed message blocks." }
        waitingReceives: { type: integer, format: int64, minimum: 0, description: "Long polls at all nodes. A stale read at a follower omits it." }
        lastReceiveAt: { type: string, format: date-time, description: "The time of the last delivery." }
        oldestActiveAt: { type: string, format: date-time, description: "The earliest time at which a message that is now visible or leased became visible." }
        deliverableSince: { type: string, format: date-time, description: "When the longest-waiting deliverable message became ready." }
        failedExpiresAt: { type: string, format: date-time, description: "When retention deletes the first failed message." }
        tenants: { type: integer, format: int64, minimum: 0, description: "Named tenants that have messages." }
        unackedSeconds: { type: integer, format: int64, minimum: 0, description: "How long the queue has kept delivering without an ack or a consumer's discard." }
        quietSince: { type: string, format: date-time, description: "Since when a tenant below its limit has waited for its turn. If it is long ago, the queue lacks consumers." }
    AsOf:
      type: string
      pattern: "^[1-9][0-9]{0,18}-[0-9]{1,19}-[0-9]{1,14}$"
      description: An opaque token with which a job selects only the messages that these statistics counted.
      example: 7-1080-1767323045678
    QueueStats:
      type: object
      additionalProperties: true
      required: [name, uid, createdAt, state, settings, stats]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        uid: { type: string, minLength: 1, maxLength: 64 }
        createdAt: { $ref: "#/components/schemas/Time" }
        state: { type: string, enum: [active, draining, deleting] }
        settings: { $ref: "#/components/schemas/Settings" }
        stats: { $ref: "#/components/schemas/Stats" }
        sqs:
          type: object
          additionalProperties: true
          description: The tags, and the SQS attributes that have no native setting. Present only if the request names the queue.
          properties:
            attributes: { type: object, additionalProperties: { type: string } }
            tags: { type: object, additionalProperties: { type: string } }
    SpoolStats:
      type: object
      additionalProperties: true
      required: [queueCount, stats, queues]
      properties:
        queueCount: { $ref: "#/components/schemas/Count" }
        stats: { $ref: "#/components/schemas/Stats" }
        queues: { $ref: "#/components/schemas/QueueStatsPage" }
    QueueStatsPage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/QueueStats" } }
        next: { $ref: "#/components/schemas/Name" }
    History:
      type: object
      additionalProperties: true
      required: [intervalSeconds, sampledAt, stats, queues]
      properties:
        intervalSeconds: { $ref: "#/components/schemas/Count" }
        sampledAt: { type: array, items: { $ref: "#/components/schemas/Time" } }
        stats: { $ref: "#/components/schemas/PastStats" }
        queues: { $ref: "#/components/schemas/QueueHistoryPage" }
    QueueHistoryPage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 100, items: { $ref: "#/components/schemas/QueueHistory" } }
    QueueHistory:
      type: object
      additionalProperties: true
      required: [name, uid, stats]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        uid: { type: string, minLength: 1, maxLength: 64 }
        stats: { $ref: "#/components/schemas/PastStats" }
    PastStats:
      type: object
      additionalProperties: true
      required: [total, visible, pending, failed, addedTotal, ackedTotal, oldestAgeSeconds]
      properties:
        total: { $ref: "#/components/schemas/CountList" }
        visible: { $ref: "#/components/schemas/CountList" }
        pending: { $ref: "#/components/schemas/CountList" }
        failed: { $ref: "#/components/schemas/CountList" }
        addedTotal: { $ref: "#/components/schemas/CountList" }
        ackedTotal: { $ref: "#/components/schemas/CountList" }
        oldestAgeSeconds: { $ref: "#/components/schemas/CountList" }
        nackedTotal: { $ref: "#/components/schemas/CountList" }
        waitingSeconds: { $ref: "#/components/schemas/CountList" }
    CountList: { type: array, items: { $ref: "#/components/schemas/Count" } }
    Message:
      description: Fields that do not apply are absent.
      type: object
      additionalProperties: true
      required: [id, state, retries, createdAt]
      properties:
        id: { $ref: "#/components/schemas/MessageId", description: "The message's id, state, retry count and creation time." }
        state: { $ref: "#/components/schemas/MessageState", description: "The message's id, state, retry count and creation time." }
        retries: { $ref: "#/components/schemas/Count", description: "The message's id, state, retry count and creation time." }
        createdAt: { $ref: "#/components/schemas/Time", description: "The message's id, state, retry count and creation time." }
        visibleAt: { $ref: "#/components/schemas/Time", description: "When the delay, the lease or the retention ends." }
        leaseExpiresAt: { $ref: "#/components/schemas/Time", description: "When the delay, the lease or the retention ends." }
        expiresAt: { $ref: "#/components/schemas/Time", description: "When the delay, the lease or the retention ends." }
        failedAt: { $ref: "#/components/schemas/Time", description: "When the message failed." }
        failedBy: { type: string, description: "How it failed: by `fail`, by a `nack` or an expired `lease` with no retries left, or by `expiry` of its retention." }
        movedFrom: { $ref: "#/components/schemas/Origin", description: "For a failed message that was moved here, its former `queue`, `id`, `createdAt`, `retries`, `failedAt`, `failedBy` and `reason`." }
        stableId: { $ref: "#/components/schemas/StableId", description: "The [identity](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#identity) that survives a move." }
        firstId: { $ref: "#/components/schemas/MessageId", description: "The [identity](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#identity) that survives a move." }
        firstCreatedAt: { $ref: "#/components/schemas/Time", description: "The [identity](https://github.com/spoolraft/spoolraft/blob/main/docs/concepts/message-lifecycle.md#identity) that survives a move." }
        handle: { $ref: "#/components/schemas/Token", description: "Present with `handle=true`." }
        reason: { $ref: "#/components/schemas/Reason" }
        topic: { $ref: "#/components/schemas/TopicName", description: "The origin of a published copy." }
        publishId: { $ref: "#/components/schemas/MessageId", description: "The origin of a published copy." }
        tenant: { $ref: "#/components/schemas/TenantName", description: "The value that the message was sent with, if any." }
        priority: { $ref: "#/components/schemas/Priority", description: "The value that the message was sent with, if any." }
    Origin:
      description: Where and how a message failed before it was dead-lettered or moved.
      type: object
      additionalProperties: true
      required: [queue, retries]
      properties:
        queue: { $ref: "#/components/schemas/Name" }
        retries: { $ref: "#/components/schemas/Count" }
        failedAt: { $ref: "#/components/schemas/Time" }
        failedBy: { type: string }
        reason: { $ref: "#/components/schemas/Reason" }
        id: { $ref: "#/components/schemas/MessageId" }
        createdAt: { $ref: "#/components/schemas/Time" }
    FoundMessage:
      description: A message that is gone has only its id and queue, its creation time and stable id if it was found by its deduplication key, and its ending in a `Trail`.
      type: object
      additionalProperties: true
      required: [queue, id, state, retries]
      properties:
        queue: { $ref: "#/components/schemas/Name" }
        id: { $ref: "#/components/schemas/MessageId" }
        state: { type: string, enum: [delayed, visible, pending, failed, unavailable, gone] }
        retries: { $ref: "#/components/schemas/Count" }
        createdAt: { $ref: "#/components/schemas/Time" }
        visibleAt: { $ref: "#/components/schemas/Time" }
        leaseExpiresAt: { $ref: "#/components/schemas/Time" }
        expiresAt: { $ref: "#/components/schemas/Time" }
        failedAt: { $ref: "#/components/schemas/Time" }
        failedBy: { type: string }
        movedFrom: { $ref: "#/components/schemas/Origin" }
        stableId: { $ref: "#/components/schemas/StableId" }
        firstId: { $ref: "#/components/schemas/MessageId" }
        firstCreatedAt: { $ref: "#/components/schemas/Time" }
        handle: { $ref: "#/components/schemas/Token" }
        dedupUntil: { type: string, format: date-time, description: When the deduplication key expires. }
        ended: { type: string, description: "How a message that is gone left this queue: `acked`, `discarded`, `expired`, `dead-lettered`, `moved` or `replaced`. Absent if the server no longer knows." }
        endedBetween:
          description: The period in which the message ended. Absent for an ack.
          type: object
          additionalProperties: true
          required: [from, to]
          properties:
            from: { $ref: "#/components/schemas/Time" }
            to: { $ref: "#/components/schemas/Time" }
        movedTo:
          description: Where the message went or, without `ended`, where it is now. `queue` is absent if that queue was deleted.
          type: object
          additionalProperties: true
          required: [id]
          properties:
            queue: { $ref: "#/components/schemas/Name" }
            id: { $ref: "#/components/schemas/MessageId" }
        reason: { $ref: "#/components/schemas/Reason" }
        topic: { $ref: "#/components/schemas/TopicName" }
        publishId: { $ref: "#/components/schemas/MessageId" }
        tenant: { $ref: "#/components/schemas/TenantName" }
        priority: { $ref: "#/components/schemas/Priority" }
    FoundMessages:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, items: { $ref: "#/components/schemas/FoundMessage" } }
    Trail:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        publishes:
          description: "The `topic`, `id` and `createdAt` of each publish that has the key or the id."
          type: array
          items:
            type: object
            additionalProperties: true
            required: [topic, id, createdAt]
            properties:
              topic: { $ref: "#/components/schemas/TopicName" }
              id: { $ref: "#/components/schemas/MessageId" }
              createdAt: { $ref: "#/components/schemas/Time" }
              dedupUntil: { $ref: "#/components/schemas/Time" }
        items: { type: array, items: { $ref: "#/components/schemas/FoundMessage" }, description: "The message in each of up to 100 places, or the stored copies of a publish." }
        lostCopies:
          description: "The copies that were discarded, expired or replaced."
          type: array
          items: { $ref: "#/components/schemas/FoundMessage" }
        otherCopiesAcked: { type: boolean, description: "`true` if every copy in neither list was acked, or there were none. Absent if the server cannot tell." }
    Losses:
      description: Each item is a phrase for people, which may change between releases.
      type: object
      additionalProperties: true
      required: [update, delete]
      properties:
        update: { type: array, items: { type: string }, description: What the change in the body would lose. }
        delete: { type: array, items: { type: string }, description: What a deletion would lose. }
    Ticks:
      type: object
      additionalProperties: true
      required: [nextTicks]
      properties:
        nextTicks: { type: array, items: { type: string, format: date-time } }
    ReasonFilter: { type: string, minLength: 1, maxLength: 1024, description: Up to 1024 bytes that are not all white space. }
    Reasons:
      type: object
      additionalProperties: true
      required: [items, messages, asOf]
      properties:
        items: { type: array, items: { $ref: "#/components/schemas/ReasonCount" } }
        messages: { type: integer, format: int64, minimum: 0, description: "How many messages were ranked, or how many the filter selects." }
        partial: { type: boolean, description: The ranking covers only the first messages. }
        asOf: { $ref: "#/components/schemas/AsOf" }
    ReasonCount:
      type: object
      additionalProperties: true
      required: [reason, messages]
      properties:
        reason: { type: string, description: "A reason, in which an ellipsis may stand for a part that varies." }
        messages: { $ref: "#/components/schemas/Count" }
    NewJob:
      type: object
      additionalProperties: false
      required: [action]
      properties:
        action: { type: string, enum: [discard, recover, move], description: "What to do." }
        state: { type: string, enum: [delayed, visible, failed], description: "The messages to select: by default `failed` for a recovery, and all otherwise." }
        to: { allOf: [{ $ref: "#/components/schemas/Name" }], description: The target queue of a move. }
        asOf: { $ref: "#/components/schemas/AsOf", description: "The `asOf` of the queue's statistics. Messages that arrived or entered the state later are left alone. The default is now." }
        toOrigin: { type: boolean, description: "For a move, instead of `to`, redrives each message to the queue in its `movedFrom`." }
        perSecond: { type: integer, minimum: 1, maximum: 1000000, description: "For a move, the maximum rate." }
        restartRetention: { type: boolean, description: "It has no effect." }
        includeLater: { type: boolean, description: "For a recovery of delayed messages, also runs those that were sent or released for later." }
        firstId: { allOf: [{ $ref: "#/components/schemas/MessageId" }], description: "Together, they select an inclusive range of ids." }
        lastId: { allOf: [{ $ref: "#/components/schemas/MessageId" }], description: "Together, they select an inclusive range of ids." }
        tenant: { $ref: "#/components/schemas/TenantName", description: "Selects only this tenant's messages." }
        reason: { allOf: [{ $ref: "#/components/schemas/ReasonFilter" }], description: "Either one selects by [failure reason](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-queues.md#failure-reasons)." }
        reasonContains: { allOf: [{ $ref: "#/components/schemas/ReasonFilter" }], description: "Either one selects by [failure reason](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-queues.md#failure-reasons)." }
        expected: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "How many messages you have counted, for the job's progress." }
      allOf:
        - if: { required: [reason] }
          then: { properties: { reasonContains: false } }
        - if: { properties: { action: { const: move } } }
          then:
            if: { required: [toOrigin], properties: { toOrigin: { const: true } } }
            then: { properties: { to: false } }
            else: { required: [to] }
          else: { properties: { to: false, toOrigin: { const: false }, perSecond: false } }
        - if: { properties: { action: { const: recover } } }
          then: { properties: { state: { enum: [failed, delayed] } } }
          else: { properties: { restartRetention: { const: false } } }
        - if: { required: [state], properties: { action: { const: recover }, state: { const: delayed } } }
          then: { properties: { restartRetention: { const: false } } }
          else: { properties: { includeLater: { const: false } } }
    Job:
      description: Fields that do not apply are absent.
      type: object
      additionalProperties: true
      required: [id, action, status, expected, done, openedAt]
      properties:
        id: { $ref: "#/components/schemas/Name" }
        action: { type: string, enum: [discard, recover, move] }
        state: { type: string, enum: [delayed, visible, failed] }
        to: { $ref: "#/components/schemas/Name" }
        status: { type: string, enum: [running, done, stopped, target_gone], description: "`target_gone` means that the target queue was deleted, and the remaining messages were not moved." }
        expected: { type: integer, format: int64, minimum: 0, description: The approximate number of matching messages when the job started. }
        done: { $ref: "#/components/schemas/Count" }
        openedAt: { $ref: "#/components/schemas/Time" }
        endedAt: { $ref: "#/components/schemas/Time" }
        toOrigin: { type: boolean }
        perSecond: { type: integer }
        restartRetention: { type: boolean }
        includeLater: { type: boolean }
        tenant: { $ref: "#/components/schemas/TenantName" }
        reason: { type: string }
        reasonContains: { type: string }
        whySkipped: { type: string, description: "Sentences for people, which say why the job has left messages alone." }
        skipped: { type: integer, format: int64, minimum: 0, description: "Messages that could not move, because their origin is unavailable or an earlier message of their group stayed. A redrive of all states also counts leased messages, and a recovery of delayed messages counts those that it leaves for later. Absent if 0." }
    Jobs:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, items: { $ref: "#/components/schemas/Job" } }
    MessagePage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/Message" } }
        next: { $ref: "#/components/schemas/MessageId" }
    SearchRequest:
      type: object
      additionalProperties: false
      required: [text]
      properties:
        text: { type: string, minLength: 1, maxLength: 256, description: At most 256 bytes. ASCII letters match in either case. }
    SearchPage:
      type: object
      additionalProperties: true
      required: [items, searched]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/Message" } }
        next: { $ref: "#/components/schemas/MessageId" }
        searched: { type: integer, description: The number of payloads that this request has read. }
        unreadable: { type: integer, description: "The number of payloads that it has left out, because the node could not read them." }
    Cause:
      type: object
      additionalProperties: true
      description: A reason why messages wait. The sentences are for people, and a later release may change them or add causes.
      required: [cause, severity, label, advice]
      properties:
        cause: { type: string, description: "A name, such as `paused`, `no_consumer` or `group_leased`." }
        severity: { type: string, description: "One of `normal`, `notice`, `warning` and `error`." }
        label: { type: string }
        title: { type: string }
        detail: { type: string }
        advice: { type: string }
        message: { $ref: "#/components/schemas/Message" }
        queueCount: { type: integer, description: "In a list of troubles, the number of queues that have this one." }
        queues:
          type: array
          maxItems: 100
          description: The queues that have had it longest, or else have the most messages that it affects.
          items:
            type: object
            additionalProperties: true
            required: [name]
            properties:
              name: { $ref: "#/components/schemas/Name" }
              count: { type: integer, description: "For the causes `failed` and `dead_letters`, the number of those messages." }
              seconds: { type: integer, description: "How long the queue has had the trouble at least, if that is known." }
    TroubleList:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, items: { $ref: "#/components/schemas/Cause" } }
    SendBatch:
      type: object
      additionalProperties: false
      required: [items]
      properties:
        items: { type: array, minItems: 1, maxItems: 1000, items: { $ref: "#/components/schemas/SendItem" } }
    SchedulePut:
      description: A schedule needs exactly one of `cron` and `everySeconds`, and one of `queue` and `topic`. Its message may have 32 KiB and 30 attributes.
      type: object
      additionalProperties: false
      properties:
        cron: { type: string, description: "A [cron expression](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-schedules.md#cron-expressions)." }
        timeZone: { type: string, description: The IANA time zone of `cron`. The default is UTC. }
        everySeconds: { type: integer, minimum: 1, maximum: 31622400, description: "Instead of `cron`, an interval of up to 366 days, which counts from `startAt`, or else from the Unix epoch." }
        startAt: { type: string, format: date-time, description: "An RFC 3339 time in the years 1970 to 2999. Ticks are at or after the start, and before the end." }
        endAt: { type: string, format: date-time, description: "An RFC 3339 time in the years 1970 to 2999. Ticks are at or after the start, and before the end." }
        missed: { type: string, enum: [latest, all, skip], description: "Which ticks are sent if they are more than a minute late, by default the latest." }
        queue: { $ref: "#/components/schemas/Name", description: "The one target, which need not exist yet." }
        topic: { $ref: "#/components/schemas/TopicName", description: "The one target, which need not exist yet." }
        payload: { type: string, description: "As in a [batch](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-batches.md#send-a-batch). The payload and up to 30 attributes may have 32 KiB together." }
        payloadBase64: { type: string, contentEncoding: base64, description: "As in a [batch](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-batches.md#send-a-batch). The payload and up to 30 attributes may have 32 KiB together." }
        attributes: { $ref: "#/components/schemas/Attributes" }
        group: { $ref: "#/components/schemas/Group", description: "As in a [batch](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-batches.md#send-a-batch). The payload and up to 30 attributes may have 32 KiB together." }
        tenant: { $ref: "#/components/schemas/TenantName", description: "As in a [batch](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-batches.md#send-a-batch). The payload and up to 30 attributes may have 32 KiB together." }
        priority: { $ref: "#/components/schemas/Priority", description: "As in a [batch](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-batches.md#send-a-batch). The payload and up to 30 attributes may have 32 KiB together." }
        delaySeconds: { type: integer, minimum: 0, maximum: 604800, description: "As in a [batch](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-batches.md#send-a-batch). The payload and up to 30 attributes may have 32 KiB together." }
    Schedule:
      description: Only a key with the scope `peek`, `schedule` or `admin` gets the payload and the attributes.
      type: object
      additionalProperties: true
      required: [name, missed, changedAt, state, nextTicks]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        cron: { type: string }
        timeZone: { type: string }
        everySeconds: { type: integer }
        startAt: { type: string, format: date-time }
        endAt: { type: string, format: date-time }
        missed: { type: string, enum: [latest, all, skip] }
        queue: { $ref: "#/components/schemas/Name" }
        topic: { $ref: "#/components/schemas/TopicName" }
        payload: { type: string, description: The payload as text. }
        payloadBase64: { type: string, contentEncoding: base64, description: The payload as padded base64. }
        attributes: { $ref: "#/components/schemas/Attributes" }
        group: { $ref: "#/components/schemas/Group" }
        tenant: { $ref: "#/components/schemas/TenantName" }
        priority: { $ref: "#/components/schemas/Priority" }
        delaySeconds: { type: integer, minimum: 0, maximum: 604800 }
        changedAt: { type: string, format: date-time }
        state: { type: string, enum: [active, paused, blocked] }
        ended: { type: boolean, description: It is true once the schedule has no tick left before its end. }
        droppedTicks: { type: integer, format: int64, minimum: 1, description: "How many missed ticks the schedule has dropped, if any." }
        reason: { type: string, description: Why a blocked schedule cannot store its message. }
        lastTick: { type: string, format: date-time, description: "The tick of the last stored message, if any." }
        nextTicks: { type: array, items: { type: string, format: date-time }, description: "Up to three next ticks, or none during a pause." }
    SchedulePage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/Schedule" } }
        next: { $ref: "#/components/schemas/Name" }
    SendItem:
      description: A message to send. It needs exactly one of `payload` and `payloadBase64`, and may have one of `dedupString` and `dedupHash`.
      type: object
      additionalProperties: false
      properties:
        payload: { type: string, description: "The payload, as Unicode text or as padded base64. Exactly one is required." }
        payloadBase64: { type: string, contentEncoding: base64, description: "The payload, as Unicode text or as padded base64. Exactly one is required." }
        dedupString: { type: string, minLength: 1, maxLength: 256, pattern: "^[ -~]+$", description: "The deduplication key, or its digest. A second item with the same key gets 200." }
        dedupHash: { type: string, pattern: "^[0-9A-Fa-f]{32}$", description: "The deduplication key, or its digest. A second item with the same key gets 200." }
        delaySeconds: { type: integer, minimum: 0, maximum: 604800, description: "As in a [single send](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-messages.md#send)." }
        traceparent: { type: string, description: "The W3C trace context. The default is the request's." }
        attributes: { $ref: "#/components/schemas/Attributes" }
        group: { $ref: "#/components/schemas/Group", description: "As in a [single send](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-messages.md#send)." }
        tenant: { $ref: "#/components/schemas/TenantName", description: "As in a [single send](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-messages.md#send)." }
        priority: { $ref: "#/components/schemas/Priority", description: "As in a [single send](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-messages.md#send)." }
        deliverAt: { type: string, format: date-time, description: "As in a [single send](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-messages.md#send)." }
        provenance: { type: string, contentEncoding: base64, description: "The opaque [field of an export](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/imports.md#provenance). It requires the scope `admin`." }
    AckAndSendBatch:
      type: object
      additionalProperties: false
      required: [items]
      properties:
        items: { type: array, minItems: 1, maxItems: 1000, items: { $ref: "#/components/schemas/AckAndSendItem" } }
    AckAndSendItem:
      description: A lease to ack, and the fields of a `SendItem` other than `provenance`.
      type: object
      additionalProperties: false
      required: [lease]
      properties:
        lease: { $ref: "#/components/schemas/Token" }
        payload: { type: string }
        payloadBase64: { type: string, contentEncoding: base64 }
        dedupString: { type: string, minLength: 1, maxLength: 256, pattern: "^[ -~]+$" }
        dedupHash: { type: string, pattern: "^[0-9A-Fa-f]{32}$" }
        delaySeconds: { type: integer, minimum: 0, maximum: 604800 }
        traceparent: { type: string }
        attributes: { $ref: "#/components/schemas/Attributes" }
        group: { $ref: "#/components/schemas/Group" }
        tenant: { $ref: "#/components/schemas/TenantName" }
        priority: { $ref: "#/components/schemas/Priority" }
        deliverAt: { type: string, format: date-time }
    SettleBatch:
      type: object
      additionalProperties: false
      required: [items]
      properties:
        items: { type: array, minItems: 1, maxItems: 1000, items: { $ref: "#/components/schemas/SettleItem" } }
    SettleItem:
      type: object
      additionalProperties: false
      required: [lease, op]
      properties:
        lease: { $ref: "#/components/schemas/Token", description: "The lease token." }
        op: { type: string, enum: [ack, nack, release, postpone, fail, discard, renew, progress], description: "The operation." }
        delaySeconds: { type: integer, minimum: 0, maximum: 604800, description: "For a release, a postponement or a nack, the delay, which overrides the queue's backoff." }
        reason: { type: string, description: "For a nack, a postponement or a fail, the failure reason, as plain text." }
        leaseSeconds: { type: integer, minimum: 1, maximum: 31536000, description: "For a renewal, the new length. The outcome has `leaseExpiresAt`." }
        payload: { type: string, description: "For an ack, its [result](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/http-results.md). For `progress`, the report." }
        payloadBase64: { type: string, description: "The same in padded base64, for binary data." }
    MessageReference:
      description: The id of a message, its stable id, or a result token.
      type: string
      minLength: 1
    WaitBatch:
      type: object
      additionalProperties: false
      required: [items]
      properties:
        items: { type: array, minItems: 1, maxItems: 1000, items: { $ref: "#/components/schemas/WaitItem" } }
    WaitItem:
      description: Either `id`, or `queue` with one of `dedupString` and `dedupHash`.
      type: object
      additionalProperties: false
      properties:
        id: { $ref: "#/components/schemas/MessageReference" }
        queue: { $ref: "#/components/schemas/Name" }
        dedupString: { type: string, description: The deduplication key with which the message was sent to `queue`. }
        dedupHash: { type: string, description: The digest of that key. }
    MessageStatusPage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/MessageStatus" } }
        next: { type: string, description: "In a listing, the `after` of the next page. Absent on the last page." }
    MessageStatus:
      description: How far a message has got, at its last stage. An item that fails has only `status`, `kind` and `message`.
      type: object
      additionalProperties: true
      properties:
        status: { type: integer, description: "200, 202 or the status of an item's error. Absent in a listing." }
        id: { $ref: "#/components/schemas/MessageId" }
        lastId: { $ref: "#/components/schemas/MessageId", description: "The id of the last stage, if it differs." }
        queue: { type: string }
        state: { type: string, description: "`waiting`, `running`, `succeeded`, `failed`, `cancelled`, `expired`, `replaced` or `gone`. A listing also has `continued` and `moved`." }
        tenant: { type: string }
        attempts: { type: integer }
        createdAt: { type: string, format: date-time }
        startedAt: { type: string, format: date-time, description: When it was first received. }
        finishedAt: { type: string, format: date-time }
        expiresAt: { type: string, format: date-time, description: When the status and the result are removed. }
        failedBy: { type: string, description: As in a listing of messages. }
        reason: { type: string, description: Why its last attempt failed. }
        nextId: { $ref: "#/components/schemas/MessageId", description: "The id of its next stage, its dead letter, its replacement or its publish." }
        resultToken: { type: string, description: "If it has not ended, the `id` to use in the next wait." }
        result: { type: string, description: "The result, if it is valid UTF-8." }
        resultBase64: { type: string, description: Any other result. }
        progress: { type: string, description: "The last report, if it is valid UTF-8." }
        progressBase64: { type: string, description: Any other report. }
        resultBytes: { type: integer, description: "In a listing, the size of the result." }
        omitted: { type: boolean, description: "The response had no room for the result or the progress, so ask again." }
        kind: { type: string }
        message: { type: string }
    SendAnswers:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/SendAnswer" } }
    SendAnswer:
      description: The response that a single send of this message would get.
      type: object
      additionalProperties: true
      required: [status]
      properties:
        status: { type: integer, description: 201 means that the message was stored. 200 means that its deduplication key is known and nothing was stored. Any other status means what it would for a single request. }
        id: { $ref: "#/components/schemas/MessageId" }
        handle: { $ref: "#/components/schemas/Token" }
        resultToken: { type: string, description: As in the header `Spoolraft-Result-Token` of a single send. }
        copies: { type: integer, description: How many queues a publish has reached. Only 201 has it. }
        kind: { type: string }
        message: { type: string }
        details: { type: object, additionalProperties: {} }
        retryAfterSeconds: { type: integer }
    SettleAnswers:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/SettleAnswer" } }
    SettleAnswer:
      description: The response that a single request for this settlement would get.
      type: object
      additionalProperties: true
      required: [status]
      properties:
        status: { type: integer, description: 204 means success. Any other status means what it would for a single request. }
        leaseExpiresAt: { $ref: "#/components/schemas/Time" }
        kind: { type: string }
        message: { type: string }
        details: { type: object, additionalProperties: {} }
        retryAfterSeconds: { type: integer }
    Deliveries:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, minItems: 1, maxItems: 1000, items: { $ref: "#/components/schemas/Delivery" } }
    Delivery:
      description: |
        The payload is in `payload` if it is valid UTF-8, and in `payloadBase64` otherwise. `leaseExpiresAt` is absent if the lease
        never expires.
      type: object
      additionalProperties: true
      required: [id, lease, retries]
      properties:
        id: { $ref: "#/components/schemas/MessageId" }
        lease: { $ref: "#/components/schemas/Token" }
        leaseExpiresAt: { $ref: "#/components/schemas/Time" }
        retries: { $ref: "#/components/schemas/Count" }
        payload: { type: string }
        payloadBase64: { type: string, contentEncoding: base64 }
        traceparent: { type: string, description: The W3C trace context that the message was sent with. }
        createdAt: { $ref: "#/components/schemas/Time" }
        attributes: { $ref: "#/components/schemas/Attributes" }
        group: { $ref: "#/components/schemas/Group" }
        tenant: { $ref: "#/components/schemas/TenantName" }
        priority: { $ref: "#/components/schemas/Priority" }
        reason: { $ref: "#/components/schemas/Reason" }
        movedFrom: { $ref: "#/components/schemas/Origin" }
        stableId: { $ref: "#/components/schemas/StableId" }
        firstId: { $ref: "#/components/schemas/MessageId" }
        firstCreatedAt: { $ref: "#/components/schemas/Time" }
        topic: { $ref: "#/components/schemas/TopicName" }
        publishId: { $ref: "#/components/schemas/MessageId" }
    Ready:
      type: object
      additionalProperties: true
      required: [ready]
      properties:
        ready: { type: boolean }
        reason: { type: string }
        missing: { type: array, items: { $ref: "#/components/schemas/NodeName" }, description: Cluster members that this node cannot reach. }
        quarantined: { type: object, additionalProperties: { type: string }, description: "Channels that this node does not run, with the reasons. They do not affect its readiness." }
        degraded: { type: object, additionalProperties: { type: string }, description: "Channels whose deduplication store is failing, has evicted keys or has been replaced by memory, with the consequence for their deliveries." }
    ChannelConfig:
      description: A channel's configuration. Unknown fields are rejected at every level.
      type: object
      additionalProperties: true
      required: [steps]
      properties:
        deduplication: { $ref: "#/components/schemas/ChannelDeduplication", description: "Where a delivery's [key](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/channels.md#deduplication) is. The default is the [provider's](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/webhooks.md#keys-and-windows), or none." }
        steps: { type: array, minItems: 1, maxItems: 16, items: { $ref: "#/components/schemas/ChannelStep" }, description: "The [steps](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/channels.md#steps), which run in order." }
        timeout_ms: { type: integer, minimum: 1, maximum: 3600000, default: 30000, description: "The time limit for all steps together." }
        max_concurrency: { type: integer, minimum: 1, maximum: 100000, description: "Deliveries at once, for each node. Further ones get 503." }
        max_body_bytes: { type: integer, minimum: 1, maximum: 33554432, default: 1048576, description: "The largest body, regardless of `--max-payload`." }
        rate_limit: { $ref: "#/components/schemas/ChannelRateLimit", description: "`per_second` and `burst`, for each node. Further deliveries get 429." }
        signature: { $ref: "#/components/schemas/ChannelSignature", description: "Authenticates deliveries by a [webhook signature](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/channels.md#signatures) instead of an API key." }
        ingress: { $ref: "#/components/schemas/ChannelIngress", description: "The [Kafka topics](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/kafka.md#settings) to consume." }
        forward_headers: { type: array, maxItems: 32, items: { type: string, minLength: 1, maxLength: 256 }, description: "The [headers that steps receive](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/channels.md#forwarded-headers). The default is the provider's, or none." }
        empty_response: { type: boolean, description: "If true, a success or a duplicate gets an empty `text/plain` 200. It excludes `answer`, and is the default for a `slack` channel that only stores messages." }
    ChannelDeduplication:
      type: object
      additionalProperties: true
      properties:
        header: { type: string, description: "The header that holds the key, or a path into a JSON body, such as `$.entry[0].id`. It is required unless the signature names a provider." }
        window_secs: { type: integer, minimum: 1, maximum: 604800, description: "How long a key is remembered after it is settled. The default is the provider's, or 300." }
        connector: { $ref: "#/components/schemas/Name", description: "The connector that stores the keys. The default is the replicated store, or memory on a single `spoolraft dev` node." }
        on_backend_error: { type: string, enum: [allow, deny], default: allow, description: "What a delivery gets [when the store fails](https://github.com/spoolraft/spoolraft/blob/main/docs/guides/channels.md#when-the-key-store-fails)." }
        required: { type: boolean, description: "If true, an HTTP delivery without the header gets 400. Otherwise it is processed unchecked." }
        quoted_keys: { type: boolean, description: "If true, a key in an HTTP header may be a quoted string (RFC 9651). After you enable it, repeats of stored quoted keys run once more." }
        compare_body: { type: boolean, description: "If true, an HTTP delivery that reuses a key with a different body gets 422." }
    ChannelRateLimit:
      type: object
      additionalProperties: true
      required: [per_second, burst]
      properties:
        per_second: { type: integer, minimum: 1, maximum: 1000000 }
        burst: { type: integer, minimum: 1, maximum: 1000000 }
    ChannelSignature:
      description: How webhook senders sign the body. The signature replaces the API key.
      type: object
      additionalProperties: true
      required: [form, secrets]
      properties:
        form: { type: string, description: "The general `hmac`, or one of the providers `github`, `shopify`, `slack`, `standard-webhooks`, `stripe` and `svix`." }
        secrets: { type: array, minItems: 1, maxItems: 8, items: { type: string }, description: "References to variables, such as `${SPOOLRAFT_SECRET_HOOK}`. A signature made with any of them is accepted." }
        header: { type: string, description: "For `hmac`, the header that holds the signature." }
        hash: { type: string, description: "For `hmac`, one of `sha1`, `sha256` (the default) and `sha512`." }
        encoding: { type: string, description: "For `hmac`, either `hex` (the default) or `base64`." }
        prefix: { type: string, description: "For `hmac`, the text before the signature in its header." }
    ChannelStep:
      description: A step has exactly one of these fields.
      type: object
      additionalProperties: true
      minProperties: 1
      maxProperties: 1
      properties:
        http: { $ref: "#/components/schemas/HttpStep" }
        enqueue: { $ref: "#/components/schemas/EnqueueStep" }
        publish: { $ref: "#/components/schemas/PublishStep" }
        channel_call: { $ref: "#/components/schemas/ChannelCallStep" }
    HttpStep:
      type: object
      additionalProperties: true
      required: [url]
      properties:
        url: { type: string, description: "The server that receives the body. Its response replaces the body. Redirects are not followed." }
        method: { type: string, default: POST, description: "The request's method." }
        key_header: { type: string, description: The header in which to send the delivery's deduplication key. }
        headers: { type: object, additionalProperties: { type: string }, description: "Fixed request headers, which override all others." }
        answer: { $ref: "#/components/schemas/PassedAnswer", description: "If present, the client gets the server's status, and the response headers in `answer.headers`. `answer.final_statuses` lists [final statuses](https://github.com/spoolraft/spoolraft/blob/main/docs/reference/channels.md#final-statuses)." }
    PassedAnswer:
      description: If present, the delivery returns the server's 2xx status.
      type: object
      additionalProperties: true
      properties:
        headers: { type: array, minItems: 1, maxItems: 32, items: { type: string }, description: The headers of the server's response that the delivery also returns. }
        final_statuses: { type: array, minItems: 1, items: { type: integer, minimum: 300, maximum: 499 }, description: "Statuses that complete the delivery and are returned to the client. Later steps do not run. 304, 408 and 429 are not allowed." }
    EnqueueStep:
      type: object
      additionalProperties: true
      required: [queue]
      properties:
        spool: { $ref: "#/components/schemas/Name", description: "The spool, by default `default`." }
        queue: { $ref: "#/components/schemas/Name", description: "The queue that receives the body as a message." }
        delay_seconds: { type: integer, minimum: 0, maximum: 604800, default: 0, description: "How long the message stays invisible." }
        tenant_from: { type: string, description: "The header or JSON path, such as `$.account`, that names the tenant. A missing or invalid value means no tenant." }
        group_from: { type: string, description: "The header or JSON path that names the group. An invalid name is hashed. Without a value, the message has no group, or that of `key_as_group`." }
    PublishStep:
      type: object
      additionalProperties: true
      required: [topic]
      properties:
        spool: { $ref: "#/components/schemas/Name", description: "The spool, by default `default`." }
        topic: { $ref: "#/components/schemas/TopicName" }
        delay_seconds: { type: integer, minimum: 0, maximum: 604800, default: 0, description: "How long the message stays invisible." }
        tenant_from: { type: string, description: "The header or JSON path, such as `$.account`, that names the tenant. A missing or invalid value means no tenant." }
        group_from: { type: string, description: "The header or JSON path that names the group. An invalid name is hashed. Without a value, the message has no group, or that of `key_as_group`." }
    ChannelCallStep:
      type: object
      additionalProperties: true
      required: [channel]
      properties:
        channel: { $ref: "#/components/schemas/Name" }
    ChannelIngress:
      type: object
      additionalProperties: true
      required: [kafka]
      properties:
        kafka: { $ref: "#/components/schemas/KafkaIngress" }
    KafkaIngress:
      type: object
      additionalProperties: true
      required: [brokers, topic, group]
      properties:
        brokers: { type: array, minItems: 1, items: { type: string }, description: "Broker addresses, as host:port." }
        topic: { type: string, minLength: 1, maxLength: 249 }
        group: { type: string, minLength: 1 }
        dead_letter_topic: { type: string, minLength: 1, maxLength: 249 }
        attempts: { type: integer, minimum: 1, maximum: 1000 }
        more_topics: { type: array, minItems: 1, maxItems: 100, items: { type: string, minLength: 1, maxLength: 249 }, description: Additional topics to read. }
        start: { type: string, enum: [oldest, newest], description: Where a new consumer group starts reading. }
        use_record_key: { type: boolean, description: "Without the deduplication header, a record is compared by its key and its value. With true, it is compared by its key alone, and with false, not at all." }
        tls: { $ref: "#/components/schemas/KafkaTLS" }
        sasl: { $ref: "#/components/schemas/KafkaSASL" }
        key_as_group: { type: boolean, default: false, description: A record's key becomes the group of its message. }
        fail_on_no_response: { type: boolean, default: false, description: "A timeout, a closed connection, or a status of 408, 502 or 504 counts toward `attempts` instead of making the record wait." }
    KafkaTLS:
      description: Each field refers to an environment variable on every node that contains PEM data, such as ${SPOOLRAFT_SECRET_KAFKA_CA}.
      type: object
      additionalProperties: true
      properties:
        ca: { type: string, description: The CA certificates. The default is the system's. }
        certificate: { type: string }
        key: { type: string }
    KafkaSASL:
      type: object
      additionalProperties: true
      required: [mechanism, username, password]
      properties:
        mechanism: { type: string, enum: [PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER] }
        username: { type: string }
        password: { type: string, description: "A reference to an environment variable on every node, such as ${SPOOLRAFT_SECRET_KAFKA}." }
        token_url: { type: string, description: "For OAUTHBEARER, the endpoint that issues a token for these credentials." }
        scope: { type: string }
        audience: { type: string, description: The audience to request from the token endpoint. }
        token_ca: { type: string, description: "A reference to an environment variable that holds the token endpoint's CA in PEM." }
        extensions: { type: object, additionalProperties: { type: string }, description: SASL extensions to send with the token. }
    ConnectorConfig:
      type: object
      additionalProperties: true
      required: [type, backend]
      properties:
        type: { type: string, const: cache, description: "Always `cache`." }
        backend: { type: string, enum: [raft, redis, memory], description: "Where the keys are. Memory suits only a single node, which keeps up to 1,000,000 keys per channel until it restarts." }
        url: { type: string, description: "The URL of a Redis or Valkey server, which must not be a sharded Redis Cluster. Write secrets as references, such as `${SPOOLRAFT_SECRET_REDIS}`." }
    ChannelState:
      description: |
        `loading` means that the connector is being tested. `fallback` means that a single node keeps the deduplication keys in memory
        until the connector works. `quarantined` means that the channel rejects deliveries. A `loaded` channel has a reason while its
        deduplication store is failing or has evicted keys.
      type: string
      enum: [loaded, loading, fallback, quarantined]
    Channel:
      type: object
      additionalProperties: true
      required: [name, version, changedAt, state, config]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        version: { $ref: "#/components/schemas/Count" }
        changedAt: { $ref: "#/components/schemas/Time" }
        state: { $ref: "#/components/schemas/ChannelState" }
        reason: { type: string }
        config: { $ref: "#/components/schemas/ChannelConfig" }
        rejectedInARow: { type: integer, format: int64, minimum: 0, description: The rejections on this node since it last accepted a delivery. Absent if there are none. }
    Connector:
      type: object
      additionalProperties: true
      required: [name, version, changedAt, config]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        version: { $ref: "#/components/schemas/Count" }
        changedAt: { $ref: "#/components/schemas/Time" }
        config: { $ref: "#/components/schemas/ConnectorConfig" }
    ChannelPage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, items: { $ref: "#/components/schemas/Channel" } }
        next: { $ref: "#/components/schemas/Name" }
    ConnectorPage:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, items: { $ref: "#/components/schemas/Connector" } }
        next: { $ref: "#/components/schemas/Name" }
    ChannelStatus:
      type: object
      additionalProperties: true
      required: [name, state, since]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        state: { $ref: "#/components/schemas/ChannelState" }
        reason: { type: string }
        detail: { type: string, description: The error from the connector or the topic. }
        warning: { type: string, description: "A risk to the channel's keys, such as a Redis that can evict them." }
        since: { $ref: "#/components/schemas/Time" }
        store: { type: string, enum: [raft, redis, memory], description: Where the deduplication keys are stored. Absent without deduplication. }
        claims: { $ref: "#/components/schemas/ChannelClaims" }
        kafkaLag: { type: integer, format: int64, minimum: 0, description: The number of records that this node has not committed yet. }
        kafka: { $ref: "#/components/schemas/ChannelKafka" }
        outcomes: { $ref: "#/components/schemas/ChannelOutcomes" }
    ChannelOutcomes:
      description: The channel's deliveries on this node since the node started. Absent if there were none.
      type: object
      additionalProperties: true
      required: [counts, rejectedInARow, rejections]
      properties:
        counts: { type: object, additionalProperties: { type: integer, format: int64 }, description: "The deliveries by kind: `processed`, `no_credentials` or the kind of an error." }
        rejectedInARow: { type: integer, format: int64, minimum: 0, description: The rejections since the last accepted delivery. }
        rejections: { type: array, items: { $ref: "#/components/schemas/ChannelRejection" }, description: "The latest rejection for each of up to ten causes, newest first." }
    ChannelRejection:
      type: object
      additionalProperties: true
      required: [at, kind, cause]
      properties:
        at: { $ref: "#/components/schemas/Time" }
        kind: { type: string }
        cause: { type: string }
    ChannelKafka:
      description: The status of the channel's Kafka topics. Lag comes from the brokers. Totals count on this node since it loaded the channel.
      type: object
      additionalProperties: true
      required: [unreadPartitions, brokersAway, deadLettersTotal, deadLetterFailuresTotal, rebalancesTotal]
      properties:
        topicLag: { type: integer, format: int64, minimum: 0, description: "The number of records that the consumer group has not committed yet, on any node. Absent if unknown." }
        unreadPartitions: { $ref: "#/components/schemas/Count" }
        missingTopics: { type: array, items: { type: string } }
        forbiddenTopics: { type: array, items: { type: string }, description: Topics that the channel's Kafka user may not access. }
        brokersAway: { $ref: "#/components/schemas/Count" }
        deadLettersTotal: { $ref: "#/components/schemas/Count" }
        deadLetterFailuresTotal: { $ref: "#/components/schemas/Count" }
        rebalancesTotal: { $ref: "#/components/schemas/Count" }
        deletedRecordsTotal: { type: integer, format: int64, minimum: 0, description: Records that Kafka deleted before the channel read them. }
        lastError: { type: string }
        lastErrorAt: { $ref: "#/components/schemas/Time" }
        exactlyOnce: { type: boolean, description: Whether each record becomes exactly one message. }
        atLeastOnceReason: { type: string, description: Why the channel is not exactly-once. }
        waitingPartitions: { type: integer, format: int64, minimum: 0, description: This node's partitions whose next record cannot be read or delivered yet. }
        jumpsTotal: { $ref: "#/components/schemas/Count" }
        jumps: { type: array, items: { $ref: "#/components/schemas/KafkaJump" }, description: "This node's latest 256 jumps, oldest first." }
    KafkaJump:
      description: The channel has repeated or skipped records of a partition, or may have.
      type: object
      additionalProperties: true
      required: [at, topic, partition, effect, firstOffset, cause]
      properties:
        at: { $ref: "#/components/schemas/Time" }
        topic: { type: string }
        partition: { type: integer, format: int32, minimum: 0 }
        effect: { type: string, enum: [repeated, skipped, uncertain] }
        firstOffset: { type: integer, format: int64, minimum: 0 }
        lastOffset: { type: integer, format: int64, minimum: 0, description: Absent if the effect is uncertain. }
        cause: { type: string }
    ChannelReplay:
      type: object
      additionalProperties: true
      required: [processed, repeats, failed]
      properties:
        processed: { $ref: "#/components/schemas/Count" }
        repeats: { type: integer, format: int64, minimum: 0, description: Records that were skipped because their deduplication key has since been processed. }
        failed: { type: integer, format: int64, minimum: 0, description: Records that were dead-lettered again. }
        remaining: { type: integer, format: int64, minimum: 0, description: How many of the records that existed at the start are left. Absent if unknown. }
        stopped: { type: string, description: "Why the replay stopped early, unless it ran out of time." }
    ChannelClaims:
      description: Statistics of the deduplication keys in the cluster. Absent if the keys are stored elsewhere.
      type: object
      additionalProperties: true
      required: [open, settled, claimedTotal, settledTotal, releasedTotal, lapsedTotal]
      properties:
        open: { $ref: "#/components/schemas/Count" }
        settled: { $ref: "#/components/schemas/Count" }
        claimedTotal: { $ref: "#/components/schemas/Count" }
        settledTotal: { $ref: "#/components/schemas/Count" }
        releasedTotal: { $ref: "#/components/schemas/Count" }
        lapsedTotal: { $ref: "#/components/schemas/Count" }
    KeyId: { type: string, pattern: "^[0-9a-f]{64}$", description: The SHA-256 digest of the API key. }
    KeyName: { type: string, minLength: 1, maxLength: 64, pattern: "^[!-~]+$", description: A label for people and logs. }
    KeyScopes: { type: array, minItems: 1, items: { type: string, enum: [send, receive, read, admin] } }
    KeyExtraScopes: { type: array, items: { type: string }, description: "The scopes that `scopes` cannot list, which are `peek` and `schedule`." }
    KeySpools: { type: array, minItems: 1, maxItems: 100, items: { $ref: "#/components/schemas/Name" }, description: The spools that the API key may use. Absent if it may use all. }
    KeyPatterns: { type: [array, "null"], maxItems: 100, items: { type: string }, description: "Names, and prefixes that end in `*`. A request must list at least one. A key with `queues` or `topics` can use no other queue or topic." }
    KeyExpiresAt: { type: [string, "null"], format: date-time, description: When the API key stops working. Absent if it never does. }
    Key:
      type: object
      required: [id, name, scopes, createdAt]
      additionalProperties: true
      properties:
        id: { $ref: "#/components/schemas/KeyId" }
        name: { $ref: "#/components/schemas/KeyName" }
        scopes: { $ref: "#/components/schemas/KeyScopes" }
        extraScopes: { $ref: "#/components/schemas/KeyExtraScopes" }
        spools: { $ref: "#/components/schemas/KeySpools" }
        queues: { $ref: "#/components/schemas/KeyPatterns" }
        topics: { $ref: "#/components/schemas/KeyPatterns" }
        expiresAt: { $ref: "#/components/schemas/KeyExpiresAt" }
        createdAt: { type: string, format: date-time }
        lastUsedAt: { type: string, format: date-time, description: Accurate to the hour. Absent if the API key has never been used. }
        expiry: { type: string, description: "`soon` if it is time to replace the API key, and `past` if it has expired." }
    NodeName:
      type: string
      minLength: 1
      maxLength: 64
      pattern: "^[A-Za-z0-9_.-]+$"
    Cluster:
      type: object
      additionalProperties: true
      required: [term, seenBy, voters, votersWell, healthy, mayFail, nodes]
      properties:
        clusterId: { type: string, description: "The cluster's Raft state, where it is known." }
        term: { $ref: "#/components/schemas/Count", description: "The cluster's Raft state, where it is known." }
        leader: { $ref: "#/components/schemas/NodeName", description: "The cluster's Raft state, where it is known." }
        seenBy: { $ref: "#/components/schemas/NodeName", description: "The node whose view this is: the leader or, if that is unreachable, the responding node." }
        voters: { $ref: "#/components/schemas/Count", description: "The number of voters." }
        votersWell: { type: integer, format: int64, minimum: 0, description: "The number of voters that are reachable, keep up with the log, have disk space and could restart." }
        healthy: { type: boolean, description: "True if the cluster [can store writes](https://github.com/spoolraft/spoolraft/blob/main/docs/operations/health.md)." }
        mayFail: { type: integer, format: int64, minimum: 0, description: How many more voters can fail without losing quorum. }
        warnings: { type: array, items: { type: string }, description: "Problems that need an operator, as sentences." }
        warningDetails: { type: array, items: { $ref: "#/components/schemas/WarningDetail" }, description: "The same warnings, each with its `text` and its [`kind`](https://github.com/spoolraft/spoolraft/blob/main/docs/operations/health.md#warnings)." }
        nodes: { type: array, items: { $ref: "#/components/schemas/ClusterNode" }, description: "The members, and the nodes that wait to join." }
        backupAgeMs: { type: integer, format: int64, minimum: -1, description: "The time since the last confirmed backup, or -1 if there is none." }
    WarningDetail:
      type: object
      additionalProperties: true
      required: [kind, text]
      properties:
        kind: { type: string, description: "What the warning is about. A kind never changes, and a later release may add more." }
        text: { type: string, description: "The problem and its remedy. The words may change." }
    ClusterNode:
      description: For an unreachable node, unknown fields are absent.
      type: object
      additionalProperties: true
      required: [name, instance, role, reachable, lastContactMs, lagEntries, clockOffsetMs, diverged, diskFull]
      properties:
        name: { $ref: "#/components/schemas/NodeName", description: "The node's identity. A node with an emptied data directory is a new instance." }
        instance: { type: string, description: "The node's identity. A node with an emptied data directory is a new instance." }
        role: { type: string, enum: [leader, voter, non-voter, joining], description: "`leader`, `voter`, `non-voter` (catching up) or `joining` (waiting for admission)." }
        reachable: { type: boolean, description: "Whether and how long ago the node responded. -1 means never since `seenBy` started." }
        lastContactMs: { type: integer, format: int64, minimum: -1, description: "Whether and how long ago the node responded. -1 means never since `seenBy` started." }
        peerAddress: { type: string, description: "The node's identity. A node with an emptied data directory is a new instance." }
        apiAddress: { type: string, description: "The node's identity. A node with an emptied data directory is a new instance." }
        gossipAddress: { type: string, description: "The node's identity. A node with an emptied data directory is a new instance." }
        version: { type: string, description: "The node's identity. A node with an emptied data directory is a new instance." }
        appliedIndex: { $ref: "#/components/schemas/Count", description: "The node's position in the log, and how far it is behind `seenBy`." }
        commitIndex: { $ref: "#/components/schemas/Count", description: "The node's position in the log, and how far it is behind `seenBy`." }
        lagEntries: { type: integer, format: int64, minimum: 0, description: "The node's position in the log, and how far it is behind `seenBy`." }
        clockOffsetMs: { type: integer, format: int64, description: "How far the node's clock is ahead of `seenBy`." }
        stateIndex: { type: integer, format: int64, minimum: 0, description: "The digest of the node's state after an entry, and whether it differed from another node's, which is a bug." }
        stateHash: { type: string, pattern: "^[0-9a-f]{16}$", description: "The digest of the node's state after an entry, and whether it differed from another node's, which is a bug." }
        diverged: { type: boolean, description: "The digest of the node's state after an entry, and whether it differed from another node's, which is a bug." }
        diskFull: { type: boolean, description: "The disk is so full that the node avoids leading." }
        outdated: { type: boolean, description: "The node's version cannot read the log." }
        full: { type: string, description: "`memory` or `disk`, if the node is [full](https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#when-a-node-is-full)." }
        memoryBytes: { type: integer, format: int64, minimum: 0, description: "The memory budget and its use." }
        memoryUsedBytes: { type: integer, format: int64, minimum: 0, description: "The memory budget and its use." }
        diskBytes: { type: integer, format: int64, minimum: 0, description: "The data disk's size and free space." }
        diskFreeBytes: { type: integer, format: int64, minimum: 0, description: "The data disk's size and free space." }
        missingPayloadBytes: { type: integer, format: int64, minimum: 0, description: "The payloads that the node has yet to fetch from the others." }
        behind: { type: string, description: "Why the node does not keep up: `disk_stalled`, `log_write_failed`, `snapshot_failed`, `installing_snapshot`, `applying` or `entries_not_received`." }
        behindDetail: { type: string, description: "The same reason for people." }
    FinishedUpgrade:
      type: object
      additionalProperties: true
      required: [logVersion]
      properties:
        logVersion: { type: integer }
    Lead:
      type: object
      additionalProperties: true
      required: [leader]
      properties:
        leader: { $ref: "#/components/schemas/NodeName" }
    SqsCredentials:
      type: object
      additionalProperties: true
      description: Credentials for AWS Signature Version 4.
      required: [accessKeyId, secretAccessKey]
      properties:
        accessKeyId: { type: string, description: The value for `AWS_ACCESS_KEY_ID`. }
        secretAccessKey: { type: string, description: The value for `AWS_SECRET_ACCESS_KEY`. }
    OwnKey:
      type: object
      additionalProperties: true
      required: [scopes]
      properties:
        name: { $ref: "#/components/schemas/KeyName" }
        scopes: { $ref: "#/components/schemas/KeyScopes" }
        extraScopes: { $ref: "#/components/schemas/KeyExtraScopes" }
        spools: { $ref: "#/components/schemas/KeySpools" }
        queues: { $ref: "#/components/schemas/KeyPatterns" }
        topics: { $ref: "#/components/schemas/KeyPatterns" }
        expiresAt: { $ref: "#/components/schemas/KeyExpiresAt" }
    KeyList:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, items: { $ref: "#/components/schemas/Key" } }
    KeyPut:
      type: object
      additionalProperties: false
      required: [name, scopes]
      properties:
        name: { $ref: "#/components/schemas/KeyName" }
        scopes: { type: array, minItems: 1, items: { type: string, enum: [send, receive, read, admin, peek, schedule] }, description: "`peek` and `schedule` need another scope beside them." }
        spools: { $ref: "#/components/schemas/KeySpools" }
        queues: { $ref: "#/components/schemas/KeyPatterns" }
        topics: { $ref: "#/components/schemas/KeyPatterns" }
        expiresAt: { $ref: "#/components/schemas/KeyExpiresAt" }
    Health:
      type: object
      additionalProperties: true
      required: [status]
      properties:
        status: { type: string, description: Always `ok`. }
        version: { type: string }
    ApiError:
      description: Why a request was rejected, or that its outcome is unknown. Programs should check the status and the kind.
      type: object
      additionalProperties: true
      required: [message]
      properties:
        kind: { type: string, description: "A machine-readable error code, which `x-errors` explains. Absent if the status is sufficient. Later releases may add kinds." }
        message: { type: string, description: "A human-readable explanation, whose wording may change." }
        details: { type: object, additionalProperties: {}, description: Additional data for some kinds. }

  responses:
    BadRequest:
      description: The request is invalid. The kind is `invalid_token`, `dedup_disabled`, `unknown_header`, `unreadable_payload` or absent.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "unknown_header", "message": "This request does not accept the header Spooler-Dedup-Sting, so nothing was changed. Remove the header or correct its name.", "details": {"header": "Spooler-Dedup-Sting"}}
    Unauthorized:
      description: The API key is missing, unknown, revoked or expired (`unauthenticated`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
        WWW-Authenticate: { required: true, schema: { type: string, const: Bearer } }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "unauthenticated", "message": "The API key is missing, unknown, revoked or expired. Nothing was changed. Send a valid API key in the header Authorization: Bearer KEY."}
    UnauthorizedDelivery:
      description: The API key is missing, unknown, revoked or expired (`unauthenticated`), or the delivery is not correctly signed (`invalid_signature`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
        WWW-Authenticate: { required: true, schema: { type: string, pattern: "^(Bearer|Basic realm=.spoolraft.)$" } }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "unauthenticated", "message": "The API key is missing, unknown, revoked or expired. Nothing was changed. Send a valid API key in the header Authorization: Bearer KEY."}
    Suspended:
      description: The spool is suspended (`account_suspended`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "account_suspended", "message": "The spool is suspended. Nothing was changed, and its messages are kept. Ask the server's administrator to resume the spool."}
    Forbidden:
      description: |
        The API key is blocked (`account_blocked`) or lacks permission (no kind), or a limit was reached (`retention_limit`, `schedule_limit`,
        `queue_limit`, `spool_limit`, `job_limit`, `topic_limit` or `subscription_limit`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "queue_limit", "message": "The spool has reached its quota of 100 queues, so the queue was not created. Delete one that is no longer needed, or raise the quota.", "details": {"max": 100}}
    NotFound:
      description: The resource does not exist. The kind is `queue_not_found`, `spool_not_found`, `message_not_found`, `job_not_found`, `topic_not_found`, `schedule_not_found` or `subscription_not_found`.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "queue_not_found", "message": "The queue orders does not exist in this spool, so nothing was changed. Create it first, or check its name.", "details": {"queue": "orders"}}
    BadConfig:
      description: The request is invalid. The kind is `invalid_config`, with the path of the invalid field, `unknown_header` or absent.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "invalid_config", "message": "The configuration was not saved: $.steps: is missing. Correct it and send it again.", "details": {"path": "$.steps"}}
    BadDelivery:
      description: The delivery is invalid. The kind is `invalid_dedup_key`, `unknown_header` or absent.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "unknown_header", "message": "This request does not accept the header Spooler-Lease, so nothing was changed. Remove the header or correct its name.", "details": {"header": "Spooler-Lease"}}
    ChannelForbidden:
      description: |
        The API key is blocked (`account_blocked`) or lacks permission (no kind), a limit was reached (`channel_limit` or
        `connector_limit`), or a browser sent the delivery from another site (`cross_origin`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "channel_limit", "message": "The cluster has reached its limit of 1000 channels, so this one was not created. Delete one that is no longer needed.", "details": {"max": 1000}}
    ChannelNotFound:
      description: The kind is `channel_not_found` or `connector_not_found`. It is absent if the server does not support channels.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "channel_not_found", "message": "The channel does not exist, so nothing was changed. Create it first, or check its name."}
    Repeated:
      description: |
        The deduplication key was already processed (`duplicate`), or is being processed by a delivery that may still fail
        (`in_flight`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
        Retry-After: { description: "For `in_flight`, the longest time to wait before retrying.", schema: { type: integer, minimum: 1 } }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "duplicate", "message": "The key was processed, so nothing was done again."}
    StepFailed:
      description: A step failed after the earlier steps had run (`step_failed`). Retry with the same deduplication key.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "step_failed", "message": "A step failed, and those before it were carried out. Send the delivery again with the same key."}
    TimedOut:
      description: The steps took too long and may have run in part (`timeout`). Retry with the same deduplication key.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "timeout", "message": "The steps took too long, and may have been carried out in part. Send the delivery again with the same key."}
    DeliveryUnavailable:
      description: Nothing was processed. The kind is `dedup_unavailable`, `overloaded`, `channel_quarantined`, `no_leader`, `upgrade_pending` or absent.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
        Retry-After: { $ref: "#/components/headers/RetryAfter" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "overloaded", "message": "The channel has all the deliveries that it takes at a time, so nothing was processed. Send it again after the time in Retry-After."}
    NodeNotFound:
      description: The kind is `node_not_found`. It is absent if the server does not support this request.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "node_not_found", "message": "The cluster has no node n3, so nothing was changed.", "details": {"node": "n3"}}
    SpoolConflict:
      description: The kind is `spool_exists`, `would_lose` or `spool_not_empty`.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "spool_exists", "message": "The spool already exists, and its quotas were not changed. Use PATCH to change them."}
    KeyNotFound:
      description: The kind is `key_not_found` or `spool_not_found`. It is absent if the server does not support this request.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "key_not_found", "message": "The cluster has no API key with this id. Nothing was changed. GET /v1/keys lists the stored keys. To revoke a key that is in a key file, edit that file."}
    KeyNameTaken:
      description: The kind is `key_name_taken`.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
    SqsKeysDisabled:
      description: The kind is `sqs_keys_disabled`. It is absent if the server does not support this request.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "sqs_keys_disabled", "message": "This node has no master keys, so it cannot issue AWS credentials. Start the nodes with --sqs-keys, or use the API key as AWS_SESSION_TOKEN."}
    KeyLimit:
      description: |
        The API key is blocked (`account_blocked`), lacks the scope or is restricted to some spools (no kind), or the cluster cannot
        store more API keys (`key_limit`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"message": "This API key lacks the scope admin, which this request requires. Nothing was changed. Use an API key with that scope."}
    ClusterConflict:
      description: |
        The change is not possible now. The kind is `not_a_voter`, `node_unreachable`, `node_behind`, `no_majority_left`, `last_voter`
        or `no_successor`.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "last_voter", "message": "The node n1 is the only voter, so it was not removed.", "details": {"node": "n1"}}
    SlowBody:
      description: "The body did not arrive in time."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"message": "The request body did not arrive in time. Nothing was changed. Retry with a faster connection or a smaller body."}
    Conflict:
      description: |
        The request conflicts with the current state. The kind is `queue_exists`, `queue_deleting`, `queue_busy`, `not_failed`, `not_delayed`,
        `job_exists`, `job_running`, `call_forgotten`, `dedup_in_flight`, `dedup_claimed`, `receive_key_spent`, `results_disabled`, `topic_exists`, `no_subscription` or `would_lose`.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "queue_exists", "message": "The queue already exists, and its settings were not changed. Use PATCH to change them."}
    Replaced:
      description: The queue or topic was deleted and recreated, so it does not match the given `uid` or `asOf` (`queue_replaced` or `topic_replaced`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "queue_replaced", "message": "The queue that the uid or asOf refers to was deleted, and a new queue now has its name. Nothing was changed.", "details": {"uid": "8"}}
    Stale:
      description: |
        The lease or handle is no longer valid, because the message was settled, its lease expired or its state changed
        (`stale_token`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "stale_token", "message": "The lease or handle is no longer valid, because the message was settled, its lease expired or its state changed. Nothing was changed. Do not retry with this token."}
    TooLarge:
      description: The body, the message or the total of its copies is too large (`payload_too_large`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "payload_too_large", "message": "The payload is larger than the limit of 1048576 bytes. Nothing was changed. Reduce its size."}
    RateLimited:
      description: The rate limit was reached (`rate_limited`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
        Retry-After: { $ref: "#/components/headers/RetryAfter" }
        Retry-After-Ms: { $ref: "#/components/headers/RetryAfterMs" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "rate_limited", "message": "The queue has reached its receive rate limit, so no message was delivered. Retry after the time in Retry-After."}
    Unconfirmed:
      description: The outcome is unknown (`operation_unconfirmed`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "operation_unconfirmed", "message": "The outcome of this request is unknown: it may have been applied, or may still be. It is safe to retry with the same Spoolraft-Call, the same deduplication key, the same receive key or repeatable=true. Check the current state before you retry any other request."}
    Unavailable:
      description: |
        The cluster cannot process the request now, and did not apply it. The kind is `upgrade_pending` if some nodes do not support
        the request yet, `no_leader` if no leader serves, and absent otherwise.
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
        Retry-After: { $ref: "#/components/headers/RetryAfter" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "no_leader", "message": "The cluster is unavailable because no leader is known to this node. The request was not applied and never will be. Retry after the time in Retry-After."}
    NodeFull:
      description: A node is out of memory or disk space, so the cluster cannot store more (`node_full`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "node_full", "message": "The node n2 has too little memory left, so nothing was stored. Consume messages, keep results for less time or give that node more memory, and then retry. The cluster's status names the largest holders. If it says that connections and requests take the memory, use fewer of those instead.", "details": {"node": "n2", "limit": "memory"}}
    SpoolFull:
      description: A spool quota was reached (`spool_full`), or a node is out of memory or disk space (`node_full`).
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Spooler-Leader: { $ref: "#/components/headers/Leader" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "spool_full", "message": "The spool has reached its quota of 1000 messages, so the message was not stored. Consume messages, keep results for less time, wait for expiries or raise the quota, and then retry.", "details": {"limit": "messages", "max": 1000}}
