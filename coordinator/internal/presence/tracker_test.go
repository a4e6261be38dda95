package presence

import (
	"testing"
	"time"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// A coordinator that joins within a masked round may know a node only by its exchanges. Status must
// not say that such a node needs an upgrade.
func TestExchangeShowsTheProtocol(t *testing.T) {
	p := New(Config{Now: time.Now})
	defer p.BeginExchange("a")()
	if got := p.Recent(time.Now(), time.Minute, "job")["a"].Protocol; got != protocol.V3 {
		t.Errorf("it speaks protocol %d", got)
	}
}

// An update that is refused again and again does not keep a round open.
func TestRepeatedBytesAreNoProgress(t *testing.T) {
	began := time.Now()
	now := began
	p := New(Config{Now: func() time.Time { return now }})
	for _, done := range []uint64{5, 10, 5, 10, 5} {
		one := &choirv1.Progress{Stage: choirv1.Stage_STAGE_UPLOADING, Done: done, Total: 10}
		p.NoteReceived("a", one)
		p.NotePoll("a", &choirv1.PollRequest{Working: one})
		now = now.Add(time.Second)
	}
	if _, stalled := p.nodes["a"].task.at(began.Add(time.Minute)); stalled != 59*time.Second {
		t.Errorf("stalled for %v", stalled)
	}
}
