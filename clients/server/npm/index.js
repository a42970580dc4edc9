/** Returns the path of the spoolraft program for this platform. */
exports.binaryPath = function binaryPath() {
  const name = `spoolraft-server-${process.platform}-${process.arch}`;
  try {
    return require.resolve(`${name}/bin/spoolraft`);
  } catch (cause) {
    throw new Error(
      `The package ${name} is not installed. Install it beside spoolraft-server. It exists for Linux and macOS on x64 and arm64.`,
      { cause },
    );
  }
};
