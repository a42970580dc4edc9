// Package jsonscan reads and writes the raw JSON of requests, filters and webhooks. Values stay parts of the text that
// they came from, because a decoded body can take 25 times as much memory.
package jsonscan
