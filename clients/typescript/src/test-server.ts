import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import type { Socket } from "node:net";

let url: Promise<string> | undefined;

/** Returns the address of a server that starts at the first call and ends with this process. */
export function serverUrl(): Promise<string> {
  url ??= start();
  return url;
}

function findBinary(): string {
  if (process.env.SPOOLRAFT_BINARY) return process.env.SPOOLRAFT_BINARY;
  // Strict package managers show the server's package only to the application.
  for (const from of [`${process.cwd()}/`, __filename]) {
    try {
      return createRequire(from)("spoolraft-server").binaryPath();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "MODULE_NOT_FOUND") throw error;
    }
  }
  return "spoolraft";
}

function start(): Promise<string> {
  return new Promise((resolve, reject) => {
    const binary = findBinary();
    // With this variable, the server stops when its standard input closes, so a killed test leaves nothing behind.
    const env = { ...process.env, SPOOLRAFT_DEV_FIXTURE: "1" };
    const server = spawn(binary, ["dev", "--listen", "127.0.0.1:0"], { env });
    let output = "";
    let log = "";
    process.on("exit", () => server.kill());
    server.on("error", (cause) => {
      const advice =
        "Install the file spoolraft-server-VERSION.tgz of a release, which is not on npm, or set SPOOLRAFT_BINARY to the server's path.";
      reject(new Error(`The test server ${binary} could not be started. ${advice}`, { cause }));
    });
    server.on("close", () => reject(new Error(`The test server ${binary} exited before it was ready:\n${log}`)));
    server.stderr.on("data", (piece) => {
      log = (log + piece).slice(-4096);
    });
    server.stdout.on("data", (piece) => {
      output += piece;
      const address = /http:\/\/127\.0\.0\.1:\d+(?=.*\n)/.exec(output);
      if (!address) return;
      server.unref();
      for (const pipe of server.stdio) (pipe as Socket).unref?.(); // In Bun, stdin lacks it.
      resolve(address[0]);
    });
  });
}
