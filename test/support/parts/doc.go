// Package parts builds the server and starts real clusters for tests. It also runs the example
// commands of documentation pages.
package parts
