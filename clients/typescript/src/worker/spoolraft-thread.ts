// The entry point of the engines' thread. Its name is unusual so that no file beside a bundle is mistaken for it.

import { parentPort } from "node:worker_threads";
import { Engine } from "./engine.js";
import { adopt } from "./network.js";

parentPort?.on("message", ({ plan, port, defaults }) => {
  adopt(defaults);
  void new Engine(plan, port).run();
});
parentPort?.postMessage("ready");
