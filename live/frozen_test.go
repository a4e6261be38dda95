//go:build linux

package live_test

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// A frozen process is harder to handle than a dead one, because its machine still accepts
// connections. Rounds must resume within four seconds, and then run at least half as fast as usual.
func TestFrozenCoordinator(t *testing.T) {
	tier.Limits.Require(t)
	s := federation(t)
	s.submit("long", map[string]string{"rounds": "100000", "architecture": "{name: mlp, hidden: [32]}",
		"local": "{epochs: 1}", "publish": "none", "duration": "5s"})
	for range tier.Size(2) {
		for _, leads := range []bool{true, false} {
			victim := s.leader()
			if !leads {
				victim = coordinators[(slices.Index(coordinators, victim)+1)%len(coordinators)]
			}
			s.freeze(victim, leads)
		}
	}
	s.choir("job", "stop", "long")
}

// freeze suspends a coordinator for some seconds and watches the rounds through another
// coordinator.
func (s *site) freeze(victim string, leads bool) {
	s.t.Helper()
	other := coordinators[(slices.Index(coordinators, victim)+1)%len(coordinators)]
	watch := s.only(other)
	round := func() uint64 {
		var j job
		eventually(s.t, tier.Timeout, "the job is shown", func() (err error) {
			out, errs, code := s.try("job", "list", "-o", "json", "--context", watch)
			if code != 0 {
				return fmt.Errorf("%s", errs)
			}
			all := decode[struct{ Jobs []job }](s.t, out)
			j = all.Jobs[0]
			return nil
		})
		if j.State != "running" {
			s.t.Fatalf("the job is %s: %s", j.State, j.Reason)
		}
		return j.Round
	}
	pace := func() float64 {
		from, start := round(), time.Now()
		eventually(s.t, tier.Timeout, "five seconds pass", func() error {
			if time.Since(start) < 5*time.Second {
				return fmt.Errorf("not yet")
			}
			return nil
		})
		return float64(round()-from) / time.Since(start).Seconds()
	}
	usual := pace()
	pid := s.procs[victim].cmd.Process.Pid
	before, start := round(), time.Now()
	_ = syscall.Kill(pid, syscall.SIGSTOP)
	defer func() {
		_ = syscall.Kill(pid, syscall.SIGCONT)
		s.ready(victim)
	}()
	eventually(s.t, tier.Timeout, "a round closes", func() error {
		if now := round(); now < before+3 { // a round in progress may still close
			return fmt.Errorf("round %d, it was %d", now, before)
		}
		return nil
	})
	next := time.Since(start)
	then := pace()
	s.t.Logf("%s frozen, leading %v: next rounds after %v; %.1f rounds a second, usually %.1f", victim,
		leads, next.Round(time.Millisecond), then, usual)
	if next > 4*time.Second || then < usual/2 {
		s.t.Errorf("want the next rounds within 4s and half of the usual pace")
	}
}
