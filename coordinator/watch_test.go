package coordinator

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"choir.example/internal/state"
)

// syncBuffer is a log buffer that is safe for concurrent reads and writes.
type syncBuffer struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// Rounds are logged and counted when they end, and not again when a coordinator replays its Raft
// log after a restart.
func TestOldRoundsAreNotAnnounced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.released()
		counts := func(kind string) bool {
			return strings.Contains(healthPage(f.member("c1"), "/metrics"),
				`choir_coordinator_rounds_total{end="closed",kind="`+kind+`"} 1`)
		}
		f.eventually("the round is counted", func() bool { return counts("train") })
		m := f.kill("c1")
		log := &syncBuffer{}
		m.deps.Log = slog.New(slog.NewTextHandler(log, nil))
		f.restart(m)
		f.wait("c1", "the log is read",
			func(s *state.State) bool { return s.Jobs["job"] != nil && s.Jobs["job"].Ended() })
		f.eventually("c1 is up to date",
			func() bool { return f.member("c1").freshness.firstFreshState() != nil })
		spec := testJob(t, 1)
		spec.Name, spec.WaitMs = "again", 1000 // node a does not poll again
		f.submit(spec)
		node := f.enrol("b")[0]
		task := node.poll("c1")
		node.deliver("c1", task, node.payload(task, 1000))
		f.eventually("the new round is logged",
			func() bool { return strings.Contains(log.String(), "round closed") })
		if counts("train") || !counts("statistics") ||
			strings.Count(log.String(), "round closed") != 1 {
			t.Errorf("%s\nthe log says\n%s", healthPage(f.member("c1"), "/metrics"), log)
		}
	})
}
