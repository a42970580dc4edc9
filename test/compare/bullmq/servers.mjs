// Starts the servers of a comparison. They keep their data under TMPDIR, which must be on a real disk.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

const root = mkdtempSync(join(tmpdir(), "compare-"));
const servers = [];
process.on("SIGINT", () => process.exit(130));
process.on("exit", () => {
  stopAll();
  rmSync(root, { recursive: true, maxRetries: 10 });
});

export const newDirectory = () => mkdtempSync(join(root, "data-"));

export function stopAll() {
  for (const server of servers.splice(0)) server.kill("SIGKILL");
}

/** Starts a process, and waits until its output matches `ready`. */
export function start(command, args, ready) {
  const server = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] });
  servers.push(server);
  return new Promise((resolve, reject) => {
    let output = "";
    server.on("exit", () => reject(new Error(`${command} exited:\n${output}`)));
    server.stdout.on("data", (piece) => {
      output += piece;
      if (ready.test(output)) resolve({ pid: server.pid, match: ready.exec(output)[0] });
    });
  });
}

async function freePorts(count) {
  const probes = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(probes.map((probe) => once(probe, "listening")));
  const ports = probes.map((probe) => probe.address().port);
  await Promise.all(probes.map((probe) => once(probe.close(), "close")));
  return ports;
}

/** Starts a Redis that fsyncs every change before it responds. */
export async function startRedis() {
  const [port] = await freePorts(1);
  const connection = { host: "127.0.0.1", port };
  const durable = ["--dir", newDirectory(), "--appendonly", "yes", "--appendfsync", "always", "--save", ""];
  const args = ["--bind", connection.host, "--port", port, ...durable];
  const { pid } = await start("redis-server", args, /Ready to accept/);
  return { pid, connection };
}

/** Starts three nodes with default settings, and returns their URLs. They may not have a leader yet. */
export async function startCluster(binary) {
  const addresses = (await freePorts(9)).map((port) => `127.0.0.1:${port}`);
  const [http, peer, gossip] = [0, 3, 6].map((first) => addresses.slice(first, first + 3));
  const common = ["--join", gossip.join(), "--expect", 3, "--insecure-any-key", "--log-level", "error"];
  for (const i of http.keys()) {
    const own = ["--node-id", `n${i + 1}`, "--http", http[i], "--peer", peer[i], "--gossip", gossip[i]];
    servers.push(spawn(binary, ["serve", "--data", newDirectory(), ...own, ...common], { stdio: "inherit" }));
  }
  return http.map((address) => `http://${address}`);
}
