/**
 * Returns one of our environment variables. It throws if that is unset or empty while a near miss of it has a value, by
 * the rule of the server's package nearmiss.
 */
export function variable(name: string): string | undefined {
  if (process.env[name]) return process.env[name];
  const right = plain(name);
  for (const [given, value] of Object.entries(process.env)) {
    const typed = plain(given);
    const hasOtherPrefix = typed === right.replace("SPOOLER", "SPOOLRAFT");
    if (value && (hasOtherPrefix || isOneMistake([...typed], [...right]))) {
      throw new TypeError(`The environment variable ${given} would be ignored. Rename it to ${name}, or unset it.`);
    }
  }
  return undefined;
}

function plain(name: string): string {
  return name.toUpperCase().replaceAll(/[_-]/g, "");
}

/** Compares what is left of both names without their common beginning and end. */
function isOneMistake(typed: string[], right: string[]): boolean {
  while (typed.length > 0 && typed[0] === right[0]) {
    typed.shift();
    right.shift();
  }
  while (typed.length > 0 && typed.at(-1) === right.at(-1)) {
    typed.pop();
    right.pop();
  }
  const isSwap = typed.length === 2 && typed.join("") === right.toReversed().join("");
  return isSwap || Math.max(typed.length, right.length) <= 1;
}
