package federation

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// returns has a label of the given kind that depends on the columns a and b.
func returns(kind schemas.Kind) *schemas.Schema {
	label := schemas.Column{Name: "returned", Kind: kind, Required: true}
	switch kind {
	case schemas.Category:
		label.Categories = []string{"no", "partly", "fully"}
	case schemas.Numeric:
		label.Max = 1000
	}
	return &schemas.Schema{Name: "tills", Unit: "receipt", Label: "returned",
		Columns: []schemas.Column{
			{Name: "a", Kind: schemas.Numeric, Max: 10}, {Name: "b", Kind: schemas.Numeric,
				Max: 10}, label}}
}

// returnRows returns n rows in which the label depends on b with the given slope.
func returnRows(rng *rand.Rand, kind schemas.Kind, n int, slope float64) (rows []schemas.Row) {
	for range n {
		a, b := 10*rng.Float64(), 10*rng.Float64()
		z := .6*(a-5) + slope*(b-5)
		noise := math.Log(1/rng.Float64() - 1)
		var label float64
		switch kind {
		case schemas.Numeric:
			label = 500 + 20*z + noise
		case schemas.Category:
			label = min(max(math.Round((z+noise)/3+1), 0), 2)
		default:
			label = min(max(math.Ceil(z+noise), 0), 1)
		}
		rows = append(rows, schemas.Row{a, b, label})
	}
	return rows
}

func withReturns(kind schemas.Kind, rows int, slope float64) func(*shops, *FederationConfig) {
	return func(s *shops, cfg *FederationConfig) {
		cfg.Schema = returns(kind)
		for i := range cfg.Parts {
			n := rows * (2 + i%3) / 3
			cfg.Parts[i] = datasets.Parts{Train: returnRows(s.rng, kind, n, slope),
				Validation: returnRows(s.rng, kind, n/4, slope), Held: returnRows(s.rng, kind, 1, slope)}
		}
	}
}

func (s *shops) addReturns(name string, rows int, slope float64) {
	kind := s.cfg.Schema.LabelColumn().Kind
	s.importPart(name, store.Train, returnRows(s.rng, kind, rows, slope))
	s.importPart(name, store.Validation, returnRows(s.rng, kind, rows/4, slope))
}

func smallNetwork(d *job.Description) {
	d.Architecture = model.Architecture{Name: "mlp", Hidden: []int{8}}
	d.Personalise = new(false)
	d.Student = model.Architecture{Name: "none"}
}

// submitNetwork submits a small network as choir job submit does.
func (s *shops) submitNetwork(schema *schemas.Schema, changes ...func(*job.Description)) {
	s.t.Helper()
	spec := s.recurring(schema, slices.Insert(changes, 0, smallNetwork)...)
	spec.Differences = jobspec.CanUseDifferences(spec)
	s.send(&choirv1.SubmitJobRequest{Spec: spec})
}

// endedRun waits until a job has ended the run with the given number, and returns it.
func (s *shops) endedRun(name string, number uint64) (run *choirv1.RunStatus) {
	s.t.Helper()
	s.until(fmt.Sprint("the end of run ", number, " of ", name), 15*time.Minute, func() bool {
		time.Sleep(5 * time.Second) // each call needs a handshake
		status, err := s.Operator().GetJob(s.t.Context(), &choirv1.GetJobRequest{Name: name, Runs: 100})
		s.must(err)
		if uint64(len(status.Runs)) < number {
			return false
		}
		run = status.Runs[number-1]
		return run.Outcome != "running" && run.Outcome != "queued"
	})
	return run
}

// switchOn starts a stopped node.
func (s *shops) switchOn(name string) { s.restart(name, false, 0) }

// In each period, a third of the nodes is off, and another node fails in one step of a round. Three
// nodes join later, and one is lost.
func TestAMaskedNetworkReleasesWhileNodesComeAndGo(t *testing.T) {
	tier.Costly.Require(t)
	const periods = 11
	withShops(t, 1, 1, 15, func(s *shops) {
		fleet, waiting := slices.Clone(s.Nodes()[:12]), s.Nodes()[12:]
		for _, name := range waiting {
			s.takeOffline(name)
		}
		s.submitNetwork(s.cfg.Schema, withMasks, func(d *job.Description) {
			d.Every = 5 * time.Minute
			d.Rounds = 4
		})
		runs := s.endedRun("job", 1).Number
		outcomes := map[string]int{}
		for period := 1; period <= periods; period++ {
			switch period {
			case 2, 4, 6:
				fleet = append(fleet, waiting[period/2-1])
				s.switchOn(waiting[period/2-1])
			case 7:
				s.takeOffline(fleet[0])
				fleet = fleet[1:]
			}
			s.rng.Shuffle(len(fleet), func(i, j int) { fleet[i], fleet[j] = fleet[j], fleet[i] })
			off, on := slices.Clone(fleet[:len(fleet)/3]), fleet[len(fleet)/3:]
			for _, name := range off {
				s.takeOffline(name)
			}
			for _, name := range on {
				s.addReturns(name, 120, .12*float64(period))
			}
			failed := s.failOnce(on[0], maskedSteps[period%len(maskedSteps)], uint64(period%5))
			run := s.endedRun("job", runs+1)
			outcomes[run.Outcome]++
			if int(run.Parties) < len(on)-1 || !failed() {
				s.t.Errorf("period %d with %d nodes: %s with %d: %s", period, len(on), run.Outcome, run.Parties,
					run.Reason)
			}
			if alerts := s.overview().Concerns; len(alerts) > 0 &&
				strings.Contains(fmt.Sprint(alerts), "set") {
				s.t.Errorf("period %d: %v", period, alerts)
			}
			runs = s.afterTrials(run.Number)
			for _, name := range off {
				s.switchOn(name)
			}
		}
		// A run loses if its model is no better than the served one.
		if outcomes["released"]+outcomes["lost"] < periods || outcomes["released"] < 2*outcomes["lost"] {
			s.t.Error(outcomes)
		}
		for _, name := range s.Nodes() {
			if !slices.Contains(fleet, name) {
				s.switchOn(name)
			}
		}
		if slices.ContainsFunc(s.records(), func(r audit.Record) bool {
			c, ok := r.(*audit.JobControlled)
			return ok && c.Action == audit.ActionRegroup
		}) {
			s.t.Error("the job was regrouped")
		}
	}, withReturns(schemas.Boolean, 300, 0))
}

// failOnce cuts a node's connection when it reaches a step, after `skip` rounds. The result reports
// whether that has happened.
func (s *shops) failOnce(name, step string, skip uint64) (failed func() bool) {
	reached := make(chan struct{}, 1<<10)
	s.onStep(func(m moment) {
		if m.node != name || m.step != step {
			return
		}
		reached <- struct{}{}
		if uint64(len(reached)) == skip+1 {
			s.lines[name].Cut(time.Minute)
		}
	})
	return func() bool { return uint64(len(reached)) > skip }
}

// afterTrials waits for the trials that follow a run, and returns the number of the last run.
func (s *shops) afterTrials(run uint64) uint64 {
	var status *choirv1.JobStatus
	s.until("a rest", 10*time.Minute, func() bool {
		time.Sleep(5 * time.Second)
		var err error
		status, err = s.Operator().GetJob(s.t.Context(), &choirv1.GetJobRequest{Name: "job", Runs: 1})
		s.must(err)
		return status.State == "resting"
	})
	return max(run, status.Runs[0].Number)
}

// Each seed has a masked and a plain federation with the same rows. After a first release, the rows
// that arrive follow another slope, which may be too small to matter.
func TestAMaskedNetworkDecidesLikeAPlainOne(t *testing.T) {
	tier.Soak.Require(t)
	const seeds, maxDifferent = 40, 4
	var outcomes [seeds][2]string
	t.Run("seeds", func(t *testing.T) {
		for seed := range uint64(seeds) {
			kind := []schemas.Kind{schemas.Boolean, schemas.Numeric, schemas.Boolean,
				schemas.Category}[seed%4]
			for i, updates := range []string{"plain", "masked"} {
				t.Run(fmt.Sprint(seed, updates), func(t *testing.T) {
					withShops(t, seed, 1, 4, func(s *shops) {
						s.submitNetwork(s.cfg.Schema, func(d *job.Description) {
							d.Privacy.Updates = updates
							d.Seed = seed
							d.Every = 3 * time.Minute
							d.Rounds = 8
						})
						first := s.endedRun("job", 1)
						runs := s.afterTrials(1)
						s.takeOffline(NodeName(3)) // the only fixed set is now incomplete
						s.changeReturns(seed)
						second := s.endedRun("job", runs+1)
						outcomes[seed][i] = first.Outcome + ", " + second.Outcome
						s.switchOn(NodeName(3))
					}, withReturns(kind, 400, .3))
				})
			}
		}
	})
	different, counts := 0, map[string]int{}
	for seed, pair := range outcomes {
		counts[pair[0]]++
		if pair[0] != pair[1] {
			different++
			t.Logf("seed %d: plain %s; masked %s", seed, pair[0], pair[1])
		}
	}
	t.Logf("%d of %d decisions differ; plain: %v", different, seeds, counts)
	released := counts["released, released"]
	if different > maxDifferent || min(released, seeds-released) < seeds/8 {
		t.Errorf("expected at most %d, and runs with and without a release", maxDifferent)
	}
}

// changeReturns adds rows at the first three nodes. Depending on the seed, they are like the
// earlier ones, follow a new slope, or have a wrong slope in their training split.
func (s *shops) changeReturns(seed uint64) {
	kind := s.cfg.Schema.LabelColumn().Kind
	slopes := [][2]float64{{.3, .3}, {.6, .6}, {0, .3}, {.4, .4}, {-.3, .3}}[seed/4%5]
	for _, name := range s.Nodes()[:3] {
		s.importPart(name, store.Train, returnRows(s.rng, kind, 200, slopes[0]))
		s.importPart(name, store.Validation, returnRows(s.rng, kind, 50, slopes[1]))
	}
}

// A job without the column b is clearly worse. No fixed set is complete when it is evaluated.
func TestTheGateHoldsAWorseMaskedNetwork(t *testing.T) {
	tier.Costly.Require(t)
	for _, kind := range []schemas.Kind{schemas.Boolean, schemas.Category, schemas.Numeric} {
		t.Run(string(kind), func(t *testing.T) {
			withShops(t, 1, 1, 4, func(s *shops) {
				named := func(name string) func(*job.Description) {
					return func(d *job.Description) {
						d.Name = name
						d.Every = 0
						d.Rounds = 12
					}
				}
				s.submitNetwork(s.cfg.Schema, withMasks, named("first"))
				if run := s.endedRun("first", 1); run.Release != 1 || run.Standing.GetScorecard() == nil {
					s.t.Fatal(run)
				}
				narrow := returns(kind)
				narrow.Columns = slices.Delete(narrow.Columns, 1, 2)
				stopped := s.stopAt(moment{NodeName(3), "second", 2, "input"}, false)
				s.submitNetwork(narrow, withMasks, named("second"))
				<-stopped
				run := s.endedRun("second", 1)
				if run.Outcome != "held" || !strings.Contains(run.Reason,
					"worse than release 1: within nodes") {
					s.t.Error(run)
				}
				s.t.Log(run.Reason)
				s.switchOn(NodeName(3))
			}, withReturns(kind, 800, .6))
		})
	}
}

// A release that no complete set has measured shows the metrics of the last one that was. A run
// from scratch keeps its statistics.
func TestAMaskedNetworkWithoutACompleteSet(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 2, 1, 4, func(s *shops) {
		s.submitNetwork(s.cfg.Schema, withMasks, func(d *job.Description) {
			d.Every = 3 * time.Minute
			d.Rounds = 100
			d.StopEarly = job.StopEarly{Patience: 3, MinGain: .002}
			d.Release = "best"
		})
		first := s.endedRun("job", 1)
		if early := s.job("job"); first.Trained >= 100 || early.BestRound == 0 {
			s.t.Errorf("%d rounds, the best of which is %d", first.Trained, early.BestRound)
		}
		runs := s.afterTrials(1)
		for _, name := range s.Nodes() { // enough new rows for a run from scratch
			s.addReturns(name, 800, .6)
		}
		runs = s.afterTrials(s.endedRun("job", runs+1).Number)
		measured := s.job("job")
		s.takeOffline(NodeName(3))
		var kept bool
		for i := 0; i < 8 && !kept; i++ { // every seventh run starts from scratch
			for _, name := range s.Nodes()[:3] {
				s.addReturns(name, 200, 1.5)
			}
			runs = s.afterTrials(s.endedRun("job", runs+1).Number)
			kept = kept || s.job("job").Plan.GetNewWeights()
		}
		now := s.job("job")
		if !kept || statisticsRounds(now) != statisticsRounds(measured) || now.FailedRuns > 0 {
			s.t.Errorf("new weights: %v; %d statistics rounds; %s", kept, statisticsRounds(now), now.Reason)
		}
		if now.Release <= measured.Release || now.Standing.GetMeasuredRelease() != measured.Release ||
			now.Standing.MeasuredMs == 0 || !strings.Contains(s.headline(), " of 20") {
			s.t.Errorf("release %d after %d: %v; %s", now.Release, measured.Release, now.Standing,
				s.headline())
		}
		s.switchOn(NodeName(3))
	}, withReturns(schemas.Boolean, 400, 0))
}

// Two of four nodes fail after the sum of differences may have been unmasked.
func TestAFailedSumOfDifferencesIsRetried(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 3, 1, 4, func(s *shops) {
		// Wait for the evaluation round by its number. A node misses the step in an earlier round if
		// the three others have finished it.
		for _, name := range []string{NodeName(0), NodeName(1)} {
			cut := sync.OnceFunc(func() {
				s.lines[name].Cut(time.Minute)
				time.Sleep(time.Millisecond) // virtual time passes only once the connections are closed
			})
			s.onStep(func(m moment) {
				if m == (moment{name, "job", 4, "unmask"}) {
					cut()
				}
			})
		}
		s.submitNetwork(s.cfg.Schema, withMasks, func(d *job.Description) {
			d.Every = 0
			d.Rounds = 3
			d.Duration = new(20 * time.Second)
		})
		run := s.endedRun("job", 1)
		last := s.job("job").Rounds
		if r := last[len(last)-1]; run.Release != 1 || r.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE ||
			r.Attempt < 2 {
			s.t.Error(run, r)
		}
	}, withReturns(schemas.Boolean, 400, .3))
}

func TestAMaskedJobMakesItsOwnBacktest(t *testing.T) {
	tier.Costly.Require(t)
	for name, change := range map[string]func(*job.Description){
		"trees":   treesOf(40),
		"network": func(d *job.Description) { d.Rounds = 20 },
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				s.importShift(10)
				// In a recurring job, a trial on the shifted rows would race with the check of
				// release 1.
				req := s.fromFiles(impersonal, withMasks, change,
					func(d *job.Description) { d.Every = 0 })
				req.Spec.Differences = jobspec.CanUseDifferences(req.Spec)
				req.WantsBacktest = true
				s.send(req)
				s.wantShiftMeasured()
			}, withoutHistory)
		})
	}
}

// Two of five nodes have no validation rows, so a group of all five would have to send zeros.
func TestNodesWithoutValidationRowsBlockNoMaskedRelease(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 4, 1, 5, func(s *shops) {
		s.submitNetwork(s.cfg.Schema, withMasks, func(d *job.Description) { d.Every = 0 })
		if run := s.endedRun("job", 1); run.Release != 1 {
			s.t.Error(run)
		}
	}, withReturns(schemas.Boolean, 400, .3), func(_ *shops, cfg *FederationConfig) {
		cfg.Parts[3].Validation = nil
		cfg.Parts[4].Validation = nil
	})
}

// With 70 nodes, there are two groups. A variant without nine tenths of its weights fails its gate.
func TestDifferencesAreSummedOverGroups(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 5, 1, 70, func(s *shops) {
		s.submitNetwork(s.cfg.Schema, withMasks, func(d *job.Description) {
			d.Every = 0
			d.Rounds = 2
			d.Prune = 90
		})
		s.endedRun("job", 1)
		rounds := s.job("job").Rounds
		if r := rounds[2]; len(r.Masking.Groups) != 2 || r.Evaluation.Nodes != 70 ||
			r.Evaluation.Examples != 0 {
			s.t.Error(r)
		}
		published := map[string]bool{}
		for _, v := range s.newestRecord().Variants {
			published[v.Name] = v.Published
		}
		if !published["float32"] || !published["int8"] || published["pruned-int8"] {
			s.t.Error(published)
		}
	}, withReturns(schemas.Boolean, 120, .3))
}

// A stored job waits for its set. An update ends that, but a restart still needs new statistics.
func TestAStoredMaskedJobAdoptsDifferences(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 6, 1, 4, func(s *shops) {
		s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, smallNetwork, withMasks)})
		runs := s.afterTrials(s.endedRun("job", 1).Number)
		s.takeOffline(NodeName(3))
		s.untilReason(5*time.Minute, NodeName(3), "fixed sets")
		next := s.recurring(s.cfg.Schema, smallNetwork, withMasks)
		next.Differences = true
		if update := s.send(&choirv1.SubmitJobRequest{Update: next}); len(update.Changes) != 1 {
			s.t.Error(update)
		}
		if run := s.endedRun("job", runs+1); run.Parties != 3 || run.Outcome == "failed" {
			s.t.Error(run)
		}
		before := statisticsRounds(s.job("job"))
		s.send(&choirv1.SubmitJobRequest{Update: next, Restart: true})
		s.untilReason(5*time.Minute, NodeName(3), "fixed sets")
		time.Sleep(time.Minute)
		s.switchOn(NodeName(3))
		s.until("new statistics", 5*time.Minute, func() bool {
			time.Sleep(5 * time.Second)
			return statisticsRounds(s.job("job")) > before
		})
		if status := s.job("job"); status.FailedRuns > 0 {
			s.t.Error(status.Reason)
		}
	}, withReturns(schemas.Boolean, 400, .3))
}
