// Package report is the output of status: the Report, which is also its JSON, and the text that is
// printed from that Report.
//
// It decides nothing. Package diagnose has chosen every command, and the text shows those of the JSON.
package report
