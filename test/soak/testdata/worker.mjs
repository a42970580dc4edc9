// Prints the payloads of a queue.

import { Client, runWorkers, Worker } from "../../../clients/typescript/dist/index.js";

await runWorkers(new Worker(new Client(), process.argv[2], ({ text }) => console.log(text)));
