package federation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/present/overview"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const plainUpdates = "privacy: {updates: plain}\nstudent: {name: none}\n"

func TestRoundsReachTheirGoalFromPassingDevices(t *testing.T) {
	tier.Costly.Require(t)
	withDevices(t, 3, visits(t), func(f *deviceFleet) {
		f.installVisitors(24)
		f.submitFile("visits", plainUpdates+"rounds: 3\ngoal: 10\nminimum_validation_rows: 40")
		returning := f.phones[8:]
		f.visit(returning, 2, time.Hour, func() bool {
			rounds := f.job("visits").Rounds
			return len(rounds) > 1 && rounds[1].Accepted >= 4
		})
		f.Kill(f.Leader(f.t.Context()))
		f.visit(returning, 2, time.Hour, f.finished("visits"))
		closed := logged[*audit.RoundClosed](f)
		for _, r := range closed {
			if r.Count < 10 || r.Attempt != 1 {
				t.Errorf("round %d closed at attempt %d with %d updates", r.Round, r.Attempt, r.Count)
			}
		}
		if len(closed) != 5 || closed[4].EvalExamples < 40 {
			t.Errorf("%d rounds closed, the last: %+v", len(closed), closed[len(closed)-1])
		}
		f.recount()
	})
}

func (f *deviceFleet) control(name, action string) {
	_, err := f.Operator().ControlJob(f.t.Context(), &choirv1.ControlJobRequest{Name: name, Action: action})
	f.must(err)
}

// stalledAlert returns the text of the alert about a stalled job, or "".
func (f *deviceFleet) stalledAlert() string {
	o, err := choirv1.NewMonitoringClient(&failoverConn{f.Federation}).GetOverview(f.t.Context(),
		&choirv1.OverviewRequest{})
	f.must(err)
	for _, c := range o.Concerns {
		if c.Kind == overview.Stalled {
			return c.Text
		}
	}
	return ""
}

func TestReleaseWaitsForValidationRows(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(4)
		f.install(datasets.Parts{Train: noisyRows(f.rng, 5, false)})
		f.submitFile("visits", plainUpdates+"rounds: 1\ngoal: 3\nminimum_validation_rows: 13\nduration: 5m")
		f.visit(f.phones, 3, time.Hour, func() bool { return f.stalledAlert() != "" })
		if text := f.stalledAlert(); !strings.Contains(text, "12 of 13 validation rows") {
			t.Errorf("the alert is %q", text)
		}
		f.installVisitors(1)
		f.visit(f.phones, 3, time.Hour, f.finished("visits"))
	})
}

func TestPauseKeepsAndStopEndsAnOpenRound(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(3)
		f.submitFile("visits", plainUpdates+"rounds: 1\ngoal: 4\nmax_attempts: 1\nminimum_validation_rows: 1")
		expect := func(state string, accepted uint32) {
			time.Sleep(10 * time.Second)
			if job := f.job("visits"); job.State != state || job.Rounds[0].Accepted != accepted {
				t.Fatalf("expected %s with %d updates: %v", state, accepted, job)
			}
		}
		f.connect(f.phones[0])
		expect("running", 1)
		f.control("visits", "pause")
		f.connect(f.phones[1])
		expect("paused", 1)
		f.control("visits", "resume")
		expect("running", 2)
		f.control("visits", "stop")
		expect("stopped", 2)
		f.control("visits", "continue")
		f.installVisitors(1)
		f.visit(f.phones, 4, time.Hour, f.finished("visits"))
	})
}

func TestRoundBelowItsGoalEndsAfterItsDuration(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(3)
		began := time.Now()
		f.submitFile("visits", "privacy: {updates: plain}\npublish: none\nrounds: 1\nminimum_cohort: 3\n"+
			"duration: 4m\nwait: 1s")
		f.visit(f.phones, 1, time.Hour, f.finished("visits"))
		if took := time.Since(began); took < 8*time.Minute {
			t.Errorf("two rounds gave up their goal within %v", took)
		}
	})
}

// Without turns, the two devices that are online would train every round.
func TestDevicesTakeTurns(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(16)
		f.submitFile("visits", "privacy: {updates: plain}\npublish: none\nrounds: 2\ngoal: 2")
		f.connect(f.phones[0])
		f.connect(f.phones[1])
		time.Sleep(5 * time.Minute)
		if closed := logged[*audit.RoundClosed](f); len(closed) != 2 {
			t.Errorf("%d rounds closed; expected statistics and one training round", len(closed))
		}
		f.until("the rest ends", 6*time.Minute, f.finished("visits"))
	})
}

func TestRecurringDeviceJobReleasesWithOtherDevices(t *testing.T) {
	tier.Costly.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(24)
		f.submitFile("visits", plainUpdates+"rounds: 2\ngoal: 4\nminimum_validation_rows: 20\nevery: 5m")
		for phones := range slices.Chunk(f.phones, 8) {
			resting := func() bool { return f.job("visits").State == state.JobResting }
			f.until("a run starts", time.Hour, func() bool { return !resting() })
			f.visit(phones, 4, time.Hour, resting)
			f.disconnectAll()
			if text := f.stalledAlert(); text != "" {
				t.Error(text)
			}
		}
		if n := len(logged[*audit.Released](f)); n < 2 {
			t.Errorf("three runs made %d releases: %s", n, f.job("visits").Reason)
		}
	})
}

func TestShopsAndDevicesKeepToTheirOwnJobs(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		for _, name := range f.Nodes() {
			f.must(f.importRows(f.Node(name).Store(), datasets.Parts{Train: noisyRows(f.rng, 30, false),
				Validation: noisyRows(f.rng, 30, false)}, name))
		}
		f.installVisitors(3)
		f.submit("visits", 8, nil)
		f.submitFile("app", plainUpdates+"rounds: 1\ngoal: 3\nminimum_validation_rows: 9")
		f.visit(f.phones, 3, time.Hour, func() bool { return f.finished("visits")() && f.finished("app")() })
		time.Sleep(time.Minute)
		for _, b := range logged[*audit.BatchAccepted](f) {
			for _, u := range b.Accepted {
				if device.IsName(u.Node) != (b.Job == "app") {
					t.Errorf("job %s counted %s", b.Job, u.Node)
				}
			}
		}
		status, err := f.online[0].n.Status()
		f.must(err)
		if len(status.Models) != 1 || len(f.status("north").Models) != 2 {
			t.Errorf("a device serves %+v; expected only the model of its own job", status.Models)
		}
	}, func(cfg *FederationConfig) { cfg.Names = []string{"north", "south"} })
}

func TestOneDeviceCannotOutweighItsRound(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(2)
		f.install(datasets.Parts{Train: noisyRows(f.rng, 2000, false), Validation: noisyRows(f.rng, 500, false)})
		f.submitFile("visits", plainUpdates+"rounds: 1\ngoal: 3\nminimum_validation_rows: 9")
		f.visit(f.phones, 3, time.Hour, f.finished("visits"))
		closed := logged[*audit.RoundClosed](f)
		if closed[1].Weight != 2*12+256 || closed[2].EvalExamples != 2*3+20 {
			t.Errorf("the weight is %d, and %d rows were evaluated", closed[1].Weight, closed[2].EvalExamples)
		}
	})
}

func TestSubmissionWarnsOfASmallFleet(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(2)
		forShops, err := f.Operator().SubmitJob(f.t.Context(),
			&choirv1.SubmitJobRequest{Spec: visitsJob(t, f.cfg.Schema)})
		f.must(err)
		all := strings.Join(append(forShops.Warnings, f.submitFile("app", plainUpdates).Warnings...), "\n")
		for _, want := range []string{"population: devices", "lower goal", "lower minimum_validation_rows"} {
			if !strings.Contains(all, want) {
				t.Errorf("no warning says %q: %s", want, all)
			}
		}
	})
}
