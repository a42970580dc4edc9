// The worker process of results.mjs. Its argument has either spoolraft's `config` or BullMQ's `connection`, as JSON.

import * as bullmq from "bullmq";
import { Client, Worker } from "../../../clients/typescript/dist/index.js";

const { config, connection, concurrency } = JSON.parse(process.argv[2]);
const handler = async ({ data }) => ({ doubled: 2 * data.number });

if (config) void new Worker(new Client(config), "q", handler, { concurrency }).run();
else await new bullmq.Worker("q", handler, { connection, concurrency }).waitUntilReady();
console.log("started");
