package presence

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// A coordinator that joins during a masked round may have seen only a node's Exchange calls and
// none of its polls. The status must not claim that such a node needs an upgrade.
func TestExchangeShowsTheProtocol(t *testing.T) {
	p := New(Config{Now: time.Now})
	defer p.BeginExchange("a")()
	if got := p.Recent(time.Now(), time.Minute, "job")["a"].Protocol; got != protocol.Floor {
		t.Errorf("it speaks protocol %d", got)
	}
}

func TestAPollThatWasGivenUpDoesNotReplaceANewerReport(t *testing.T) {
	p := New(Config{Now: time.Now})
	defer p.BeginCall("a")()
	older, giveUp := context.WithCancel(t.Context())
	giveUp()
	p.NoteReport(t.Context(), "a", &choirv1.NodeReport{Version: "new"}, time.Now())
	p.NoteReport(older, "a", &choirv1.NodeReport{Version: "old"}, time.Now())
	if got := p.Recent(time.Now(), time.Minute, "")["a"].Report.GetVersion(); got != "new" {
		t.Errorf("it keeps the report %q", got)
	}
}

// An update that is repeatedly rejected does not keep a round open.
func TestRepeatedBytesAreNoProgress(t *testing.T) {
	began := time.Now()
	now := began
	p := New(Config{Now: func() time.Time { return now }})
	for _, done := range []uint64{5, 10, 5, 10, 5} {
		one := &choirv1.Progress{Stage: choirv1.Stage_STAGE_UPLOADING, Done: done, Total: 10}
		p.NoteReceived("a", one)
		p.BeginPoll(t.Context(), "a", &choirv1.PollRequest{Working: one})()
		now = now.Add(time.Second)
	}
	if _, stalled := p.nodes["a"].task.at(began.Add(time.Minute)); stalled != 59*time.Second {
		t.Errorf("stalled for %v", stalled)
	}
}

// call simulates a node's short poll over a connection that stays open.
func call(p *Tracker, node string, req *choirv1.PollRequest) {
	p.NoteConnection(node, true)
	p.BeginPoll(context.Background(), node, req)()
}

func TestHowLongANodeIsPresent(t *testing.T) {
	for name, c := range map[string]struct {
		poll   *choirv1.PollRequest
		hangUp bool
		want   time.Duration
	}{
		"it stays connected":  {&choirv1.PollRequest{}, false, 45 * time.Second},
		"its connection ends": {&choirv1.PollRequest{}, true, 2 * time.Second},
		"on a slow line":      {&choirv1.PollRequest{RoundTripMs: 1000}, true, 7 * time.Second},
		"it says goodbye":     {&choirv1.PollRequest{Leaving: true}, false, 0},
		"it rests":            {&choirv1.PollRequest{Resting: true}, false, 0},
		"it rests after a task": {
			&choirv1.PollRequest{Resting: true, Working: &choirv1.Progress{}}, false, 45 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began := New(Config{Now: time.Now}), time.Now()
			call(p, "a", c.poll)
			if c.hangUp {
				p.NoteConnection("a", false)
			}
			for p.Recent(time.Now(), 0, "").Present("a") && time.Since(began) < time.Hour {
				time.Sleep(time.Second / 2)
			}
			if got := time.Since(began).Truncate(time.Second); got != c.want {
				t.Errorf("%s: present for %v, want %v", name, got, c.want)
			}
		})
	}
}

// After a restart the tracker still has the nodes and their reports, but the nodes count as absent
// until they call.
func TestRestartRemembersNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Log: fixture.DiscardLogger(), Now: time.Now, Dir: t.TempDir(), Gate: &disk.Gate{},
			Box: fixture.NewBox(t)}
		p := New(cfg)
		call(p, "a", &choirv1.PollRequest{Protocol: protocol.V3})
		p.NoteReport(t.Context(), "a", &choirv1.NodeReport{Version: "1.2\n"}, time.Now())
		if err := p.Save(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		restart := func() Statuses {
			p := New(cfg)
			p.Load()
			return p.Recent(time.Now(), time.Hour, "")
		}
		a := restart()["a"]
		if a.Present() || !a.Restored || a.Ago != 10*time.Second || a.Report.GetVersion() != "1.2" {
			t.Errorf("after a restart: %+v", a)
		}
		if err := os.WriteFile(filepath.Join(cfg.Dir, seenFile), []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		if all := restart(); len(all) > 0 {
			t.Errorf("a damaged file gives %+v", all)
		}
	})
}
