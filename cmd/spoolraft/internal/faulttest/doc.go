// Package faulttest runs a user's producer or consumer under faults, and judges what it stored or did. It is
// the program behind "spoolraft faults test" and "spoolraft faults test-consumer".
//
// A test causes only failures that can happen in production, so a lost or repeated line is always a mistake of
// the program. A case whose fault did not strike never passes.
//
// The files that start with producer or consumer belong to one test, and those that end in cases say what it
// does. The others serve both: cluster.go has the temporary cluster, process.go and environment.go run the
// user's command, lines.go and payloads.go recognize lines, and verdict.go, report.go and junit.go have the results.
package faulttest
