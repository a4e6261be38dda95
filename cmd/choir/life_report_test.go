package main

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/auditreport"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// readReport checks that the report and the verifier compute the same privacy spending from one
// audit bundle.
func (l *life) readReport() bool {
	path := l.exportLog()
	var report auditreport.Report
	l.must(json.Unmarshal([]byte(l.choir(
		"audit report --bundle %s --root %s --out ./year.html --force -o json", path, l.root)), &report))
	bundle, err := os.ReadFile(path)
	l.must(err)
	verified, err := audit.VerifyFile(bytes.NewReader(bundle), l.root, time.Now())
	l.must(err)
	for _, want := range verified.Spending {
		if !slices.ContainsFunc(report.Nodes, func(n auditreport.Node) bool {
			return n.Name == want.Node && n.Epsilon == want.Epsilon && n.Base == want.Base &&
				slices.Equal(n.Periods, oversight.Periods(want.Periods))
		}) {
			l.failf(ruleWorks, "the verifier finds %+v, and the report %+v", want, report.Nodes)
		}
	}
	return true
}
