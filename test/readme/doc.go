// Package readme runs the README's examples and checks their output against the README.
package readme
