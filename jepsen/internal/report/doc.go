// Package report presents the results of a run as a text summary and as an HTML page with a
// timeline.
//
// The page is a single file that makes no network requests.
package report
