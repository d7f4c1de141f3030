// Package report writes the HTML report of a run, and the index over a suite.
//
// A page is one file with no scripts and no external resources. Charts are SVG paths
// over a fixed grid, so the size of a page does not grow with the number of operations.
// All text is HTML, not SVG, so that it stays readable when the charts shrink.
//
//	run.go        what a report is made from
//	logs.go       leaders and member states, read from the members' logs
//	timeline.go   the lanes, on one time axis
//	charts.go     throughput, latency and errors
//	page.go       the verdict, the explanation of the longest pause, and the templates
package report
