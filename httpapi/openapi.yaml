openapi: 3.1.0
info:
  title: spoolraft
  version: "1"
  summary: A replicated queue with deduplicated sends.
  description: |
    Messages are sent to a queue, received under a lease and settled.

    What a status promises about a change: a 2xx means that it happened and is on disk on a majority of the nodes. Any
    4xx, 503 and 507 mean that it did not happen and never will. 500 `operation_unconfirmed`, any other 5xx and a lost
    connection mean that it may have happened: repeat the call with the same dedup key.

    A request header that starts with `Spooler-` and that the call does not take is refused with 400 `unknown_header`, an
    unknown query parameter with 400. Every body needs a declared length. Every path that answers GET answers HEAD as
    well, and every path answers OPTIONS with its methods in `Allow`. Every answer carries `X-Request-Id`.

    Clients that are generated from this document return bodies. What comes in headers, as a lease, a message's id and
    whether a send was new (201) or a repetition (200), is in their other variant of a call: `...WithHttpInfo`,
    `..._with_http_info`, `...Raw`.
  license:
    name: Apache License 2.0
    identifier: Apache-2.0
externalDocs:
  description: The manual.
  url: https://github.com/spoolraft/spoolraft/blob/main/docs/api.md
servers:
  - url: /
security:
  - key: []
tags:
  - name: spools
    description: Namespaces of queues, each with caps of its own.
  - name: queues
    description: Create, change, delete and look at queues.
  - name: messages
    description: Send, receive and settle messages.
  - name: batches
    description: |
      Many messages a call. In JSON, or in the binary media type `application/vnd.spoolraft.batch`, whose bytes docs/api.md
      describes; a body's `Content-Type` says which it is, and the answer has the same.
  - name: channels
    description: |
      Process requests once a key: configure channels and the connectors to stores of their keys, and deliver. docs/channels.md
      explains them.
  - name: cluster
    description: Look at the cluster, remove nodes and move the lead.
  - name: keys
    description: Make, list and revoke keys that the cluster keeps.
  - name: server
    description: The state of the node that answers. No key is needed.

paths:
  /v1/spools:
    get:
      operationId: listSpools
      tags: [spools]
      summary: List the spools by name.
      description: Needs the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: A page of spools.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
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
      description: |
        Needs the scope `admin`. The body holds caps, `{}` or nothing; a cap that is not named is none. An existing spool is 409
        `spool_exists`, also where the caps are the same.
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
          description: The spool as it was created.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Look at a spool, and at sums over its queues.
      description: Needs the scope `read`. Caps, and how much of them is used, are for keys with another scope, that of who sets them.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The spool.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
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
      summary: Change caps of a spool, suspend it or resume it.
      description: |
        Needs the scope `admin`. The body names at least one member; the others stay. A cap below what is stored drops nothing: it
        refuses what comes. A smaller `maxRetentionSeconds` holds at once, also for what is stored.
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
          description: The spool as it is now.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Delete a spool that has no queues.
      description: |
        Needs the scope `admin`. `default` always exists. Keys that the cluster keeps for this
        spool can do nothing in a later one of its name.
      parameters:
        - $ref: "#/components/parameters/spoolName"
      responses:
        "204":
          description: It is gone.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/SpoolConflict" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues:
    get:
      operationId: listQueues
      tags: [queues]
      summary: List the queues of a spool by name.
      description: Needs the scope `read`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: A page of queues.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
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
                      retentionSeconds: 345600
                      effectiveRetentionSeconds: 345600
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
      summary: Count the messages of a spool and of its queues.
      description: |
        Needs the scope `read`. `queueCount` and `stats` cover every queue of the spool whatever the filters. Counts are
        exact at the moment of the read.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: queue
          in: query
          description: Only this queue. Can be repeated, up to 1,000 times.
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
          description: The sum, and a page of queues with their own counts.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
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
                        retentionSeconds: 345600
                        effectiveRetentionSeconds: 345600
                        recvRateLimit: null
                      stats: *stats
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/history:
    get:
      operationId: readHistory
      tags: [queues]
      summary: Tell what a spool and its queues were like.
      description: |
        Needs the scope `read`. The members are those of the stats, each with a list in place of a number: one value for each time in
        `sampledAt`. That begins when the nodes remember anything of the spool, and times are missing where none could know.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: queue
          in: query
          description: Tell of this queue too. Can be repeated, up to 100 times.
          style: form
          explode: true
          schema:
            type: array
            maxItems: 100
            items: { $ref: "#/components/schemas/Name" }
        - name: period
          in: query
          description: The last hour, with a value every 15 seconds, or the last day, with one every 10 minutes.
          schema: { type: string, enum: [hour, day], default: hour }
      responses:
        "200":
          description: The sum over all queues, and the queues that were named.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
        Needs the scope `admin`. The body holds settings, `{}` or nothing; a setting that is not named has its default. An
        existing queue is 409 `queue_exists`, also where the settings are the same.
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
          description: The queue as it was created.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
                  retentionSeconds: 345600
                  effectiveRetentionSeconds: 345600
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
      summary: Look at a queue.
      description: Needs the scope `read`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The queue.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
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
      summary: Change settings of a queue.
      description: |
        Needs the scope `admin`. The body names at least one setting; the others stay. `leaseTimeoutSeconds` and `maxRetries`
        hold from the next delivery, renew or nack on, retention at once. A changed `dedupWindowSeconds` forgets every key
        of the queue.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: uid
          in: query
          description: Change only the queue with this uid, and none made since.
          schema: { type: string, minLength: 1, maxLength: 64 }
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SettingsPatch" }
            example: { maxRetries: 10 }
      responses:
        "200":
          description: The queue as it is now.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Delete a queue, at once or when it is empty.
      description: |
        Needs the scope `admin`. `force` drops the queue with its messages and keys. `drain` refuses further sends and lets the
        queue go with its last message; a failed message is still a message, and an empty queue goes at once. `force` on a
        draining queue drops it.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: mode
          in: query
          required: true
          schema: { type: string, enum: [force, drain] }
        - name: uid
          in: query
          description: Delete only the queue with this uid, so that a repeated call can't delete a queue made since.
          schema: { type: string, minLength: 1, maxLength: 64 }
      responses:
        "202":
          description: The queue is gone, or draining.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "412": { $ref: "#/components/responses/Replaced" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/messages:
    get:
      operationId: listMessages
      tags: [messages]
      summary: List the messages of a queue, oldest first, without their payloads.
      description: Needs the scope `read`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: state
          in: query
          schema: { $ref: "#/components/schemas/MessageState" }
        - $ref: "#/components/parameters/limit"
        - name: after
          in: query
          description: The id that `next` gave. An id of another queue is 400.
          schema: { type: string, pattern: "^([1-9][0-9]*-[1-9][0-9]*)?$" }
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: A page of messages.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" }, Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" } }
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

  /v1/spools/{spool}/queues/{queue}/jobs:
    get:
      operationId: listJobs
      tags: [queues]
      summary: List the jobs of a queue, in the order in which they were opened.
      description: Needs the scope `read`. A queue remembers its last 32 jobs.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
      responses:
        "200":
          description: The jobs.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Have the cluster discard, recover or move all messages of a queue in one state.
      description: |
        Needs the scope `receive`; to move messages, the key must also be one that may send. The job goes on without its client. It leaves alone
        what comes after `asOf`, or else after the call. The same call again changes nothing and answers 200.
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
          description: The job was open already.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Job" }
              example: { id: purge-1, action: discard, state: failed, status: running, expected: 1080, done: 1000, openedAt: "2026-01-02T03:04:05.678Z" }
        "201":
          description: The job is open.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Look how far a job is.
      description: Needs the scope `read`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/jobId"
      responses:
        "200":
          description: The job.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Stop a job. What it has done stays done.
      description: Needs the scope `receive`.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/jobId"
      responses:
        "204":
          description: The job has ended.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Find a message by its id, or by its dedup key in whatever queue.
      description: Needs the scope `read`. Takes `id` or a dedup key, exactly one of them. A message that never was, or whose key is forgotten, is not in the answer.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: id
          in: query
          schema: { $ref: "#/components/schemas/MessageId" }
          example: 7-1
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/dedupString"
        - $ref: "#/components/parameters/dedupHash"
      responses:
        "200":
          description: What was found. Each queue has keys of its own, so that there can be several messages of one key.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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

  /v1/spools/{spool}/queues/{queue}/send:
    post:
      operationId: send
      tags: [messages]
      summary: Append a message to a queue.
      description: |
        Needs the scope `send`. The body is the payload. With a dedup key, a repeat within the queue's window appends nothing
        and answers 200 with the id of the original, whatever became of it. A W3C `traceparent` header is kept with the message.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/delay"
        - $ref: "#/components/parameters/dedupString"
        - $ref: "#/components/parameters/dedupHash"
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      responses:
        "200":
          description: The key is remembered, and nothing was appended.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
        "201":
          description: Appended.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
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
      summary: Lease the oldest visible message, waiting for one.
      description: Needs the scope `receive`. Takes no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: waitSeconds
          in: query
          schema: { type: integer, minimum: 0, maximum: 60, default: 20 }
      responses:
        "200":
          description: A message, leased to the caller until it is settled or the lease expires.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spooler-Lease: { $ref: "#/components/headers/Lease" }
            Spooler-Lease-Expires-At: { $ref: "#/components/headers/LeaseExpiresAt" }
            Spooler-Lease-Remaining-Ms: { $ref: "#/components/headers/LeaseRemaining" }
            Spooler-Message-Retries: { $ref: "#/components/headers/Retries" }
            Spooler-Message-Created-At: { $ref: "#/components/headers/MessageTime" }
            Traceparent: { $ref: "#/components/headers/Traceparent" }
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
              example: hello
        "204":
          description: Nothing became visible in time.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: "Ack a message: it is done and removed."
      description: Needs the scope `receive`. Takes no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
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
      summary: "Return a message that could not be worked on."
      description: Needs the scope `receive`. Takes no body. Counts a retry; where the retries so far equal `maxRetries` the message fails instead.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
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
      description: Needs the scope `receive`. Takes no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - $ref: "#/components/parameters/delay"
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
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
      summary: "Take a leased message back from whoever has it."
      description: Needs the scope `receive`. Takes no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/handleToken"
        - $ref: "#/components/parameters/delay"
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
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
      summary: "Park a message as failed."
      description: Needs the scope `receive`. Takes no body. It stays until it is recovered, discarded or expired.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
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
      summary: "Remove a message without having done it."
      description: Needs the scope `receive`. Takes no body. Takes exactly one of a lease and a handle. By its handle a message that was never delivered can be cancelled.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - name: Spooler-Lease
          in: header
          schema: { $ref: "#/components/schemas/Token" }
        - name: Spooler-Handle
          in: header
          schema: { $ref: "#/components/schemas/Token" }
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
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
      summary: "Extend a lease."
      description: Needs the scope `receive`. Takes no body. The token stays; the lease ends the queue's current lease timeout from now.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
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
      summary: "Make a failed message visible again, with no retries."
      description: Needs the scope `receive`. Takes no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/handleToken"
        - $ref: "#/components/parameters/delay"
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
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
      summary: Read a message by its handle. Moves nothing.
      description: Needs the scope `receive`, since it shows a payload. Takes no body.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/handleToken"
        - $ref: "#/components/parameters/consistency"
      responses:
        "200":
          description: The payload.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Applied-Index: { $ref: "#/components/headers/AppliedIndex" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spooler-Message-State: { $ref: "#/components/headers/State" }
            Spooler-Message-Retries: { $ref: "#/components/headers/Retries" }
            Spooler-Message-Created-At: { $ref: "#/components/headers/MessageTime" }
            Spooler-Message-Expires-At: { $ref: "#/components/headers/MessageTime" }
            Spooler-Message-Visible-At: { $ref: "#/components/headers/MessageTime" }
            Traceparent: { $ref: "#/components/headers/Traceparent" }
            Spooler-Lease-Expires-At: { $ref: "#/components/headers/LeaseExpiresAt" }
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
      summary: Ack one message and append another, both or neither.
      description: |
        Needs the scopes `send` and `receive`. The lease is checked first, so that a repeat after a success is 410
        `stale_token` and appends nothing. Then the key: where it is remembered the answer is 409 `dedup_claimed`, and
        nothing is acked.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/leaseToken"
        - name: Spooler-Queue
          in: header
          required: true
          description: The queue to append to, of the same spool.
          schema: { $ref: "#/components/schemas/Name" }
        - $ref: "#/components/parameters/handle"
        - $ref: "#/components/parameters/delay"
        - $ref: "#/components/parameters/dedupString"
        - $ref: "#/components/parameters/dedupHash"
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      responses:
        "201":
          description: The lease is acked and the body appended.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Message-Id: { $ref: "#/components/headers/MessageId" }
            Spooler-Handle: { $ref: "#/components/headers/Handle" }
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

  /v1/spools/{spool}/queues/{queue}/send-batch:
    post:
      operationId: sendBatch
      tags: [batches]
      summary: Append up to 1,000 messages to a queue, each with its own outcome.
      description: |
        Needs the scope `send`. Items are applied in their order, so that of two with the same key the second is 200 with the id of
        the first. An item with a mistake fails alone; a body that is no batch is 400 as a whole.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - $ref: "#/components/parameters/handle"
      requestBody:
        required: true
        description: At most 32 MiB, each payload within the limit of a send.
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SendBatch" }
            example: { items: [{ payload: three lamps, dedupString: order-4711 }, { payloadBase64: AP8=, delaySeconds: 60 }] }
          application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
      responses:
        "200":
          description: The outcome of every item, in the order of the items. What a status promises holds for each of them by itself.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/queues/{queue}/recv-batch:
    post:
      operationId: receiveBatch
      tags: [batches]
      summary: Lease up to 1,000 of the oldest visible messages, waiting for one.
      description: |
        Needs the scope `receive`. Takes no body. It waits for one message, not for `max`. Beyond the first message an answer holds at
        most 8 MiB of payload, less on a node with less than 1 GiB of memory. Every delivery takes a token of the queue's receive limit. With `Accept:
        application/vnd.spoolraft.batch` the answer is binary.
      parameters:
        - $ref: "#/components/parameters/spoolName"
        - $ref: "#/components/parameters/queueName"
        - name: max
          in: query
          required: true
          schema: { type: integer, minimum: 1, maximum: 1000 }
        - name: waitSeconds
          in: query
          schema: { type: integer, minimum: 0, maximum: 60, default: 20 }
      responses:
        "200":
          description: One message at least, each leased to the caller until it is settled or its lease expires.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
            Spooler-Lease-Remaining-Ms: { $ref: "#/components/headers/LeaseRemaining" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Deliveries" }
              example:
                items:
                  - id: 1-1
                    lease: AQEBAbf23vCbNWC1wBgDbQ
                    leaseExpiresAt: "2026-01-02T03:09:05.678Z"
                    retries: 0
                    payload: three lamps
            application/vnd.spoolraft.batch: { schema: { type: string, format: binary } }
        "204":
          description: Nothing became visible in time.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "402": { $ref: "#/components/responses/Suspended" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/spools/{spool}/settle-batch:
    post:
      operationId: settleBatch
      tags: [batches]
      summary: Settle or renew up to 1,000 leased messages, each with its own outcome.
      description: |
        Needs the scope `receive`. Items are applied in their order. An item with a mistake fails alone; a body that is no batch is
        400 as a whole.
      parameters:
        - $ref: "#/components/parameters/spoolName"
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
          description: The outcome of every item, in the order of the items. What a status promises holds for each of them by itself.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SettleAnswers" }
              example: { items: [{ status: 204 }, { status: 410, kind: stale_token, message: The lease or handle no longer names the message as it is. }] }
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

  /v1/cluster:
    get:
      operationId: clusterOverview
      tags: [cluster]
      summary: Tell how the cluster is.
      description: |
        Needs the scope `admin`. The view is the leader's; where it cannot be asked, it is that of the node that answers,
        and `healthy` is false.
      responses:
        "200":
          description: The nodes by name, and what they amount to.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Remove a node from the cluster for good.
      description: |
        Needs the scope `admin`. A node that leads hands over first. The answer comes when a majority has agreed. The node
        ends by itself, and may come back with an empty directory as a new one. Refused where the voters that would be left
        and are well are no majority of those that would be left.
      parameters:
        - name: node
          in: path
          required: true
          schema: { $ref: "#/components/schemas/NodeName" }
          example: n3
        - name: instance
          in: query
          description: Remove only the node of this instance, so that a repeated call can't remove one that came since under its name.
          schema: { type: string, minLength: 1, maxLength: 64 }
      responses:
        "204":
          description: Removed.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Move the lead to another node.
      description: Needs the scope `admin`. Takes no body. The answer comes when the other node leads.
      parameters:
        - name: to
          in: query
          description: To this node; without it, to one that is up to date.
          schema: { $ref: "#/components/schemas/NodeName" }
      responses:
        "200":
          description: The node leads.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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

  /v1/cluster/backup:
    get:
      operationId: backUpCluster
      tags: [cluster]
      summary: Save the whole cluster while it runs.
      description: |
        Needs the scope `admin`. The body is the state as one consistent snapshot, in the format of snapshot/FORMAT.md, with every change
        that was answered before the call: spools, queues, messages with their payloads, remembered keys, channels. It is streamed
        without a length, and whole only with its end block. `spoolraft restore` founds a cluster on it.
      responses:
        "200":
          description: The backup.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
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
      description: Needs the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
      responses:
        "200":
          description: A page of channels.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Make a channel, or replace its configuration.
      description: Needs the scope `admin`. Every node loads it by itself.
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
          description: The channel as it is now.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Look at a channel.
      description: Needs the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "200":
          description: The channel.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      description: Needs the scope `admin`. The keys that the cluster remembers for it go with it.
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "204":
          description: Gone.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
        "400": { $ref: "#/components/responses/BadConfig" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /v1/channels/{channel}/status:
    get:
      operationId: channelStatus
      tags: [channels]
      summary: Tell how a channel is on the node that answers.
      description: Needs the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "200":
          description: Its state, and what the replicated store knows of its keys.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Bring the dead letters of a channel's Kafka topics back through it.
      description: |
        Needs the scope `admin`. Takes each that is there once, for up to half a minute; one that fails again is a dead letter again.
        Repeat it while some remain. What was processed is not brought back a second time.
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "200":
          description: What became of them.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Have a channel process a request.
      description: |
        Needs the scope `send`, or where the channel has a `signature` that and no key. The key of the deduplication is in the header
        that the channel's `deduplication` names. A repeat of a key that was processed is 409 `duplicate`; one of a key that is being
        processed is 409 `in_flight`.
      requestBody: { $ref: "#/components/requestBodies/Payload" }
      parameters:
        - $ref: "#/components/parameters/channelName"
      responses:
        "200":
          description: |
            Processed. The body is what the last step made of the request's. Where the channel has a `signature`, a repeat is answered
            so, too.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
        "2XX":
          description: Processed, where a step of the channel passes on what its server answered.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            "*/*":
              schema: { type: string, format: binary }
        "400": { $ref: "#/components/responses/BadDelivery" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/ChannelForbidden" }
        "404": { $ref: "#/components/responses/ChannelNotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "409": { $ref: "#/components/responses/Repeated" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "429": { $ref: "#/components/responses/RateLimited" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "502": { $ref: "#/components/responses/StepFailed" }
        "503": { $ref: "#/components/responses/DeliveryUnavailable" }
        "504": { $ref: "#/components/responses/TimedOut" }

  /v1/connectors:
    get:
      operationId: listConnectors
      tags: [channels]
      summary: List the connectors by name.
      description: Needs the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/afterName"
      responses:
        "200":
          description: A page of connectors.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Make a connector, or replace its configuration.
      description: Needs the scope `admin`. Channels that use it are loaded anew.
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
          description: The connector as it is now.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Look at a connector.
      description: Needs the scope `admin`.
      parameters:
        - $ref: "#/components/parameters/connectorName"
      responses:
        "200":
          description: The connector.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      description: Needs the scope `admin`. Channels that use it are quarantined until they name another.
      parameters:
        - $ref: "#/components/parameters/connectorName"
      responses:
        "204":
          description: Gone.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Tell what the key of this call may do.
      description: Needs no scope.
      responses:
        "200":
          description: It may do this.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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

  /v1/keys:
    get:
      operationId: listKeys
      tags: [keys]
      summary: List the keys that the cluster keeps.
      description: Needs the scope `admin`, of a key that may use every spool. Keys in files are not listed.
      responses:
        "200":
          description: All of them, by id.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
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
      summary: Make a key known, or change what it may do.
      description: |
        Needs the scope `admin`, of a key that may use every spool. The caller chooses the key, which should be random, and tells
        the server no more than its digest, so that the call can be repeated.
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
          description: The key was known, and now may do this.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content: { application/json: { schema: { $ref: "#/components/schemas/Key" } } }
        "201":
          description: The key is known, on every node.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Key" }
              example: { id: 9d76af12c2be90bc7dcc8dbc6c42bd57bbf2a88ed24d9c74a97dd0ba9ff4e10b, name: shop, scopes: [send], spools: [default], createdAt: "2026-01-02T03:04:05.678Z" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/KeyLimit" }
        "404": { $ref: "#/components/responses/KeyNotFound" }
        "408": { $ref: "#/components/responses/SlowBody" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteKey
      tags: [keys]
      summary: Revoke a key.
      description: Needs the scope `admin`, of a key that may use every spool.
      parameters:
        - name: key
          in: path
          required: true
          schema: { $ref: "#/components/schemas/KeyId" }
          example: 9d76af12c2be90bc7dcc8dbc6c42bd57bbf2a88ed24d9c74a97dd0ba9ff4e10b
      responses:
        "204":
          description: No node takes the key any more, also where its own file has it.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/KeyNotFound" }
        "500": { $ref: "#/components/responses/Unconfirmed" }
        "503": { $ref: "#/components/responses/Unavailable" }

  /healthz:
    get:
      operationId: health
      tags: [server]
      summary: Whether the process answers.
      security: []
      responses:
        "200":
          description: It does.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Health" }
              example: { status: ok, version: 1.0.0 }
        "500": { $ref: "#/components/responses/Unconfirmed" }
  /readyz:
    get:
      operationId: ready
      tags: [server]
      summary: Whether this node knows a leader, has caught up and votes.
      security: []
      responses:
        "200":
          description: Ready.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Ready" }
              example: { ready: true }
        "503":
          description: Not ready, and why.
          headers:
            X-Request-Id: { $ref: "#/components/headers/RequestId" }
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
      summary: Metrics in the text format of Prometheus.
      security: []
      responses:
        "200":
          description: The metrics.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            text/plain:
              schema: { type: string }
        "500": { $ref: "#/components/responses/Unconfirmed" }
  /openapi.yaml:
    get:
      operationId: openapi
      tags: [server]
      summary: This document.
      security: []
      responses:
        "200":
          description: The document.
          headers: { X-Request-Id: { $ref: "#/components/headers/RequestId" } }
          content:
            application/yaml:
              schema: { type: string }
        "500": { $ref: "#/components/responses/Unconfirmed" }

components:
  securitySchemes:
    key:
      type: http
      scheme: bearer
      description: A key of the server's key file. Its scopes are `send`, `receive`, `read` and `admin`.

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
    jobId:
      name: job
      in: path
      required: true
      description: The id of the job, which whoever opens it chooses.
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
      description: Only names that this RE2 expression matches anywhere.
      schema: { type: string, maxLength: 1024 }
    limit:
      name: limit
      in: query
      schema: { type: integer, minimum: 1, maximum: 1000, default: 100 }
    afterName:
      name: after
      in: query
      description: The name that `next` gave.
      schema: { type: string, maxLength: 128, pattern: "^[A-Za-z0-9_:-]*$" }
    consistency:
      name: consistency
      in: query
      description: |
        `stale` has the node answer from its own state at once, which may be behind, also while no leader is known. Left out, the
        answer holds every change that was answered before.
      schema: { type: string, const: stale }
    handle:
      name: handle
      in: query
      description: Answer a handle too.
      schema: { type: boolean, default: false }
    delay:
      name: Spooler-Delay-Seconds
      in: header
      description: How long the message stays invisible.
      schema: { type: integer, minimum: 0, maximum: 604800, default: 0 }
    dedupString:
      name: Spooler-Dedup-String
      in: header
      description: |
        The dedup key, case-sensitive. At most one of this and `Spooler-Dedup-Hash`. Its fingerprint is the first 16 bytes of
        its SHA-256.
      schema: { type: string, minLength: 1, maxLength: 256, pattern: "^[ -~]+$" }
      example: order-4711
    dedupHash:
      name: Spooler-Dedup-Hash
      in: header
      description: The fingerprint of a dedup key, in hexadecimal digits of either case.
      schema: { type: string, pattern: "^[0-9A-Fa-f]{32}$" }
    leaseToken:
      name: Spooler-Lease
      in: header
      required: true
      description: The lease, as a receive gave it.
      schema: { $ref: "#/components/schemas/Token" }
    handleToken:
      name: Spooler-Handle
      in: header
      required: true
      description: The handle, as a send or a listing gave it.
      schema: { $ref: "#/components/schemas/Token" }

  requestBodies:
    Payload:
      required: false
      description: |
        The payload: any bytes, none included, at most 1 MiB unless the server is configured otherwise. The content type
        does not matter.
      content:
        application/octet-stream:
          schema: { type: string, format: binary }
          example: hello

  headers:
    RequestId:
      description: The name of this request in the server's log.
      required: true
      schema: { type: string }
    MessageId:
      description: The id of the message.
      required: true
      schema: { $ref: "#/components/schemas/MessageId" }
    Handle:
      description: A handle of the message as it is now, where the call asked for it.
      schema: { $ref: "#/components/schemas/Token" }
    Lease:
      description: The lease, for settling and renewing.
      required: true
      schema: { $ref: "#/components/schemas/Token" }
    LeaseExpiresAt:
      description: When the lease expires. Absent where it never does.
      schema: { $ref: "#/components/schemas/Time" }
    MessageTime:
      description: A time of the message. Absent where it does not apply.
      schema: { $ref: "#/components/schemas/Time" }
    Traceparent:
      description: The W3C trace context that the message was sent with. Absent where it was sent without one.
      schema: { type: string }
    LeaseRemaining:
      description: For how many milliseconds the lease lasts from now, whatever the caller's clock shows. Absent where it never expires.
      schema: { type: integer, format: int64, minimum: 0 }
    Retries:
      description: How often the message was returned by a nack or an expired lease.
      required: true
      schema: { type: integer, format: int64, minimum: 0 }
    State:
      description: The state of the message.
      required: true
      schema: { $ref: "#/components/schemas/MessageState" }
    AppliedIndex:
      description: With `consistency=stale`, the last entry of the log that the answer holds. Of two answers the one with the higher index is newer.
      schema: { $ref: "#/components/schemas/Count" }
    RetryAfter:
      description: After how many seconds to try again.
      required: true
      schema: { type: integer, format: int64, minimum: 1 }
    RetryAfterMs:
      description: The same time in milliseconds, not rounded up to a second.
      schema: { type: integer, format: int64, minimum: 1 }

  schemas:
    Name:
      type: string
      minLength: 1
      maxLength: 128
      pattern: "^[A-Za-z0-9_:-]+$"
    Time:
      type: string
      format: date-time
      pattern: "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\\.[0-9]{3}Z$"
    MessageId:
      description: The queue's number in the cluster and the message's in the queue.
      type: string
      pattern: "^[1-9][0-9]*-[1-9][0-9]*$"
    Token:
      description: Opaque and URL-safe.
      type: string
      pattern: "^[A-Za-z0-9_-]+$"
    MessageState:
      type: string
      enum: [delayed, visible, pending, failed, unavailable]
    Count:
      type: integer
      format: int64
      minimum: 0

    RecvRateLimit:
      description: A token bucket for deliveries, full at first. Null is no limit; in a change, both members 0 are as well.
      type: [object, "null"]
      required: [intervalMicros, burst]
      properties:
        intervalMicros: { type: integer, format: int64, minimum: 0, maximum: 3600000000 }
        burst: { type: integer, minimum: 0, maximum: 1000000 }
    SettingsPatch:
      type: object
      additionalProperties: false
      properties:
        leaseTimeoutSeconds: { type: integer, minimum: 0, maximum: 31536000, description: "Of a new queue 300 where left out, or 30 in a cluster of the first version. 0: leases never expire." }
        maxRetries: { type: integer, minimum: 0, maximum: 65535, description: "Of a new queue 10 where left out, or 5 in a cluster of the first version." }
        dedupWindowSeconds: { type: integer, minimum: 0, maximum: 604800, description: "Of a new queue 0 where left out. 0: keyed sends are refused." }
        retentionSeconds: { type: integer, minimum: 60, maximum: 31536000, description: "Of a new queue 345600 where left out." }
        recvRateLimit: { $ref: "#/components/schemas/RecvRateLimit" }
        paused: { type: boolean, description: "While true, receives find nothing, and wait as at an empty queue. Sends, settles and retention go on." }
    Settings:
      type: object
      additionalProperties: true
      required: [leaseTimeoutSeconds, maxRetries, dedupWindowSeconds, retentionSeconds, effectiveRetentionSeconds, recvRateLimit]
      properties:
        leaseTimeoutSeconds: { type: integer }
        maxRetries: { type: integer }
        dedupWindowSeconds: { type: integer }
        retentionSeconds: { type: integer }
        effectiveRetentionSeconds: { type: integer, format: int64, description: The smaller of the setting and the spool's limit. }
        recvRateLimit: { $ref: "#/components/schemas/RecvRateLimit" }
        paused: { type: boolean, description: Absent unless the queue is paused. }
    Queue:
      type: object
      additionalProperties: true
      required: [name, uid, createdAt, state, settings, stats]
      properties:
        name: { $ref: "#/components/schemas/Name" }
        uid: { type: string, minLength: 1, maxLength: 64, description: Never used again by a queue made later under the same name. }
        createdAt: { $ref: "#/components/schemas/Time" }
        state: { type: string, enum: [active, draining, deleting] }
        settings: { $ref: "#/components/schemas/Settings" }
        stats: { $ref: "#/components/schemas/Stats" }
    SpoolPatch:
      type: object
      additionalProperties: false
      properties:
        suspended: { type: boolean, description: "Every call about its queues and messages is 402. What it holds is kept." }
        maxMessages: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "0: no cap." }
        maxDataBytes: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "Of payloads. 0: no cap." }
        maxDedupKeys: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "0: no cap." }
        maxQueues: { type: integer, format: int64, minimum: 0, maximum: 1000000000000000, description: "0: no cap." }
        maxRetentionSeconds: { type: integer, minimum: 0, maximum: 31536000, description: "0: no cap." }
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
        maxRetentionSeconds: { $ref: "#/components/schemas/Count" }
        usage: { $ref: "#/components/schemas/SpoolUsage" }
    SpoolView:
      description: Caps and usage are there for keys that may set caps, stats while the spool is not suspended.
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
      type: object
      additionalProperties: true
      required: [total, dataBytes, delayed, visible, pending, failed, unavailable, addedTotal, ackedTotal, nackedTotal, releasedTotal, failedTotal, discardedTotal, expiredTotal]
      properties:
        total: { $ref: "#/components/schemas/Count" }
        dataBytes: { $ref: "#/components/schemas/Count" }
        delayed: { $ref: "#/components/schemas/Count" }
        visible: { $ref: "#/components/schemas/Count" }
        pending: { $ref: "#/components/schemas/Count" }
        failed: { $ref: "#/components/schemas/Count" }
        unavailable: { $ref: "#/components/schemas/Count" }
        addedTotal: { $ref: "#/components/schemas/Count" }
        ackedTotal: { $ref: "#/components/schemas/Count" }
        nackedTotal: { $ref: "#/components/schemas/Count" }
        releasedTotal: { $ref: "#/components/schemas/Count" }
        failedTotal: { $ref: "#/components/schemas/Count" }
        discardedTotal: { $ref: "#/components/schemas/Count" }
        expiredTotal: { $ref: "#/components/schemas/Count" }
        oldestCreatedAt: { $ref: "#/components/schemas/Time" }
        sampledAt: { $ref: "#/components/schemas/Time" }
        startedAt: { $ref: "#/components/schemas/Time" }
        asOf: { $ref: "#/components/schemas/AsOf" }
    AsOf:
      type: string
      pattern: "^[1-9][0-9]{0,18}-[0-9]{1,19}-[0-9]{1,14}$"
      description: What these counts of a queue are of, for a job that is to leave alone what has come since. Clients give it back as it is.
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
    CountList: { type: array, items: { $ref: "#/components/schemas/Count" } }
    Message:
      description: A field is absent where it does not apply.
      type: object
      additionalProperties: true
      required: [id, state, retries, createdAt, expiresAt]
      properties:
        id: { $ref: "#/components/schemas/MessageId" }
        state: { $ref: "#/components/schemas/MessageState" }
        retries: { $ref: "#/components/schemas/Count" }
        createdAt: { $ref: "#/components/schemas/Time" }
        visibleAt: { $ref: "#/components/schemas/Time" }
        leaseExpiresAt: { $ref: "#/components/schemas/Time" }
        expiresAt: { $ref: "#/components/schemas/Time" }
        failedAt: { $ref: "#/components/schemas/Time" }
        failedBy: { type: string, description: "What made it fail: `fail` is the call, `nack` one after the last retry, `lease` a lease that ended after the last retry." }
        movedFrom: { $ref: "#/components/schemas/Origin" }
        handle: { $ref: "#/components/schemas/Token" }
    Origin:
      description: Where a message had failed before a job moved it, and what was said of it there.
      type: object
      additionalProperties: true
      required: [queue, retries]
      properties:
        queue: { $ref: "#/components/schemas/Name" }
        retries: { $ref: "#/components/schemas/Count" }
        failedAt: { $ref: "#/components/schemas/Time" }
        failedBy: { type: string }
    FoundMessage:
      description: A message that is gone has its id and its queue and, where it was looked for by its key, says when it was sent.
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
        handle: { $ref: "#/components/schemas/Token" }
        dedupUntil: { type: string, format: date-time, description: Until then a send with the key is taken for a repeat. }
    FoundMessages:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, items: { $ref: "#/components/schemas/FoundMessage" } }
    NewJob:
      type: object
      additionalProperties: false
      required: [action]
      properties:
        action: { type: string, enum: [discard, recover, move] }
        state: { type: string, enum: [delayed, visible, failed], description: That the messages are in. Left out, the job is for all messages; one that recovers, for those that failed. }
        to: { allOf: [{ $ref: "#/components/schemas/Name" }], description: The queue to move to. }
        asOf: { $ref: "#/components/schemas/AsOf" }
      allOf:
        - if: { properties: { action: { const: move } } }
          then: { required: [to] }
          else: { properties: { to: false } }
        - if: { properties: { action: { const: recover } } }
          then: { properties: { state: { const: failed } } }
    Job:
      description: A field is absent where it does not apply.
      type: object
      additionalProperties: true
      required: [id, action, status, expected, done, openedAt]
      properties:
        id: { $ref: "#/components/schemas/Name" }
        action: { type: string, enum: [discard, recover, move] }
        state: { type: string, enum: [delayed, visible, failed] }
        to: { $ref: "#/components/schemas/Name" }
        status: { type: string, enum: [running, done, stopped, target_gone], description: "`target_gone`: the queue to move to was deleted, and the messages that are left stayed." }
        expected: { type: integer, format: int64, minimum: 0, description: "How many messages there were for it when it was opened, about." }
        done: { $ref: "#/components/schemas/Count" }
        openedAt: { $ref: "#/components/schemas/Time" }
        endedAt: { $ref: "#/components/schemas/Time" }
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
    SendBatch:
      type: object
      additionalProperties: false
      required: [items]
      properties:
        items: { type: array, minItems: 1, maxItems: 1000, items: { $ref: "#/components/schemas/SendItem" } }
    SendItem:
      description: A message to append. One of `payload` and `payloadBase64`, and at most one of the dedup string and the dedup hash.
      type: object
      additionalProperties: false
      properties:
        payload: { type: string, description: The payload as text. }
        payloadBase64: { type: string, contentEncoding: base64, description: "The payload as bytes, in base64 with padding." }
        dedupString: { type: string, minLength: 1, maxLength: 256, pattern: "^[ -~]+$" }
        dedupHash: { type: string, pattern: "^[0-9A-Fa-f]{32}$" }
        delaySeconds: { type: integer, minimum: 0, maximum: 604800 }
        traceparent: { type: string, description: "The W3C trace context to keep with the message, instead of the call's. A malformed one is ignored." }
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
        lease: { $ref: "#/components/schemas/Token" }
        op: { type: string, enum: [ack, nack, release, fail, discard, renew] }
        delaySeconds: { type: integer, minimum: 0, maximum: 604800, description: Of a release only. }
    SendAnswers:
      type: object
      additionalProperties: true
      required: [items]
      properties:
        items: { type: array, maxItems: 1000, items: { $ref: "#/components/schemas/SendAnswer" } }
    SendAnswer:
      description: What a send of this message alone would be answered.
      type: object
      additionalProperties: true
      required: [status]
      properties:
        status: { type: integer, description: "201: stored. 200: the key is remembered for the message of this id, and nothing was stored. Any other: refused, or of unknown outcome, as of a call." }
        id: { $ref: "#/components/schemas/MessageId" }
        handle: { $ref: "#/components/schemas/Token" }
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
      description: What this settle alone would be answered.
      type: object
      additionalProperties: true
      required: [status]
      properties:
        status: { type: integer, description: "204: done. Any other: refused, or of unknown outcome, as of a call." }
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
      description: Its payload is text where it is valid UTF-8, else base64 with padding. leaseExpiresAt is absent where the lease never expires.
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
    Ready:
      type: object
      additionalProperties: true
      required: [ready]
      properties:
        ready: { type: boolean }
        reason: { type: string }
        missing: { type: array, items: { $ref: "#/components/schemas/NodeName" }, description: Members of the cluster of which this node has not heard for a while. }
        quarantined: { type: object, additionalProperties: { type: string }, description: "Channels that this node does not run, with the reasons. They keep it from nothing else." }
        degraded: { type: object, additionalProperties: { type: string }, description: "Channels whose store of keys fails, with what that means: by their policy, deliveries are not checked for repeats, or refused." }
    ChannelConfig:
      description: What docs/channels.md describes. Unknown fields are refused at every level.
      type: object
      additionalProperties: true
      required: [steps]
      properties:
        deduplication: { $ref: "#/components/schemas/ChannelDeduplication" }
        steps: { type: array, minItems: 1, maxItems: 16, items: { $ref: "#/components/schemas/ChannelStep" } }
        timeout_ms: { type: integer, minimum: 1, maximum: 3600000, default: 30000 }
        max_concurrency: { type: integer, minimum: 1, maximum: 100000 }
        max_body_bytes: { type: integer, minimum: 1, maximum: 33554432, default: 1048576 }
        rate_limit: { $ref: "#/components/schemas/ChannelRateLimit" }
        signature: { $ref: "#/components/schemas/ChannelSignature" }
        ingress: { $ref: "#/components/schemas/ChannelIngress" }
    ChannelDeduplication:
      type: object
      additionalProperties: true
      required: [header]
      properties:
        header: { type: string, description: "The request header that carries the key, or the member of a JSON body that does, as `$.data.id`." }
        window_secs: { type: integer, minimum: 1, maximum: 604800, default: 300 }
        connector: { $ref: "#/components/schemas/Name" }
        on_backend_error: { type: string, enum: [allow, deny], default: allow }
    ChannelRateLimit:
      type: object
      additionalProperties: true
      required: [per_second, burst]
      properties:
        per_second: { type: integer, minimum: 1, maximum: 1000000 }
        burst: { type: integer, minimum: 1, maximum: 1000000 }
    ChannelSignature:
      description: How the senders of webhooks sign the body, in place of a key of this API.
      type: object
      additionalProperties: true
      required: [form, secrets]
      properties:
        form: { type: string, enum: [github, shopify, stripe] }
        secrets: { type: array, minItems: 1, maxItems: 8, items: { type: string }, description: "Any of them will do. Variables of every node's environment, as ${SPOOLRAFT_SECRET_HOOK}." }
    ChannelStep:
      description: One of its members.
      type: object
      additionalProperties: true
      minProperties: 1
      maxProperties: 1
      properties:
        http: { $ref: "#/components/schemas/HttpStep" }
        enqueue: { $ref: "#/components/schemas/EnqueueStep" }
        channel_call: { $ref: "#/components/schemas/ChannelCallStep" }
    HttpStep:
      type: object
      additionalProperties: true
      required: [url]
      properties:
        url: { type: string }
        method: { type: string, default: POST }
        key_header: { type: string, description: Takes the key of the delivery. }
        headers: { type: object, additionalProperties: { type: string } }
        answer: { $ref: "#/components/schemas/PassedAnswer" }
    PassedAnswer:
      description: "Its presence has the server's status, a 2xx, be that of the delivery, too."
      type: object
      additionalProperties: true
      properties:
        headers: { type: array, minItems: 1, maxItems: 32, items: { type: string }, description: Headers of the server's answer that the delivery's has. }
    EnqueueStep:
      type: object
      additionalProperties: true
      required: [queue]
      properties:
        spool: { $ref: "#/components/schemas/Name", description: The default spool where left out. }
        queue: { $ref: "#/components/schemas/Name" }
        delay_seconds: { type: integer, minimum: 0, maximum: 604800, default: 0 }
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
        brokers: { type: array, minItems: 1, items: { type: string }, description: "Addresses, as host:port." }
        topic: { type: string, minLength: 1, maxLength: 249 }
        group: { type: string, minLength: 1 }
        dead_letter_topic: { type: string, minLength: 1, maxLength: 249 }
        attempts: { type: integer, minimum: 1, maximum: 1000 }
        more_topics: { type: array, minItems: 1, maxItems: 100, items: { type: string, minLength: 1, maxLength: 249 }, description: Read beside the other. }
        start: { type: string, enum: [oldest, newest], description: With which record a new group begins. }
        use_record_key: { type: boolean, description: "Whether a record's own key stands in for a missing header." }
        tls: { $ref: "#/components/schemas/KafkaTLS" }
        sasl: { $ref: "#/components/schemas/KafkaSASL" }
    KafkaTLS:
      description: "Each is a variable of every node's environment that holds PEM, as ${SPOOLRAFT_SECRET_KAFKA_CA}."
      type: object
      additionalProperties: true
      properties:
        ca: { type: string, description: Absent for the authorities that the system trusts. }
        certificate: { type: string }
        key: { type: string }
    KafkaSASL:
      type: object
      additionalProperties: true
      required: [mechanism, username, password]
      properties:
        mechanism: { type: string, enum: [PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER] }
        username: { type: string }
        password: { type: string, description: "A variable of every node's environment, as ${SPOOLRAFT_SECRET_KAFKA}." }
        token_url: { type: string, description: "Of OAUTHBEARER: who gives a token for these credentials." }
        scope: { type: string }
    ConnectorConfig:
      type: object
      additionalProperties: true
      required: [type, backend]
      properties:
        type: { type: string, const: cache }
        backend: { type: string, enum: [raft, redis, memory] }
        url: { type: string, description: "Of a redis. Secrets are references to variables of each node's environment, as ${SPOOLRAFT_SECRET_REDIS}." }
    ChannelState:
      description: "`loading`: its connector is being tried. `fallback`: on a single node, its keys are in the process until its connector works. `quarantined`: it takes no deliveries. One that is `loaded` has a reason while its store of keys fails."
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
        detail: { type: string, description: What the connector or the topic answered. }
        since: { $ref: "#/components/schemas/Time" }
        store: { type: string, enum: [raft, redis, memory], description: Where its keys are. Absent without deduplication. }
        claims: { $ref: "#/components/schemas/ChannelClaims" }
        kafkaLag: { type: integer, format: int64, minimum: 0, description: Records of the topic that this node has yet to commit. }
        kafka: { $ref: "#/components/schemas/ChannelKafka" }
    ChannelKafka:
      description: How the channel's topics are. The figures are the brokers' own; totals count on this node since it loaded the channel.
      type: object
      additionalProperties: true
      required: [unreadPartitions, brokersAway, deadLettersTotal, deadLetterFailuresTotal, rebalancesTotal, lostUpdatesTotal]
      properties:
        topicLag: { type: integer, format: int64, minimum: 0, description: "Records that the group has yet to commit, whoever reads them. Absent while it is not known." }
        unreadPartitions: { $ref: "#/components/schemas/Count" }
        missingTopics: { type: array, items: { type: string } }
        brokersAway: { $ref: "#/components/schemas/Count" }
        deadLettersTotal: { $ref: "#/components/schemas/Count" }
        deadLetterFailuresTotal: { $ref: "#/components/schemas/Count" }
        rebalancesTotal: { $ref: "#/components/schemas/Count" }
        lostUpdatesTotal: { type: integer, format: int64, minimum: 0, description: "Records that were skipped for their own keys, with other bodies than the ones before." }
        lastError: { type: string }
        lastErrorAt: { $ref: "#/components/schemas/Time" }
    ChannelReplay:
      type: object
      additionalProperties: true
      required: [processed, repeats, failed]
      properties:
        processed: { $ref: "#/components/schemas/Count" }
        repeats: { type: integer, format: int64, minimum: 0, description: Whose keys were processed since. }
        failed: { type: integer, format: int64, minimum: 0, description: That are dead letters again. }
        remaining: { type: integer, format: int64, minimum: 0, description: Of those that were there at the beginning. Absent where it is not known. }
        stopped: { type: string, description: "Why it stopped, where it was not for want of time." }
    ChannelClaims:
      description: What the replicated store knows. Absent where the keys are elsewhere.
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
    KeyId: { type: string, pattern: "^[0-9a-f]{64}$", description: The SHA-256 of the key. }
    KeyName: { type: string, minLength: 1, maxLength: 64, pattern: "^[!-~]+$", description: "For people, and for logs." }
    KeyScopes: { type: array, minItems: 1, items: { type: string, enum: [send, receive, read, admin] } }
    KeySpools: { type: array, minItems: 1, maxItems: 100, items: { $ref: "#/components/schemas/Name" }, description: The spools that it may use; absent for all. }
    Key:
      type: object
      required: [id, name, scopes, createdAt]
      additionalProperties: true
      properties:
        id: { $ref: "#/components/schemas/KeyId" }
        name: { $ref: "#/components/schemas/KeyName" }
        scopes: { $ref: "#/components/schemas/KeyScopes" }
        spools: { $ref: "#/components/schemas/KeySpools" }
        createdAt: { type: string, format: date-time }
        lastUsedAt: { type: string, format: date-time, description: To the hour; absent while it was not used. }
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
        clusterId: { type: string, description: Absent while the cluster is not formed. }
        term: { $ref: "#/components/schemas/Count" }
        leader: { $ref: "#/components/schemas/NodeName" }
        seenBy: { $ref: "#/components/schemas/NodeName" }
        voters: { $ref: "#/components/schemas/Count" }
        votersWell: { type: integer, format: int64, minimum: 0, description: "Voters that can be reached, get the log, are up to date and have disk space." }
        healthy: { type: boolean, description: There is a leader and a majority of the voters is well. }
        mayFail: { type: integer, format: int64, minimum: 0, description: How many more voters the cluster can lose and go on. }
        warnings: { type: array, items: { type: string }, description: "What somebody has to look after, in sentences; absent where there is nothing." }
        nodes: { type: array, items: { $ref: "#/components/schemas/ClusterNode" } }
    ClusterNode:
      description: What is not known of a node that cannot be reached is absent.
      type: object
      additionalProperties: true
      required: [name, instance, role, reachable, lastContactMs, lagEntries, clockOffsetMs, diverged, diskFull]
      properties:
        name: { $ref: "#/components/schemas/NodeName" }
        instance: { type: string, description: "Made with the data directory, so that an emptied one is another node." }
        role: { type: string, enum: [leader, voter, non-voter, joining] }
        reachable: { type: boolean }
        lastContactMs: { type: integer, format: int64, minimum: -1, description: "How long ago it was last heard of; -1: not since the node that tells this was started." }
        peerAddress: { type: string }
        apiAddress: { type: string }
        gossipAddress: { type: string }
        version: { type: string }
        appliedIndex: { $ref: "#/components/schemas/Count" }
        commitIndex: { $ref: "#/components/schemas/Count" }
        lagEntries: { type: integer, format: int64, minimum: 0, description: How many log entries it is behind the node whose view this is. }
        clockOffsetMs: { type: integer, format: int64, description: How far its clock is ahead of that node's. }
        stateIndex: { type: integer, format: int64, minimum: 0, description: The log entry after which its state had the digest. }
        stateHash: { type: string, pattern: "^[0-9a-f]{16}$" }
        diverged: { type: boolean, description: "Its state was another at the same log entry, which is a bug." }
        diskFull: { type: boolean }
        outdated: { type: boolean, description: "It runs a version that can't read the log any more, and gets none of it. Absent where it does not." }
        full: { type: string, description: "What it has too little of for the cluster to store more: `memory` or `disk`. Absent where it has enough." }
        memoryBytes: { type: integer, format: int64, minimum: 0, description: Memory that its process may use. }
        memoryUsedBytes: { type: integer, format: int64, minimum: 0, description: Memory that it keeps. Beyond 70% of what it may use sends are refused. }
        diskBytes: { type: integer, format: int64, minimum: 0, description: Size of the disk that its data is on. }
        diskFreeBytes: { type: integer, format: int64, minimum: 0 }
    Lead:
      type: object
      additionalProperties: true
      required: [leader]
      properties:
        leader: { $ref: "#/components/schemas/NodeName" }
    OwnKey:
      type: object
      additionalProperties: true
      required: [scopes]
      properties:
        name: { $ref: "#/components/schemas/KeyName" }
        scopes: { $ref: "#/components/schemas/KeyScopes" }
        spools: { $ref: "#/components/schemas/KeySpools" }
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
        scopes: { $ref: "#/components/schemas/KeyScopes" }
        spools: { $ref: "#/components/schemas/KeySpools" }
    Health:
      type: object
      additionalProperties: true
      required: [status]
      properties:
        status: { type: string, description: Always `ok`. }
        version: { type: string }
    ApiError:
      description: Why a call was refused, or that its outcome is unknown. Programs go by the status and the kind.
      type: object
      additionalProperties: true
      required: [message]
      properties:
        kind: { type: string, description: "What went wrong, for programs. Absent where the status says it all. New kinds can come." }
        message: { type: string, description: For people. }
        details: { type: object, additionalProperties: {}, description: What some kinds tell beside the message. }

  responses:
    BadRequest:
      description: "The request is wrong; kind `invalid_token`, `dedup_disabled`, `unknown_header` or none."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "unknown_header", "message": "This call does not take the header Spooler-Dedup-Sting, so nothing was changed. Remove the header or correct its name.", "details": {"header": "Spooler-Dedup-Sting"}}
    Unauthorized:
      description: "Kind `unauthenticated`: no key, or one that the server does not know. Kind `invalid_signature`, of a delivery: it is not signed as its channel wants it."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        WWW-Authenticate: { required: true, schema: { type: string, const: Bearer } }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "unauthenticated", "message": "The call carries no key that this server knows, so it was refused and nothing was changed. Send the header Authorization: Bearer KEY with a valid key."}
    Suspended:
      description: "Kind `account_suspended`: the spool is suspended."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "account_suspended", "message": "The spool is suspended, so the call was refused and nothing was changed. Its messages are kept; ask whoever runs this server to resume the spool."}
    Forbidden:
      description: "The key is blocked (kind `account_blocked`) or lacks the scope (no kind), or a limit: kind `retention_limit`, `queue_limit`, `spool_limit` or `job_limit`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "queue_limit", "message": "The spool has all the 100 queues that it may have, so the queue was not created. Delete one that is no longer needed, or ask for a higher limit.", "details": {"max": 100}}
    NotFound:
      description: "Kind `queue_not_found`, `spool_not_found` or `job_not_found`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "queue_not_found", "message": "The queue orders does not exist in this spool, so nothing was changed. Create it first, or check its name.", "details": {"queue": "orders"}}
    BadConfig:
      description: "Kind `invalid_config` with the path of what is wrong, `unknown_header`, or none."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "invalid_config", "message": "The configuration was not saved: $.steps: is missing. Correct it and send it again.", "details": {"path": "$.steps"}}
    BadDelivery:
      description: "Kind `invalid_dedup_key`, `unknown_header`, or none."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "unknown_header", "message": "This call does not take the header Spooler-Lease, so nothing was changed. Remove the header or correct its name.", "details": {"header": "Spooler-Lease"}}
    ChannelForbidden:
      description: "The key is blocked (kind `account_blocked`) or lacks the scope (no kind), kind `channel_limit` or `connector_limit`, or of a delivery from a page of another site `cross_origin`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "channel_limit", "message": "The cluster has all the 1000 channels that it may have, so this one was not created. Delete one that is no longer needed.", "details": {"max": 1000}}
    ChannelNotFound:
      description: "Kind `channel_not_found` or `connector_not_found`, or none where the server has no channels."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "channel_not_found", "message": "The channel does not exist, so nothing was changed. Create it first, or check its name."}
    Repeated:
      description: "Kind `duplicate`: the key was processed. Kind `in_flight`: it is being processed, and may yet fail."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Retry-After: { description: "Of `in_flight`: when to try again at the latest.", schema: { type: integer, minimum: 1 } }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "duplicate", "message": "The key was processed, so nothing was done again."}
    StepFailed:
      description: "Kind `step_failed`: steps before the one that failed were carried out. Retry with the same key."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "step_failed", "message": "A step failed, and those before it were carried out. Send the delivery again with the same key."}
    TimedOut:
      description: "Kind `timeout`: the steps took too long, and may have been carried out in part. Retry with the same key."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "timeout", "message": "The steps took too long, and may have been carried out in part. Send the delivery again with the same key."}
    DeliveryUnavailable:
      description: "Kind `dedup_unavailable`, `overloaded` or `channel_quarantined`, or none: nothing was processed."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Retry-After: { $ref: "#/components/headers/RetryAfter" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "overloaded", "message": "The channel has all the deliveries that it takes at a time, so nothing was processed. Send it again after the time in Retry-After."}
    NodeNotFound:
      description: "Kind `node_not_found`, or none where the server has no such call."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "node_not_found", "message": "The cluster has no node n3, so nothing was changed.", "details": {"node": "n3"}}
    SpoolConflict:
      description: "Kind `spool_exists` or `spool_not_empty`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "spool_exists", "message": "The spool exists already, so it was not created and its caps were left as they are. Use PATCH to change them."}
    KeyNotFound:
      description: "Kind `key_not_found`, or none where the server has no such call."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "key_not_found", "message": "The cluster keeps no key with this id, so nothing was changed. GET /v1/keys lists those that it keeps; keys in files are revoked there."}
    KeyLimit:
      description: "The key is blocked (kind `account_blocked`), lacks the scope or is for some spools only (no kind), or the cluster keeps all the keys that it can: kind `key_limit`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"message": "This key lacks the scope admin that the call needs, so nothing was changed. Use a key that has it."}
    ClusterConflict:
      description: "Kind `not_a_voter`, `node_unreachable`, `node_behind`, `no_majority_left`, `last_voter` or `no_successor`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "last_voter", "message": "The node n1 is the only voter, so it was not removed.", "details": {"node": "n1"}}
    SlowBody:
      description: "The body did not arrive in time."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"message": "The body did not arrive in time, so the call was refused and nothing was changed. Send it again over a faster connection."}
    Conflict:
      description: "Kind `queue_exists`, `queue_deleting`, `queue_busy`, `not_failed`, `job_exists`, `dedup_in_flight` or `dedup_claimed`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "queue_exists", "message": "The queue exists already, so it was not created and its settings were left as they are. Use PATCH to change its settings."}
    Replaced:
      description: "Kind `queue_replaced`: the queue is another than that with the given `uid`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "queue_replaced", "message": "The queue under this name is not the one with the given uid, so nothing was changed. The queue you meant is gone already.", "details": {"uid": "8"}}
    Stale:
      description: "Kind `stale_token`: the message was settled, its lease expired, or it moved on."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "stale_token", "message": "The lease or handle no longer names the message as it is: the message was settled, its lease expired, or it moved on. Nothing was changed; do not retry with this token."}
    TooLarge:
      description: "Kind `payload_too_large`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "payload_too_large", "message": "The payload is larger than the 1048576 bytes that this server takes, so nothing was changed. Send less."}
    RateLimited:
      description: "Kind `rate_limited`."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Retry-After: { $ref: "#/components/headers/RetryAfter" }
        Retry-After-Ms: { $ref: "#/components/headers/RetryAfterMs" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "rate_limited", "message": "The queue's receive limit is reached, so no message was delivered. Receive again after the time in Retry-After."}
    Unconfirmed:
      description: "Kind `operation_unconfirmed`: the outcome is unknown."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "operation_unconfirmed", "message": "The outcome of this call is unknown: it may have been carried out or may yet be. Repeat a send with the same dedup key to learn its outcome without storing it twice; check before you repeat anything else."}
    Unavailable:
      description: "The cluster can't take the call now. It was not carried out."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
        Retry-After: { $ref: "#/components/headers/RetryAfter" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"message": "The cluster cannot take this call right now: it has no leader, no disk space or too much to do. It was not carried out and will not be; send it again after the time in Retry-After."}
    NodeFull:
      description: "Kind `node_full`: a node has too little memory or disk space left for the cluster to store more."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "node_full", "message": "The node n2 has too little memory left for the cluster to store more, so nothing was stored. Receive and settle messages, or give that node more memory, and send it again.", "details": {"node": "n2", "limit": "memory"}}
    SpoolFull:
      description: "Kind `spool_full`: a cap of the spool is reached. Kind `node_full`: a node has too little memory or disk space left for the cluster to store more."
      headers:
        X-Request-Id: { $ref: "#/components/headers/RequestId" }
      content:
        application/json:
          schema: { $ref: "#/components/schemas/ApiError" }
          example: {"kind": "spool_full", "message": "The spool has reached its limit of 1000 messages, so the message was not stored. Receive and settle messages, or wait for some to expire, and send it again.", "details": {"limit": "messages", "max": 1000}}
