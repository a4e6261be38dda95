package federation

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

func coupons() *schemas.Schema {
	return &schemas.Schema{Name: "coupons", Unit: "visit", Label: "bought",
		Columns: []schemas.Column{
			{Name: "coupon", Kind: schemas.Boolean},
			{Name: "total", Kind: schemas.Numeric, Max: 1},
			{Name: "bought", Kind: schemas.Boolean, Required: true}}}
}

// couponRows returns n rows, of which exactly `percent` in 100 have a label that equals the coupon.
func couponRows(n, percent int) (rows []schemas.Row) {
	for i := range n {
		coupon := i % 2
		bought := coupon
		if i/2*percent%100 >= percent {
			bought = 1 - coupon
		}
		rows = append(rows, schemas.Row{float64(coupon), .5, float64(bought)})
	}
	return rows
}

func withCoupons(percent int) func(*shops, *FederationConfig) {
	return func(_ *shops, cfg *FederationConfig) {
		cfg.Schema = coupons()
		for i := range cfg.Parts {
			cfg.Parts[i] = datasets.Parts{Train: couponRows(3200, percent),
				Validation: couponRows(800, percent), Held: couponRows(1, percent)}
		}
	}
}

// withFewTrees trains quickly, and releases what the training rows have taught, however bad it is.
func withFewTrees(d *job.Description) {
	d.Architecture = model.Architecture{Name: model.TreesName, Depth: 2, Bins: 8, Rate: .7}
	d.Rounds = 5
	d.Release = "last"
}

func (s *shops) importPart(name string, part store.Part, rows []schemas.Row) {
	s.rng.Shuffle(len(rows), reflect.Swapper(rows)) // a node skips a file that it has already read
	file := &bytes.Buffer{}
	s.must(readers.WriteCSV(file, s.cfg.Schema, rows))
	_, err := s.Node(name).Store().Import(s.t.Context(), file,
		node.Source{Name: fmt.Sprint(s.rng.Uint64()), Part: part, Exports: store.ExportsRows})
	s.must(err)
}

// trialAfterDrift releases a first model, and then adds rows whose training and validation splits
// follow the given percentages. It returns the job's status after the first trial.
func (s *shops) trialAfterDrift(train, validation int) (status *choirv1.JobStatus) {
	s.train("job", coupons(), sendsPlainUpdates, withFewTrees,
		func(d *job.Description) { d.Every = 2 * time.Minute })
	s.serves(far, 1, time.Minute)
	for range 4 {
		for _, name := range s.Nodes() {
			s.importPart(name, store.Train, couponRows(400, train))
			s.importPart(name, store.Validation, couponRows(100, validation))
		}
		time.Sleep(time.Second)
	}
	s.until("a trial has ended", 4*time.Minute, func() bool {
		time.Sleep(10 * time.Second)
		status = s.job("job")
		return status.State == "resting" && status.Plan.GetTrial()
	})
	if status.Plan.Train == nil {
		s.t.Fatalf("the trial used all rows: %v", status.Plan)
	}
	return status
}

// The outcomes turn round. A new job that trains on all rows then learns the old rule, which is the
// better one on all rows together.
func TestTheGateReleasesABetterTrialAndDefendsIt(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		trial := s.trialAfterDrift(20, 20)
		r, err := s.Operator().GetRelease(s.t.Context(), &choirv1.ReleaseRequest{Model: "job"})
		s.must(err)
		if r.Version != trial.Release || r.TrainWindow == nil {
			s.t.Fatalf("release %d is not the trial's: %s", r.Version, trial.Reason)
		}
		s.serves(far, trial.Release, time.Minute)
		s.stopJob()
		next, _ := s.train("next", coupons(), sendsPlainUpdates, withFewTrees)
		if next.Held == 0 || !strings.Contains(next.Reason, "trained on recent rows only") {
			s.t.Errorf("held %d, released %d: %s", next.Held, next.Release, next.Reason)
		}
	}, withCoupons(80))
}

// Only the validation rows turn round. The trial's model is less confident than the served one, so
// it wins by its loss, but it is as far below the baseline.
func TestTheGateHoldsATrialThatWinsBelowItsBaseline(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		trial := s.trialAfterDrift(62, 20)
		if trial.Held != s.newestRecord().Version ||
			!strings.Contains(trial.Reason, "clearly worse") {
			s.t.Fatalf("held %d, released %d: %s", trial.Held, trial.Release, trial.Reason)
		}
		time.Sleep(time.Minute)
		s.serves(far, trial.Release, 0)
		s.stopJob()
	}, withCoupons(65))
}

// Only the training rows turn round. Nobody has asked for the trial's model, so it is not kept.
func TestAClearlyWorseTrialIsDiscarded(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		trial := s.trialAfterDrift(10, 60)
		if trial.Held != 0 || !strings.Contains(trial.Reason, "the release before stays") {
			s.t.Fatalf("held %d, released %d: %s", trial.Held, trial.Release, trial.Reason)
		}
		s.stopJob()
	}, withCoupons(90))
}
