package federation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// channels returns a schema of orders that lists the first n of eight channels.
func channels(n int) *schemas.Schema {
	return &schemas.Schema{Name: "orders", Unit: "order", Label: "cancelled",
		Columns: []schemas.Column{
			{Name: "channel", Kind: schemas.Category, Categories: strings.Split("abcdefgh", "")[:n]},
			{Name: "total", Kind: schemas.Numeric, Max: 1},
			{Name: "cancelled", Kind: schemas.Boolean, Required: true}}}
}

// withChannels gives the shops orders, of which those of channels e and g are mostly cancelled.
func withChannels(train, validation int) func(*shops, *FederationConfig) {
	return func(s *shops, cfg *FederationConfig) {
		rows := func(n int) (out []schemas.Row) {
			for range n {
				out = append(out, channelRow(s.rng))
			}
			return out
		}
		cfg.Schema = channels(8)
		cfg.Schema.Grow = true
		for i := range cfg.Parts {
			cfg.Parts[i] = datasets.Parts{Train: rows(train), Validation: rows(validation), Held: rows(1)}
		}
	}
}

func channelRow(rng *rand.Rand) schemas.Row {
	row := schemas.Row{float64(rng.IntN(8)), rng.Float64(), 0}
	risk := .05 + .1*row[1]
	if row[0] == 4 || row[0] == 6 {
		risk = .9
	}
	if rng.Float64() < risk {
		row[2] = 1
	}
	return row
}

// train runs a job for the model "job" until its first run ends. It returns the job's status and
// the warnings of its submission.
func (s *shops) train(
	name string, schema *schemas.Schema, changes ...func(*job.Description),
) (*choirv1.JobStatus, string) {
	s.t.Helper()
	once := func(d *job.Description) {
		d.Name = name
		d.Every = 0
		d.Rounds = 0
	}
	spec := s.recurring(schema, slices.Insert(changes, 0, once)...)
	reply, err := s.Operator().SubmitJob(s.t.Context(), &choirv1.SubmitJobRequest{Spec: spec})
	s.must(err)
	var status *choirv1.JobStatus
	s.until("the end of "+name, 10*time.Minute, func() bool {
		time.Sleep(2 * time.Second)
		status = s.job(name)
		return status.State != "running" && status.State != "queued"
	})
	return status, strings.Join(reply.Warnings, "\n")
}

func daily(d *job.Description) { d.Every = 24 * time.Hour }

// A job whose schema lacks the telling channels, or their column, cannot see what it loses. The
// served model is therefore scored through its own schema.
func TestTheGateHoldsAWorseModelOfANewJob(t *testing.T) {
	tier.Long.Require(t)
	withoutChannel := channels(8)
	withoutChannel.Columns = withoutChannel.Columns[1:]
	for name, c := range map[string]struct {
		schema *schemas.Schema
		change func(*job.Description)
	}{
		"older draft":            {channels(4), func(*job.Description) {}},
		"older draft, recurring": {channels(4), daily},
		"older draft, trees":     {channels(4), withTrees},
		"fewer columns":          {withoutChannel, func(*job.Description) {}},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "older draft" {
				tier.Costly.Require(t)
			}
			withShops(t, 1, 1, 2, func(s *shops) {
				s.train("first", channels(8))
				s.serves(far, 1, time.Minute)
				second, warnings := s.train("second", c.schema, c.change)
				if second.Held != 2 || second.Release != 0 || warnings != "" ||
					!strings.Contains(second.Reason, "clearly worse than release 1: its AUC") {
					s.t.Fatalf("held %d, released %d: %s; %s", second.Held, second.Release, second.Reason, warnings)
				}
				time.Sleep(time.Minute)
				s.serves(far, 1, 0)

				_, err := s.Rollouts().RollBack(s.t.Context(), &choirv1.RollBackRequest{Model: "job", Version: 2})
				if err == nil {
					s.t.Error("a rollback published the held release")
				}
				forced, err := s.Rollouts().RollBack(s.t.Context(),
					&choirv1.RollBackRequest{Model: "job", Version: 2, Held: true})
				s.must(err)
				s.serves(far, forced.Version, time.Minute)
				logged := slices.ContainsFunc(s.records(), func(r audit.Record) bool {
					out, ok := r.(*audit.RolledOut)
					return ok && out.Forced && out.From == 2 && out.By != ""
				})
				if after := s.job("second"); !logged || after.Held != 0 || after.Release != forced.Version {
					s.t.Errorf("logged: %v; held %d, released %d", logged, after.Held, after.Release)
				}
			}, withChannels(800, 200))
		})
	}
}

// A leaky model never beats the job update that repairs it. A new job may ignore the column for
// another reason, so it is compared until the leaky release is gone.
func TestTheGateIgnoresAReleaseThatReadsALateColumn(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 2, 1, 2, func(s *shops) {
		s.train("job", channels(8), daily)
		repaired := channels(8)
		repaired.Columns = repaired.Columns[1:]
		repaired.Ignore = []string{"channel"}
		status, warnings := s.train("other", repaired)
		if status.Held != 2 || !strings.Contains(warnings, "reads channel, which the job ignores") {
			s.t.Fatalf("held %d: %s; %s", status.Held, status.Reason, warnings)
		}
		update := s.send(&choirv1.SubmitJobRequest{Update: s.recurring(repaired, daily), Narrow: true})
		if !update.Replaces {
			s.t.Error(update)
		}
		_, err := s.Operator().ControlJob(s.t.Context(),
			&choirv1.ControlJobRequest{Name: "job", Action: "continue"})
		s.must(err)
		s.serves(far, 3, 5*time.Minute)
	}, withChannels(800, 200))
}

// The job's earlier release is both its rival and its best round.
func TestTheGateComparesAContinuedJobWithItsOwnRelease(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 4, 1, 2, func(s *shops) {
		s.train("job", channels(8), func(d *job.Description) { d.Release = "last" })
		for version := uint64(2); version <= 4; version++ {
			_, err := s.Operator().ControlJob(s.t.Context(),
				&choirv1.ControlJobRequest{Name: "job", Action: "continue", Rounds: 2})
			s.must(err)
			s.serves(far, version, 5*time.Minute)
		}
	}, withChannels(800, 200))
}

func TestTheGateAnnouncesAndHoldsAnIncomparableModel(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 3, 1, 2, func(s *shops) {
		private := func(d *job.Description) {
			d.Rounds = 2
			d.Privacy.Epsilon = 4
			d.Privacy.Protect = "example"
		}
		s.train("plain", channels(8))
		// A private job does not compete with a plain release, but it does with a private one.
		if first, _ := s.train("first", channels(8), private); first.Release != 2 {
			s.t.Fatalf("released %d: %s", first.Release, first.Reason)
		}
		second, warnings := s.train("second", channels(8), private)
		if second.Held != 3 || !strings.Contains(warnings, "will be held") ||
			!strings.Contains(second.Reason, "cannot be compared with release 2") {
			s.t.Errorf("held %d: %s; %s", second.Held, second.Reason, warnings)
		}
	}, withChannels(800, 200))
}

// Two jobs that differ only in their seed, or in their family, are equally good.
func TestTheGateRarelyHoldsAnEquallyGoodModel(t *testing.T) {
	tier.Costly.Require(t)
	const seeds, maxHolds = 40, 2
	held := make([]bool, seeds)
	t.Run("seeds", func(t *testing.T) {
		for seed := range uint64(seeds) {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				rows := []int{100, 400, 2000}[seed%3]
				withShops(t, seed, 1, 2, func(s *shops) {
					s.train("first", channels(8), func(d *job.Description) { d.Seed = seed })
					second, _ := s.train("second", channels(8), func(d *job.Description) {
						d.Seed = seed + seeds
						if seed%2 == 1 {
							withTrees(d)
						}
					})
					held[seed] = second.Release != 2
					if held[seed] {
						s.t.Log(second.Reason)
					}
				}, withChannels(rows, rows/4))
			})
		}
	})
	holds := len(slices.DeleteFunc(held, func(h bool) bool { return !h }))
	t.Logf("%d of %d models were held", holds, seeds)
	if holds > maxHolds {
		t.Errorf("expected at most %d", maxHolds)
	}
}
