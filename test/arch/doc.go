// Package arch enforces the architecture rules through tests. Each rule states its reason. If a
// change has to break a rule, update the rule first.
package arch
