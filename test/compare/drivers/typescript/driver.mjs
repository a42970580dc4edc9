// @ts-check
// Performs the task in its argument, with spoolraft's client or NATS's. internal/load/task.go describes tasks.

import { randomBytes, randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { Client, Worker } from "spoolraft";

/**
 * @typedef {object} Library
 * @property {(key: string, payload: string) => Promise<unknown>} send
 * @property {(handle: (text: () => string) => Promise<void>) => Promise<unknown>} work
 */

/** @type {{role: string, system: string, nodes: string, queue: string, next: string, concurrency: number, size: number, pauseMs: number, results: boolean}} */
const { role, system, nodes, queue, next, concurrency, size, pauseMs, results } = JSON.parse(process.argv[2]);
const prefetch = 500; // the default of NATS's Go client

/** @param {() => Promise<unknown>} step */
async function forever(step) {
  for (;;) await step();
}

/** @param {() => Promise<unknown>} step */
function concurrently(step) {
  return Promise.all(Array.from({ length: concurrency }, () => forever(step)));
}

/** @returns {Library} */
function spoolraft() {
  const client = new Client({ nodes: nodes.split(","), inOrder: true });
  const store = role === "publish" ? "publish" : "send";
  return {
    send: (dedupKey, payload) => client[store](queue, payload, { dedupKey }),
    work(handle) {
      /** @param {import("spoolraft").Delivery} delivery */
      const handler = async (delivery) => {
        await handle(() => delivery.text);
        if (role === "pass") await client.ackAndSend(delivery, next, delivery.bytes);
        return results ? { ok: true, bytes: size } : undefined;
      };
      return new Worker(client, queue, handler, { concurrency }).run();
    },
  };
}

/** @returns {Promise<Library>} */
async function nats() {
  const client = jetstream(await connect({ servers: nodes }));
  return {
    send: (msgID, payload) => client.publish(queue, payload, { msgID }),
    async work(handle) {
      const consumer = await client.consumers.get(queue, "workers");
      const messages = (await consumer.consume({ max_messages: prefetch }))[Symbol.asyncIterator]();
      await concurrently(async () => {
        const { value: message } = await messages.next();
        await handle(() => message.string());
        if (role === "pass") await client.publish(next, message.data, { msgID: randomUUID() });
        message.ack();
      });
    },
  };
}

const library = system === "nats" ? await nats() : spoolraft();
if (role === "send" || role === "publish") {
  const pool = randomBytes(12 << 20).toString("base64");
  let offset = 0;
  await concurrently(() => {
    offset = (offset + size) % pool.length;
    return library.send(randomUUID(), pool.slice(offset, offset + size));
  });
} else if (role === "time") {
  const worker = library.work(async (text) => console.log((performance.now() - Number(text())).toFixed(3)));
  const caller = forever(async () => {
    await library.send(randomUUID(), performance.now().toFixed(3).padStart(size));
    await sleep(pauseMs);
  });
  await Promise.all([worker, caller]);
} else {
  await library.work(async () => {
    if (pauseMs > 0) await sleep(pauseMs);
  });
}
