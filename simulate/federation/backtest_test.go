package federation

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// importShift gives each shop 50 days of payments. The loss is 50 times the amount. The newest ten
// days have a new terminal that adds 40, so a model of the earlier days misses them by about 40.
func (s *shops) importShift(perDay int) {
	for _, name := range s.Nodes() {
		csv := bytes.NewBufferString(paymentHeader)
		for age := 50; age >= 1; age-- {
			for c := range perDay {
				amount := s.rng.Float64()
				loss := 50 * amount
				terminal := "till"
				if age <= 10 {
					terminal = "web"
					loss += 40
				}
				fmt.Fprintf(csv, "buyer-%d,%s,%s,%.3f,%.3f\n", c, terminal, daysAgo(age), amount, loss)
			}
		}
		s.importText(name, csv.String())
	}
}

// withoutHistory is withPayments for a table without history features.
func withoutHistory(s *shops, cfg *FederationConfig) {
	withPayments(`"foldWidth": true`)(s, cfg)
	cfg.Schema.Columns[1] = schemas.Column{Name: "terminal", Kind: schemas.Category,
		Categories: []string{"till", "web"}}
}

func (s *shops) submitWithBacktest(changes ...func(*job.Description)) {
	req := s.fromFiles(changes...)
	req.WantsBacktest = true
	s.send(req)
}

// firstRelease waits for the job's first release.
func (s *shops) firstRelease() (status *choirv1.JobStatus) {
	s.t.Helper()
	s.until("a release", 10*time.Minute, func() bool {
		time.Sleep(5 * time.Second) // each call needs a handshake
		status = s.job("job")
		if status.State == "failed" || status.FailedRuns > 0 {
			s.t.Fatal(status.Reason)
		}
		return status.Standing != nil
	})
	return status
}

// wantShiftMeasured checks the backtest and the release of a job on the rows of importShift.
func (s *shops) wantShiftMeasured() {
	s.t.Helper()
	status := s.firstRelease()
	b := status.Standing.Backtest
	if !b.GetOnNodes() || !status.Standing.First || b.Value < 30e6 || b.Value > 50e6 {
		s.t.Errorf("backtest %v, want an RMSE of about 40", b)
	}
	if status.Release != 1 || statisticsRounds(status) != 2 {
		s.t.Errorf("release %d after %d statistics rounds: %v", status.Release, statisticsRounds(status),
			status.Plan)
	}
	s.wantAllRowsUsed()
}

func (s *shops) wantAllRowsUsed() {
	s.t.Helper()
	s.serves(far, 1, time.Minute)
	terminal := input{"terminal", "BYTES", []int{1}, []string{"web"}}
	if got := output[float64](s, s.ask(far, terminal, numbers("amount", .5)), 0)[0]; got < 60 || got > 70 {
		s.t.Errorf("predicted %.1f; all rows give 65, and the earlier ones 25", got)
	}
}

func treesOf(rounds uint64) func(*job.Description) {
	return func(d *job.Description) {
		withTrees(d)
		d.Rounds = rounds
	}
}

func impersonal(d *job.Description) { d.Personalise = new(false) }

func TestAFirstRunMakesItsOwnBacktest(t *testing.T) {
	tier.Long.Require(t)
	for name, change := range map[string]func(*job.Description){
		"recurring trees": treesOf(40),
		"one-off network": func(d *job.Description) {
			d.Rounds = 20
			d.Every = 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				s.importShift(10)
				s.submitWithBacktest(impersonal, change)
				s.wantShiftMeasured()
			}, withoutHistory)
		})
	}
}

// The loss rises with the amount, except in the newest fifth of the days.
func TestABacktestCanBeClearlyWorse(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		for _, name := range s.Nodes() {
			csv := bytes.NewBufferString(paymentHeader)
			for i := range 1000 {
				age := 50 - i/20
				amount := s.rng.Float64()
				loss := 50 * amount
				if age <= 10 {
					loss = 50 - loss
				}
				fmt.Fprintf(csv, "buyer-%d,till,%s,%.3f,%.3f\n", i%20, daysAgo(age), amount, loss)
			}
			s.importText(name, csv.String())
		}
		// A recurring job would notice the drift, and replace its first release at once.
		s.submitWithBacktest(impersonal, treesOf(20), func(d *job.Description) { d.Every = 0 })
		standing := metricfmt.StandingOf(s.firstRelease().Standing)
		text, _ := standing.Warning()
		if !standing.Headline.IsWorse() || !strings.Contains(text, "clearly worse") ||
			standing.Headline.Source != "backtest" {
			t.Errorf("%q", standing.Lines())
		}
	}, withoutHistory)
}

func TestABacktestSurvivesRestarts(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 3, 3, func(s *shops) {
		s.importShift(10)
		for _, name := range s.Nodes() {
			s.lines[name].Set(slowline.Shape{RoundTrip: 400 * time.Millisecond})
		}
		s.submitWithBacktest(impersonal, treesOf(40))
		s.until("round 2", time.Hour, func() bool { return s.job("job").Round >= 2 })
		leader := s.Leader(s.t.Context())
		s.Kill(leader)
		s.restart(far, true, time.Second)
		s.until("round 5", time.Hour, func() bool { return s.job("job").Round >= 5 })
		if n := statisticsRounds(s.job("job")); n != 1 {
			s.t.Fatalf("the backtest is over after %d statistics rounds", n)
		}
		for _, name := range s.Coordinators() {
			if name != leader {
				s.Kill(name)
			}
		}
		for _, name := range s.Coordinators() {
			s.must(s.Restart(name))
		}
		s.wantShiftMeasured()
	}, withoutHistory)
}

func TestForecastsHaveABacktest(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		for _, name := range s.Nodes() {
			s.importText(name, s.payments(10, 60, 1))
		}
		s.submitWithBacktest(withTrees)
		if b := s.firstRelease().Standing.Backtest; b.GetRows() < 250 || b.Rows > 360 {
			t.Errorf("backtest %v, want a fifth of 1,800 rows without the test split", b)
		}
	}, withPayments(`"history": {"by": ["customer"], "horizon": "7d", "step": "1d"}`))
}

func TestJobsWithoutABacktest(t *testing.T) {
	tier.Long.Require(t)
	for name, c := range map[string]struct {
		perDay int
		change func(*job.Description)
		tries  bool
	}{
		"too few rows": {1, impersonal, true},
		"private": {10, func(d *job.Description) {
			d.Privacy.Protect = "example"
			d.Privacy.Epsilon = 8
			d.Every = 0
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				s.importShift(c.perDay)
				s.submitWithBacktest(c.change)
				if status := s.firstRelease(); status.Release != 1 || status.Standing.Backtest != nil {
					t.Errorf("release %d, backtest %v", status.Release, status.Standing.Backtest)
				}
				for _, r := range s.records() {
					if terms, ok := r.(*audit.JobTerms); ok && terms.Scope.Backtest != c.tries {
						t.Errorf("the terms have a backtest: %v", terms.Scope.Backtest)
					}
				}
			}, withoutHistory)
		})
	}
}

// An update in the middle of a backtest must not let its model into a release.
func TestAnUpdateDuringABacktest(t *testing.T) {
	tier.Costly.Require(t)
	for name, keeps := range map[string]bool{"goes on": true, "gives way to choir try": false} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				s.importShift(10)
				for _, name := range s.Nodes() {
					s.lines[name].Set(slowline.Shape{RoundTrip: 400 * time.Millisecond})
				}
				s.submitWithBacktest(impersonal, treesOf(50))
				s.until("round 2", time.Hour, func() bool { return s.job("job").Round >= 2 })
				req := asUpdate(s.fromFiles(impersonal, treesOf(40)))
				req.Restart = true
				if !keeps {
					req.Backtest = &choirv1.Backtest{Metric: "rmse", Value: 1e6, Rows: 812}
				}
				s.send(req)
				status := s.firstRelease()
				if b := status.Standing.Backtest; b == nil || b.OnNodes != keeps {
					t.Errorf("backtest %v", b)
				}
				s.wantAllRowsUsed()
			}, withoutHistory)
		})
	}
}
