// Package console serves the web console at /console/ on every node. The console consists of
// static files. It uses only the public HTTP API, with the API key that the user enters.
//
// Invariants:
//
//   - The page loads nothing from another host.
//   - The page inserts server responses as text, never as markup.
//   - The API key is stored only in the browser tab.
package console
