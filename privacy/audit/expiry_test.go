package audit

import (
	"testing"

	"choir.example/internal/protocol"
	"choir.example/internal/protocol/device"
)

func TestTheVerifierChecksDeviceMembership(t *testing.T) {
	idle, revoked := device.Name([]byte{1}), device.Name([]byte{2})
	h := &history{protocol: protocol.Current, revoked: map[string]bool{revoked: true},
		nodes: map[string]*Enrolled{"shop": {}, idle: {}, revoked: {}}}
	j := &jobHistory{terms: &JobTerms{Scope: Scope{Model: "m", Devices: true}}}
	if h.checkNamed(j, &WrittenOff{}) == nil || h.checkNamed(j, &WrittenOff{Nodes: []string{idle}}) != nil {
		t.Error("a restore must charge a device job's devices, and need not charge shops")
	}
	round := &RoundOpened{Cohort: []string{idle}, Goal: 1, MinimumCohort: 1}
	if err := h.checkCohort(j, round); err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{idle, idle, "shop", revoked} {
		if err := h.expireDevices(&DevicesExpired{[]string{name}}); (err == nil) != (i == 0) {
			t.Errorf("expiry %d, of %s: %v", i, name, err)
		}
	}
	if h.checkCohort(j, round) == nil {
		t.Error("a round invited an expired device")
	}
}
