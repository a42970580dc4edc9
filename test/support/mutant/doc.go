// Package mutant plants bugs in the product, to verify that the tests of the state machine, the fault
// harness and the cluster simulator can fail.
//
// A [Bug] is a few text replacements. [Build] applies a whole list of bugs through a build overlay, so the
// source tree and the shipped binary contain none of them. All of them are off until an environment
// variable names one (see [Switch]), so each program is built only once.
//
// Invariants:
//
//   - The text that an edit replaces occurs exactly once in its file. A test fails if a change to the
//     source breaks this rule.
//   - An edit keeps that text, and changes no behavior while its bug is off.
package mutant
