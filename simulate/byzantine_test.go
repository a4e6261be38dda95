package simulate

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate/attack"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// withAttack returns an experiment with 20 nodes, of which 4 may be Byzantine. Its examples are the
// rings data plus three zero features, which leave space for a backdoor trigger.
func withAttack(rule fedavg.RobustSettings, byzantine attack.Settings) Experiment {
	wide := func(s datasets.Set) datasets.Set {
		var x []float32
		for i := range s.Y {
			x = append(x, s.X[2*i], s.X[2*i+1], 0, 0, 0)
		}
		s.X, s.Input = x, []int{5}
		return s
	}
	x := small()
	x.Own.Data = &dataset.Dataset{Train: wide(rings(2000, 1)), Test: wide(rings(1100, 2))}
	x.Partition, x.Cohort = partition.Settings{Nodes: 20}, CohortSettings{}
	x.Rounds, x.Evaluation = 30, EvaluationSettings{Every: 30}
	x.Robust, x.Fleet.Liars = rule, byzantine
	return x
}

// rulesAgainstFour are rules that withstand 4 Byzantine nodes among 20 nodes.
var rulesAgainstFour = []fedavg.RobustSettings{
	{Rule: "median", F: 4}, {Rule: "trimmed-mean", F: 4}, {Rule: "krum", F: 4},
	{Rule: "multi-krum", F: 4}, {Rule: "bulyan", F: 4},
	{Rule: "geometric-median", F: 4}, {Rule: "centred-clipping", F: 4}, {Rule: "fltrust"},
	{Rule: "median", F: 4, Bucket: 2},
}

// normBound limits forged updates, but keeps them in the mean.
var normBound = fedavg.RobustSettings{Rule: "norm-bound", F: 4}

// Under each attack that has a floor, the accuracy of the plain mean falls below that floor. Under
// every attack, the robust rules keep an accuracy of at least 0.8, and the norm bound at least
// 0.75. With an honest fleet, all reach about 0.9.
func TestRulesHoldAgainstAttacks(t *testing.T) {
	tier.Costly.Require(t)
	for _, c := range []struct {
		attack.Settings
		floor float64
	}{
		{attack.Settings{Attack: "sign-flip", Nodes: 4, Scale: 5}, .3},
		{attack.Settings{Attack: "inner-product", Nodes: 4, Scale: 5}, .3},
		{attack.Settings{Attack: "gaussian", Nodes: 4, Scale: 10}, .8},
		{attack.Settings{Attack: "alie", Nodes: 4, Scale: 20}, .7}, // 0.51 to 0.66, by the seed
		{attack.Settings{Attack: "label-flip", Nodes: 4}, 0},
		{attack.Settings{Attack: "min-max", Nodes: 4}, 0},
		{attack.Settings{Attack: "mimic", Nodes: 4}, 0},
	} {
		for _, rule := range append([]fedavg.RobustSettings{{}, normBound}, rulesAgainstFour...) {
			t.Run(fmt.Sprintf("%s/%s%d", c.Attack, rule.Rule, rule.Bucket), func(t *testing.T) {
				r, err := Run(t.Context(), withAttack(rule, c.Settings), RunConfig{Seed: 3})
				if err != nil {
					t.Fatal(err)
				}
				switch a := r.Final.Accuracy; {
				case rule.Rule == "" && c.floor > 0 && !(a < c.floor):
					t.Errorf("the mean has %v, want less than %v: the attack does nothing", a, c.floor)
				case rule == normBound && a < .75, rule.Rule != "" && rule != normBound && a < .8:
					t.Errorf("accuracy %v, want at least .8, or .75 under the norm bound", a)
				}
				t.Logf("accuracy %.3f", r.Final.Accuracy)
			})
		}
	}
}

// If Byzantine nodes multiply their updates by five, the plain mean learns their backdoor without a
// visible loss of accuracy. Rules that select updates or values keep the backdoor out. Rules that
// only limit the size of updates do not, because honest examples are zero in the trigger's
// features, so no honest update counteracts the backdoor. With an honest fleet, the result has no
// backdoor metric.
func TestBackdoor(t *testing.T) {
	tier.Long.Require(t)
	byzantine := attack.Settings{Attack: "backdoor", Nodes: 4, Scale: 5, Target: 1}
	for _, rule := range append([]fedavg.RobustSettings{{}, normBound}, rulesAgainstFour...) {
		r, err := Run(t.Context(), withAttack(rule, byzantine), RunConfig{Seed: 3})
		if err != nil {
			t.Fatal(err)
		}
		success := *r.Final.Backdoor
		t.Logf("%s: accuracy %.3f, the backdoor %.3f", rule.Rule, r.Final.Accuracy, success)
		if r.Final.Accuracy < .75 {
			t.Errorf("%s: accuracy %v, want at least .75", rule.Rule, r.Final.Accuracy)
		}
		passes := rule.Rule == "" || rule.Rule == "geometric-median" || rule.Rule == "centred-clipping" ||
			rule.Rule == "norm-bound"
		if passes && success < .9 || !passes && success > .6 {
			t.Errorf("%s: the backdoor works for %v", rule.Rule, success)
		}
	}
	r, err := Run(t.Context(), withAttack(fedavg.RobustSettings{}, attack.Settings{}),
		RunConfig{Seed: 3})
	if err != nil || r.Final.Backdoor != nil {
		t.Errorf("%v, %v: a backdoor where nobody lies", r.Final.Backdoor, err)
	}
}

// Every attack runs with cohorts that may have no Byzantine node, gives the same model for any
// number of workers, and works with strategies that send more than one vector.
func TestEveryAttackRuns(t *testing.T) {
	for _, name := range attack.Attacks() {
		for _, strategy := range []string{"fedavg", "scaffold", "fednova"} {
			x := withAttack(fedavg.RobustSettings{Rule: "median"}, attack.Settings{Attack: name, Share: .2})
			x.Rounds, x.Cohort.Nodes, x.Strategy.Name = 4, 5, strategy
			if strategy == "fedavg" {
				x.Privacy.Clip = .5
			}
			digests := map[string]bool{}
			for _, workers := range []int{1, 3} {
				r, err := Run(t.Context(), x, RunConfig{Seed: 1, Workers: workers})
				if err != nil {
					t.Fatalf("%s, %s: %v", name, strategy, err)
				}
				digests[r.ModelDigest] = true
			}
			if len(digests) != 1 {
				t.Errorf("%s, %s: 1 and 3 workers make models %v", name, strategy, digests)
			}
		}
	}
}

// loudAttack sends NaN in one coordinate, and more than the grid allows in the others.
type loudAttack struct{ attack.Honest }

func (loudAttack) Forge(r *attack.Round) {
	for i, own := range r.Own {
		r.Sent[i] = make([]float64, len(own))
		for k := range own {
			r.Sent[i][k] = math.Inf(k%2*2 - 1)
		}
		r.Sent[i][0] = math.NaN()
	}
}

// silentAttack sends nothing.
type silentAttack struct{ attack.Honest }

func (silentAttack) Forge(r *attack.Round) { r.Sent[0] = []float64{} }

// Any values that a custom attack sends are converted into an update that a coordinator would
// accept. An update of the wrong length is an error.
func TestOwnAttack(t *testing.T) {
	tier.Long.Require(t)
	x := withAttack(fedavg.RobustSettings{Rule: "krum", F: 4}, attack.Settings{Nodes: 4})
	x.Own.Attack = loudAttack{}
	r, err := Run(testseed.Context(t), x, RunConfig{Seed: 3})
	if err != nil || r.Final.Accuracy < .8 {
		t.Errorf("accuracy %v, %v", r.Final.Accuracy, err)
	}
	x.Own.Attack = silentAttack{}
	for _, fidelity := range []Fidelity{Math, System} {
		if _, err := Run(testseed.Context(t), x, RunConfig{Seed: 3, Fidelity: fidelity}); err == nil ||
			!strings.Contains(err.Error(), "the attack produced 0 coordinates; expected 147") {
			t.Errorf("%v, want a refusal of nothing", err)
		}
	}
	x.Fleet.Liars.Attack = "mimic"
	if _, err := Run(testseed.Context(t), x, RunConfig{Seed: 3}); err == nil ||
		!strings.Contains(err.Error(),
			`fleet: liars: attack is "mimic", but the experiment also has a custom attack`) {
		t.Errorf("%v, want a refusal of two attacks", err)
	}
}

// Invalid combinations of rules and attacks are rejected before the first round, and the error
// suggests an alternative.
func TestRobustExperimentsAreRefused(t *testing.T) {
	four := attack.Settings{Attack: "mimic", Nodes: 4}
	for _, c := range []struct {
		rule      fedavg.RobustSettings
		byzantine attack.Settings
		change    func(x *Experiment)
		want      string
	}{
		{fedavg.RobustSettings{Rule: "krum", F: 9}, four, nil,
			": krum with f = 9 needs 21 updates but gets only 20; set f to at most 8, or use 21 updates"},
		{fedavg.RobustSettings{Rule: "bulyan", F: 4}, four, func(x *Experiment) { x.Cohort.Nodes = 18 },
			": bulyan with f = 4 needs 19 updates but gets only 18; set f to at most 3, " +
				"or use 19 updates"},
		{fedavg.RobustSettings{Rule: "krum", F: 4, Bucket: 2}, four, nil,
			": 20 updates in buckets of 2: krum with f = 4 needs 11 updates but gets only 10"},
		{fedavg.RobustSettings{Rule: "krum", F: 8}, four, func(x *Experiment) { x.Fleet.Dropout = .2 },
			"robust: krum with f = 8 needs 19 updates but gets only 16"},
		{fedavg.RobustSettings{Rule: "fltrust", Root: 1001}, four, nil,
			"robust: root is 1001; expected at most 1000, which is half of the examples"},
		{fedavg.RobustSettings{Rule: "fltrust"}, four,
			func(x *Experiment) { x.Strategy.Name = "scaffold" },
			"robust rule fltrust needs updates that do not depend on state kept by a node"},
		{fedavg.RobustSettings{}, attack.Settings{Attack: "mimic"}, nil,
			"fleet: liars: 0 of 20 nodes would be Byzantine; set nodes or share to select 1 to 19 Byzantine nodes"},
		{fedavg.RobustSettings{}, attack.Settings{Attack: "backdoor", Nodes: 4, Target: 3}, nil,
			"fleet: liars: target is 3; expected a class from 0 to 2"},
	} {
		x := withAttack(c.rule, c.byzantine)
		if c.change != nil {
			c.change(&x)
		}
		if _, err := Run(t.Context(), x, RunConfig{}); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
}

// Rounds with too few updates for the rule are skipped, and the reason is reported. One or two of
// the 20 nodes drop out in each round.
func TestRuleMissesUpdates(t *testing.T) {
	x := withAttack(fedavg.RobustSettings{Rule: "krum", F: 8},
		attack.Settings{Attack: "sign-flip", Nodes: 4})
	x.Fleet.Dropout = .07
	r, err := Run(t.Context(), x, RunConfig{Seed: 3})
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Skipped) == 0 || len(r.Skipped) == 30 ||
		!strings.Contains(r.Skipped[0].Reason, "krum with f = 8 needs 19 updates but gets only") {
		t.Errorf("%d of 30 rounds were skipped: %+v", len(r.Skipped), r.Skipped)
	}
}

// A snapshot includes the state of centred clipping.
func TestRuleRemembersOverABreak(t *testing.T) {
	x := withAttack(fedavg.RobustSettings{Rule: "centred-clipping", F: 4},
		attack.Settings{Attack: "alie", Nodes: 4})
	x.Rounds = 6
	var middle strings.Builder
	whole, err := Run(t.Context(), x, RunConfig{Seed: 5, Keep: func(s *Snapshot) error {
		if s.Round == 3 {
			_, err := s.WriteTo(&middle)
			return err
		}
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	start, err := ReadSnapshot(strings.NewReader(middle.String()))
	if err != nil {
		t.Fatal(err)
	}
	rest, err := Run(t.Context(), x, RunConfig{Seed: 5, Start: start})
	if err != nil || rest.ModelDigest != whole.ModelDigest {
		t.Errorf("%s after a break, %v, want %s", rest.ModelDigest, err, whole.ModelDigest)
	}
}

// The server's trusted examples are removed from the nodes' data.
func TestRootIsKeptFromNodes(t *testing.T) {
	trial, err := newTrial(withAttack(fedavg.RobustSettings{Rule: "fltrust", Root: 150},
		attack.Settings{}), RunConfig{Seed: 2})
	if err != nil {
		t.Fatal(err)
	}
	seen := map[int32]int{}
	for _, part := range append(trial.parts, trial.rootData) {
		for _, e := range part {
			seen[e]++
		}
	}
	if len(trial.rootData) != 150 || len(seen) != 2000 {
		t.Errorf("%d of %d examples are the server's, want 150 of 2000", len(trial.rootData), len(seen))
	}
	for e, n := range seen {
		if n != 1 {
			t.Errorf("example %d has %d holders", e, n)
		}
	}
}

// Twelve of twenty nodes are Byzantine, and FLTrust withstands them using the server's 100 trusted
// examples.
func TestFLTrustHoldsAgainstMost(t *testing.T) {
	r, err := Run(t.Context(), withAttack(fedavg.RobustSettings{Rule: "fltrust"},
		attack.Settings{Attack: "sign-flip", Nodes: 12, Scale: 5}), RunConfig{Seed: 3})
	if err != nil || r.Final.Accuracy < .8 {
		t.Errorf("accuracy %v, %v, want at least .8", r.Final.Accuracy, err)
	}
}

// The grid of rules and attacks is complete, its names are unique, and each of its experiments can
// start.
func TestRobustBuiltins(t *testing.T) {
	names := map[string]bool{}
	for _, b := range robustBuiltins() {
		names[b.Name] = true
		x := b.Experiment
		x.Own.Data = &dataset.Dataset{Train: rings(4000, 1), Test: rings(10, 2)}
		// With an alpha of 0.1, some nodes would get no examples from this small data set.
		x.Partition.Alpha = max(x.Partition.Alpha, 1)
		if x.Partition.Kind == "iid" {
			x.Partition.Alpha = 0
		}
		if _, err := newTrial(x, RunConfig{}); err != nil {
			t.Errorf("%s: %v", b.Name, err)
		}
	}
	if want := 2 * 11 * 9; len(names) != want || !names["robust-krum-alie"] ||
		!names["robust-bucketing-mimic-dir"] || !names["robust-mean-none"] {
		t.Errorf("%d names, want %d", len(names), want)
	}
}
