// Package wire reads and writes the two protocols of Amazon SQS: AWS JSON 1.0, and the older
// query protocol with its forms and XML. It also handles the variants of the query protocol that
// SNS and STS use.
//
// All of them decode into the same [Request], and a [Response] or [Error] is written in the protocol of
// its request. The package checks syntax and types only. The memory that decoding takes is
// bounded by the size of the request.
package wire
