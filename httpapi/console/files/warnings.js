// @ts-check
// Recognizes the server's warnings by their words, each of which is a constant of internal/statustext.

/** @param {string} warning */
export const saysStalled = warning => warning.startsWith('writes are stalled');

/** @param {string} warning */
export const saysCrowded = warning => warning.startsWith('connections and requests take');

/** @param {string} warning @param {string} node */
export const saysFull = (warning, node) => warning.startsWith(node) && warning.startsWith(' has too little ', node.length);

/** @param {string} warning */
export const saysDebounced = warning => warning.startsWith('The debounced group');
