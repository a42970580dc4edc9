// Package mutant plants bugs in the real server, to verify that the harness and the cluster
// simulator detect them.
//
// Each bug is a file in the bugs directory. The file states what the bug breaks, the flags of a
// run that detects it, and the checkers of which at least one must report it. It then lists
// pieces of the server's source and their replacements. The build applies these through an
// overlay, so the source tree does not change.
//
//	breaks: the response is sent before the fsync
//	run: --workload keyed-send --faults power-all --time 15s --seed 7
//	found by: messages, log
//	quick: yes
//
//	--- cluster/storage/lateflush.go
//	the original text
//	+++
//	the replacement
//
// A line such as "simulator: keys, reads" names simulator rules, of which the bug must violate
// at least one. A bug with this line may omit "run" and "found by".
//
// Invariants:
//
//   - Each original text occurs exactly once in its file. A test fails if a change to the
//     source breaks this rule.
//   - A bug that is marked quick is detected in nearly every run of a few seconds.
package mutant
