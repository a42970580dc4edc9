// Package queuefile reads and writes the files that declare queues, topics and schedules. A starting node and
// "spoolraft apply" both use it, and it uses the API's parsers, so all three accept the same settings.
package queuefile
