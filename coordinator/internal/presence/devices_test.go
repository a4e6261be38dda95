package presence

import (
	"testing"
	"time"

	"choir.example/internal/protocol/device"
	choirv1 "choir.example/proto/choir/v1"
)

func TestDevicesAreForgottenAndNeverSaved(t *testing.T) {
	ts, gone, online := newTrackers(t), device.Name([]byte{1}), device.Name([]byte{2})
	p := ts.c1
	p.Declines.jobs["job"] = map[string]decline{}
	for _, name := range []string{"shop", gone, online} {
		call(p, name, &choirv1.PollRequest{})
		p.Declines.jobs["job"][name] = decline{}
	}
	if len(p.lastSeenTimes(ts.now)) != 1 || len(p.reports()) != 1 ||
		len(p.Fleet(t.Context(), ts.state)) != 1 {
		t.Error("devices are saved or listed")
	}
	p.NoteConnection("shop", false)
	p.NoteConnection(gone, false)
	ts.now = ts.now.Add(deviceRetention + time.Second)
	p.forgetDevices()
	if p.nodes[gone] != nil || len(p.nodes) != 2 || len(p.Declines.jobs["job"]) != 2 {
		t.Errorf("nodes %v, declines %v", p.nodes, p.Declines.jobs)
	}
}
