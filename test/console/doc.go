// Package console tests the web console in a real browser, against real clusters.
package console
