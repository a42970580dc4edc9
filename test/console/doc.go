// Package console tests the web console in a real browser, against real clusters.
//
// The tests have the build tag browser, so that the quick tests need not compile the browser's large driver.
package console
