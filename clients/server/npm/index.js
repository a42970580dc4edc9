const { existsSync } = require("node:fs");
const { join } = require("node:path");

/** Returns the path of the spoolraft program for this platform. */
exports.binaryPath = function binaryPath() {
  const platform = `${process.platform}-${process.arch}`;
  const path = join(__dirname, "bin", platform, "spoolraft");
  if (existsSync(path)) return path;
  throw new Error(
    `This package has no server for ${platform}. Build one with Go, and set SPOOLRAFT_BINARY to its path.`,
  );
};
