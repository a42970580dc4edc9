// Package imports sends many messages from one input, for the flags --lines and --batch of send and publish.
//
// import.go has the flags and sends the requests, lines.go and batch.go read the two kinds of input, and report.go says
// what became of each message. item.go describes an item of a batch, and fields.go decodes and validates it. keys.go derives
// the deduplication keys. The tests of package cli run the whole commands.
package imports
