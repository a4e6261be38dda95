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
