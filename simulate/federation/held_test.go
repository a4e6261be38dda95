package federation

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/job"
	"choir.example/internal/present/overview"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

func sendsPlainUpdates(d *job.Description) { d.Privacy.Updates = "plain" }

// newestRecord returns the audit record of the newest release, which may be held.
func (s *shops) newestRecord() (newest *audit.Released) {
	for _, record := range s.records() {
		if r, ok := record.(*audit.Released); ok {
			newest = r
		}
	}
	return newest
}

// releaseAnyway does what choir model release does, and returns the new version.
func (s *shops) releaseAnyway(held uint64) uint64 {
	s.t.Helper()
	r, err := s.Rollouts().RollBack(s.t.Context(),
		&choirv1.RollBackRequest{Model: "job", Version: held, Held: true})
	s.must(err)
	return r.Version
}

// The second job meets only devices whose training rows have reversed labels.
func TestTheGateHoldsAWorseModelOfADeviceJob(t *testing.T) {
	tier.Long.Require(t)
	const keys = plainUpdates + "rounds: 3\ngoal: 2\nminimum_validation_rows: 2\n"
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		for _, reversed := range []bool{false, false, true, true} {
			f.install(datasets.Parts{Train: noisyRows(f.rng, 200, reversed),
				Validation: noisyRows(f.rng, 100, false)})
		}
		wantServed := func(version uint64) {
			t.Helper()
			status, err := f.launchApp(f.phones[0], time.Minute)
			if err != nil || len(status.Models) != 1 || status.Models[0].Version != version {
				f.t.Fatalf("want release %d, got %+v; %v", version, status.Models, err)
			}
		}
		f.submitFile("job", keys)
		f.visit(f.phones[:2], 2, time.Hour, f.finished("job"))
		f.disconnectAll()

		spec := f.deviceSpec("second", keys)
		spec.Model = "job"
		f.send(&choirv1.SubmitJobRequest{Spec: spec, FitDuration: true})
		f.visit(f.phones[2:], 2, time.Hour, f.finished("second"))
		f.disconnectAll()
		second := f.job("second")
		if second.Held != 2 || !strings.Contains(second.Reason, "clearly worse than release 1") {
			f.t.Fatalf("held %d, released %d: %s", second.Held, second.Release, second.Reason)
		}
		wantServed(1)
		wantServed(f.releaseAnyway(2))
	})
}

// holdSecond releases a good model, and then runs the job "second" until its model is held.
func (s *shops) holdSecond(channelCount int, changes ...func(*job.Description)) {
	s.t.Helper()
	s.train("first", channels(8), sendsPlainUpdates)
	second, _ := s.train("second", channels(channelCount), append(changes, sendsPlainUpdates)...)
	if second.Held != 2 {
		s.t.Fatalf("held %d, released %d: %s", second.Held, second.Release, second.Reason)
	}
}

// untrained leaves a network almost as it was initialised.
func untrained(d *job.Description) {
	d.Rounds = 1
	d.Local.LearningRate = 1e-9
}

// A recurring job without a release of its own may never get one, so a person must decide.
func TestTheHeldModelOfANewRecurringJobRaisesAnAlert(t *testing.T) {
	tier.Costly.Require(t)
	for name, c := range map[string]struct {
		channels int
		change   func(*job.Description)
	}{
		"same schema":  {8, untrained},
		"other schema": {4, func(*job.Description) {}},
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 2, func(s *shops) {
				s.holdSecond(c.channels, daily, c.change)
				s.wantAlert(overview.Stalled, "made release 2, which is held",
					"choir model release job --version 2")
				s.releaseAnyway(2)
				s.wantAlert(overview.Stalled)
			}, withChannels(800, 200))
		})
	}
}

func (s *shops) recall(r *audit.Released) {
	s.giveFirstOrder(seal.RoleOperator, &audit.Order{Action: audit.OrderRecall, Reason: "wrong",
		Model: r.Model, Version: r.Version, Job: r.Job, Blobs: r.Blobs()}, nil)
}

func (s *shops) controlSecond(action string, rounds uint64) error {
	_, err := s.Operator().ControlJob(s.t.Context(),
		&choirv1.ControlJobRequest{Name: "second", Action: action, Rounds: rounds})
	return err
}

func TestRecallingAHeldModelEndsItsJob(t *testing.T) {
	tier.Costly.Require(t)
	for name, c := range map[string]struct {
		every    time.Duration
		trainsOn bool // whether the job trains further before the recall
	}{
		"finished":   {},
		"trained on": {trainsOn: true},
		"resting":    {every: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 2, func(s *shops) {
				s.holdSecond(4, func(d *job.Description) {
					d.Every = c.every
					d.Rounds = 4
					d.Release = "last"
				})
				held := s.newestRecord()
				if c.trainsOn {
					// Without latency, all rounds would end at once in virtual time.
					s.lines[far].Set(slowline.Shape{RoundTrip: 300 * time.Millisecond})
					s.must(s.controlSecond("continue", 1000))
					s.until("further rounds", time.Minute,
						func() bool { return s.job("second").Round > held.Round+2 })
					s.must(s.controlSecond("pause", 0))
				}
				s.recall(held)
				err := s.controlSecond("continue", 1)
				if err == nil || !strings.Contains(err.Error(), "recalled release 2 of job") {
					s.t.Errorf("continue the %s job: %v", s.job("second").State, err)
				}
				s.serves(far, 1, 0)
			}, withChannels(800, 200))
		})
	}
}
