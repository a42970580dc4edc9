// Package cli implements the commands that talk to a running server over HTTP, and the root
// of the command tree.
//
// Scripts may rely on each command's exit code; see the Exit constants. Standard output
// carries only the result, as a table or, with --json, as JSON. Everything else goes to
// standard error.
package cli
