//go:build linux

package live_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// Two concurrent jobs use up one privacy budget while the leader is killed. Both finish with a
// release.
func TestBudgetRunsOut(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	t.Run("of the federation", func(t *testing.T) {
		s := federation(t)
		for _, command := range []string{
			"credential request officer --name olga --out olga.csr --context olga",
			"credential create officer --name olga --request olga.csr --out olga.crt " +
				"--root-key root.key --passphrase-file pass",
			"credential install olga.crt --context olga --from .config/choir",
		} {
			s.prints(command)
		}
		s.choir("cluster", "policy", "--epsilon", fmt.Sprint(budget), "--context", "olga")
		s.overspend()
	})
	t.Run("of a node", func(t *testing.T) {
		s := stopped(t)
		file := s.path("n2.yaml")
		write(t, file, read(t, file)+fmt.Sprintf("\npolicy: {epsilon: %v}\n", budget))
		s.startAll()
		s.overspend()
	})
}

// budget is more than the epsilon of one job submitted by overspend, and less than that of two.
const budget = 3.7

func (s *site) overspend() {
	jobs, reasons := []string{"one", "two"}, ""
	s.submitTogether(jobs, "schema: shop.yaml\nrounds: 16\nminimum_cohort: 3\nmax_attempts: 1\n"+
		"student_rows: 100\nprivacy: {protect: example, epsilon: 3, sample_rate: .2}\n")
	s.killLeaderAfter("two", 2)
	for _, name := range jobs {
		reasons += s.ended(name, tier.Timeout).Reason
		s.prints("job show "+name, "published as release 1")
	}
	if !strings.Contains(reasons, "the privacy budget is spent") {
		s.t.Errorf("no job ended early: %q", reasons)
	}
	got := decode[struct{ Spent struct{ Epsilon float64 } }](s.t,
		s.choir("node", "status", "--config", "n2.yaml", "-o", "json")).Spent.Epsilon
	if got > budget || got < budget-.2 {
		s.t.Errorf("n2 has spent epsilon %v, want just below %v", got, budget)
	}
	for _, problem := range s.recounted().problems {
		s.t.Error(problem)
	}
}

// submitTogether submits jobs while the nodes are down, so that no job gets a head start.
func (s *site) submitTogether(jobs []string, keys string) {
	for _, n := range s.nodes() {
		s.procs[n].stop(s.t)
	}
	for _, name := range jobs {
		s.submitText(name, keys)
	}
	for _, n := range s.nodes() {
		s.again(n)
	}
}

// killLeaderAfter kills the leader once a job has trained some rounds.
func (s *site) killLeaderAfter(job string, rounds uint64) {
	leader := s.leader()
	eventually(s.t, tier.Timeout, "job "+job+" trains", func() error {
		j, err := s.job(job)
		if err == nil && j.Round < rounds {
			err = fmt.Errorf("round %d", j.Round)
		}
		return err
	})
	s.procs[leader].kill()
}
