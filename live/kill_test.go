//go:build linux

package live_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// When the leader is killed repeatedly during uploads, every round commits and each update with a
// receipt is counted once.
func TestLeaderKilled(t *testing.T) {
	tier.Long.Require(t)
	kills := tier.Size(2)
	s := federation(t)
	rounds := 200 * kills // many rounds pass while a coordinator restarts; the test stops the job
	s.submit("stress", map[string]string{"rounds": fmt.Sprint(rounds),
		"architecture": "{name: mlp, hidden: [256, 128]}", "local": "{epochs: 1}", "wait": "20s"})
	var times []time.Duration
	var after uint64
	for i := range kills {
		victim := s.leader()
		var round uint64
		eventually(t, tier.Timeout, "an update of a new round leaves", func() error {
			if round = s.spooled("stress"); round > after {
				return nil
			}
			if j, err := s.job("stress"); err == nil && j.State != "running" && j.State != "queued" {
				return fmt.Errorf("%w: the job is %s: %s", errEnded, j.State, j.Reason)
			}
			return fmt.Errorf("round %d", round)
		})
		s.procs[victim].kill()
		start := time.Now()
		eventually(t, tier.Timeout, fmt.Sprintf("round %d closes after %s was killed", round, victim),
			func() error {
				j, err := s.job("stress")
				if err == nil && j.Round < round {
					err = fmt.Errorf("round %d", j.Round)
				}
				return err
			})
		took := time.Since(start)
		times = append(times, took)
		t.Logf("kill %d: %s during the uploads of round %d, which closed after %v", i+1, victim, round,
			took.Round(time.Millisecond))
		tier.Limits.Within(t, "closing the round", took, 3*time.Second)
		s.again(victim)
		s.ready(victim)
		if j, err := s.job("stress"); err == nil {
			after = max(round, j.Round)
		}
	}
	_, _, _ = s.try("job", "stop", "stress") // fails if the job has already finished
	var j job
	eventually(t, tier.Timeout, "the job ends", func() (err error) {
		if j, err = s.job("stress"); err == nil && j.State != "finished" && j.State != "stopped" {
			err = fmt.Errorf("it is %s", j.State)
		}
		return err
	})
	s.nothingWaits("stress")
	got := s.recounted()
	slices.Sort(times)
	t.Logf("%d kills: median %v, maximum %v; job %s after round %d; %d rounds closed, %d receipts, %d counted, %d lost, %d twice", len(times),
		times[len(times)/2].Round(time.Millisecond), times[len(times)-1].Round(time.Millisecond), j.State,
		j.Round, got.rounds, got.receipts, got.counted, got.lost, got.twice)
	for _, p := range got.problems {
		t.Error(p)
	}
	if got.lost+got.twice > 0 || got.receipts != got.counted || uint64(got.rounds) < j.Round {
		t.Errorf("the recount: %+v", got)
	}
}

// nothingWaits waits until every node has received a response to every update that it sent.
func (s *site) nothingWaits(job string) {
	s.t.Helper()
	eventually(s.t, tier.Timeout, "every update is answered", func() error {
		if r := s.spooled(job); r > 0 {
			return fmt.Errorf("one of round %d waits", r)
		}
		return nil
	})
}
