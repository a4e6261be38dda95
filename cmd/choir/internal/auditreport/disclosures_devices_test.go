package auditreport

import (
	"strings"
	"testing"

	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
)

func TestDevicesSendNothingOutsideRounds(t *testing.T) {
	for name, want := range map[string]string{device.Name([]byte("a")): "never", "shop": "allowed"} {
		r := New([]audit.Record{&audit.Genesis{}, &audit.Enrolled{Node: name},
			&audit.Enrolled{Node: device.Name([]byte("b"))}}, Config{})
		if got := r.OutsideRounds.finding().Text; !strings.Contains(got, want) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestReportQualifiesCentralNoise(t *testing.T) {
	records := append(baseRecords(), &audit.Enrolled{Node: device.Name([]byte("a"))})
	for _, record := range records {
		if terms, ok := record.(*audit.JobTerms); ok {
			terms.Privacy = `{"protect":"node","epsilon":3,"delta":1e-5,"contributions":2}`
		}
	}
	wantInSummary(t, New(records, Config{From: "1970-01-03"}), "Logged totals are per name.",
		"!Protection: 1 job (private) used differential privacy with protect: node: the coordinators "+
			"see each update")
}
