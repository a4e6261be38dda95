package simulate

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate/attack"
)

// asyncWithAttack returns an asynchronous experiment with 20 nodes of different speeds. Ten nodes
// train at a time, and 4 may be Byzantine.
func asyncWithAttack(strategy string, byzantine attack.Settings) Experiment {
	x := withAttack(fedavg.RobustSettings{}, byzantine)
	x.Strategy = fedavg.StrategySettings{Name: strategy}
	x.Cohort.Nodes, x.Fleet.Speed = 10, SpeedSettings{Examples: 10, Spread: 1}
	return x
}

// scales holds the attack strengths that these tests use instead of the defaults.
var scales = map[string]float64{"sign-flip": 5, "inner-product": 5, "gaussian": 10, "alie": 20,
	"backdoor": 5}

// Every attack produces different models from an honest fleet. Even with drop-outs, stragglers,
// nightly downtime and clipped updates, the models are the same for any number of workers and after
// resuming the run.
func TestEveryAttackChangesAsynchronousRuns(t *testing.T) {
	tier.Costly.Require(t)
	for _, strategy := range []string{"fedbuff", "fedasync"} {
		honest := asyncWithFailures(strategy, attack.Settings{})
		want, _ := digests(t, honest, RunConfig{Seed: 4})
		for _, name := range attack.Attacks() {
			if strategy == "fedasync" && !slices.Contains(attack.Alone(), name) {
				continue // see TestBufferOfOne
			}
			t.Run(strategy+"/"+name, func(t *testing.T) {
				x := asyncWithFailures(strategy, attack.Settings{Attack: name, Share: .3, Scale: scales[name]})
				one, _ := digests(t, x, RunConfig{Seed: 4, Workers: 1})
				if len(one) != x.Rounds || one[len(one)-1] == want[len(want)-1] {
					t.Fatalf("%d steps of %d, and the model of an honest fleet: %v", len(one), x.Rounds,
						one[len(one)-1] == want[len(want)-1])
				}
				for _, workers := range []int{2, 4} {
					if several, _ := digests(t, x, RunConfig{Seed: 4, Workers: workers}); !slices.Equal(several,
						one) {
						t.Errorf("%d workers make other models than one", workers)
					}
				}
				checkResumed(t, x, one)
			})
		}
	}
}

// asyncWithFailures returns a short asynchronous experiment with Byzantine nodes, failures and
// nightly downtime.
func asyncWithFailures(strategy string, byzantine attack.Settings) Experiment {
	x := asyncWithAttack(strategy, byzantine)
	x.Rounds, x.Evaluation.Every, x.Strategy.Buffer = 6, 1, 0
	if strategy == "fedbuff" {
		x.Strategy.Buffer = 5
	} else {
		x.Rounds = 20
	}
	x.Local.Epochs, x.Privacy.Clip = 2, .5
	x.Fleet.Dropout, x.Fleet.Stragglers, x.Fleet.Partial = .1, .3, true
	x.Fleet.Availability = AvailabilitySettings{Day: .6, Night: .9}
	return x
}

// checkResumed resumes the run from every second snapshot, after writing and rereading the
// snapshot, and compares the models.
func checkResumed(t *testing.T, x Experiment, want []string) {
	t.Helper()
	var kept [][]byte
	_, err := Run(t.Context(), x, RunConfig{Seed: 4, Keep: func(s *Snapshot) error {
		var b bytes.Buffer
		_, err := s.WriteTo(&b)
		kept = append(kept, b.Bytes())
		return err
	}})
	if err != nil || len(kept) != len(want)-1 {
		t.Fatalf("%d snapshots: %v", len(kept), err)
	}
	for i := 0; i < len(kept); i += 2 {
		s, err := ReadSnapshot(bytes.NewReader(kept[i]))
		if err != nil {
			t.Fatal(err)
		}
		if again, _ := digests(t, x, RunConfig{Seed: 4, Start: s}); !slices.Equal(again, want) {
			t.Errorf("cut after step %d the run comes to other models", i+1)
		}
	}
}

// With an honest fleet, FedBuff with the mean and FedAsync reach an accuracy of 0.8 on the rings
// data (see TestAsynchronousLearns). Under each of these attacks by 4 of 20 nodes, their accuracy
// stays below floor.
func TestAsynchronousMeanFalls(t *testing.T) {
	for _, c := range []struct {
		strategy, attack string
		floor            float64
	}{
		{"fedbuff", "", 1}, {"fedasync", "", 1},
		{"fedbuff", "sign-flip", .6}, {"fedbuff", "inner-product", .6}, {"fedbuff", "gaussian", .8},
		{"fedbuff", "alie", .8},
		{"fedasync", "sign-flip", .6}, {"fedasync", "gaussian", .8},
	} {
		byzantine := attack.Settings{}
		if c.attack != "" {
			byzantine = attack.Settings{Attack: c.attack, Nodes: 4, Scale: scales[c.attack]}
		}
		x := asyncWithAttack(c.strategy, byzantine)
		x.Rounds = map[string]int{"fedbuff": 40, "fedasync": 400}[c.strategy]
		x.Evaluation.Every = x.Rounds
		r, err := Run(t.Context(), x, RunConfig{Seed: 3})
		if err != nil {
			t.Fatal(err)
		}
		a := r.Final.Accuracy
		if c.attack == "" && a < .8 || c.attack != "" && a >= c.floor {
			t.Errorf("%s, %s: accuracy %.3f, want at least .8 of the honest, and less than %v otherwise",
				c.strategy, c.attack, a, c.floor)
		}
		t.Logf("%s, %s: accuracy %.3f", c.strategy, c.attack, a)
	}
}

// A backdoor attack succeeds in asynchronous runs without visibly lowering the accuracy.
func TestAsynchronousBackdoor(t *testing.T) {
	for strategy, rounds := range map[string]int{"fedbuff": 40, "fedasync": 400} {
		x := asyncWithAttack(strategy, attack.Settings{Attack: "backdoor", Nodes: 4, Scale: 5, Target: 1})
		x.Rounds, x.Evaluation.Every = rounds, rounds
		r, err := Run(t.Context(), x, RunConfig{Seed: 3})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: accuracy %.3f, the backdoor %.3f", strategy, r.Final.Accuracy, *r.Final.Backdoor)
		if r.Final.Accuracy < .7 || *r.Final.Backdoor < .8 {
			t.Errorf("%s: accuracy %v, want at least .7; the backdoor works for %v, want at least .8",
				strategy, r.Final.Accuracy, *r.Final.Backdoor)
		}
	}
}

// With two Byzantine nodes in twenty, FedBuff with a robust rule and a buffer of 19 keeps an
// accuracy of at least 0.75, while FedBuff with the mean falls below 0.6. The nodes have similar
// speeds, because a fast Byzantine node would appear in a buffer more often than any of these rules
// can tolerate.
func TestAsynchronousRulesHold(t *testing.T) {
	tier.Costly.Require(t)
	for _, name := range []string{"sign-flip", "inner-product"} {
		for _, rule := range append([]fedavg.RobustSettings{{}, normBound}, rulesAgainstFour...) {
			if rule.Rule == "fltrust" {
				continue // see TestAsynchronousRefusals
			}
			x := asyncWithAttack("fedbuff", attack.Settings{Attack: name, Nodes: 2, Scale: 10})
			x.Robust, x.Strategy.Buffer, x.Cohort.Nodes = rule, 19, 20
			x.Rounds, x.Evaluation.Every, x.Fleet.Speed.Spread = 40, 40, .1
			r, err := Run(t.Context(), x, RunConfig{Seed: 3})
			if err != nil {
				t.Fatal(err)
			}
			a := r.Final.Accuracy
			t.Logf("%s, %s: accuracy %.3f", name, rule.Rule, a)
			if rule.Rule == "" && a >= .6 || rule.Rule != "" && a < .75 {
				t.Errorf("%s, %s: accuracy %.3f, want less than .6 of the mean, and at least .75 of a rule",
					name, rule.Rule, a)
			}
		}
	}
}

// Robust rules give the same models for any number of workers and after resuming. The test covers a
// stateful rule, a randomised rule and a rule that is neither, each with and without Byzantine
// nodes.
func TestAsynchronousRulesAreReproducible(t *testing.T) {
	tier.Long.Require(t)
	for _, rule := range []fedavg.RobustSettings{{Rule: "centred-clipping", F: 2, Radius: .1},
		{Rule: "median", F: 1, Bucket: 2}, {Rule: "krum", F: 1}} {
		for _, byzantine := range []attack.Settings{{}, {Attack: "min-max", Share: .2}} {
			x := asyncWithFailures("fedbuff", byzantine)
			x.Robust = rule
			one, _ := digests(t, x, RunConfig{Seed: 4, Workers: 1})
			for _, workers := range []int{2, 4} {
				if several, _ := digests(t, x, RunConfig{Seed: 4, Workers: workers}); !slices.Equal(several,
					one) {
					t.Errorf("%s: %d workers make other models than one", rule.Rule, workers)
				}
			}
			checkResumed(t, x, one)
		}
	}
}

// countingAttack counts the updates that an attack sees in a buffer.
type countingAttack struct {
	attack.Honest
	seen *[][2]int
}

func (w countingAttack) Forge(r *attack.Round) {
	*w.seen = append(*w.seen, [2]int{len(r.Honest), len(r.Own)})
}

// Byzantine nodes see all updates in their buffer and no others. The attack is not called for a
// buffer without a Byzantine node. With a buffer size of 1, a custom attack sees no other updates.
func TestByzantineNodesSeeTheirBuffer(t *testing.T) {
	for strategy, size := range map[string]int{"fedbuff": 7, "fedasync": 1} {
		var seen [][2]int
		x := asyncWithAttack(strategy, attack.Settings{Nodes: 4})
		x.Own.Attack, x.Rounds = countingAttack{seen: &seen}, 30
		if strategy == "fedbuff" {
			x.Strategy.Buffer = size
		}
		if _, err := Run(t.Context(), x, RunConfig{Seed: 2, Workers: 2}); err != nil {
			t.Fatal(err)
		}
		byzantine := 0
		for _, s := range seen {
			if s[0]+s[1] != size || s[1] == 0 {
				t.Errorf("%s: %d honest and %d liars, want %d in all and a liar", strategy, s[0], s[1], size)
			}
			byzantine += s[1]
		}
		if len(seen) == 0 || len(seen) > x.Rounds || byzantine == 30*size {
			t.Errorf("%s: liars forge in %d of %d steps, %d updates", strategy, len(seen), x.Rounds, byzantine)
		}
	}
}

// An attack that depends on other updates is rejected if the buffer size is 1, and the error names
// the alternatives.
func TestBufferOfOne(t *testing.T) {
	const want = "needs other updates in the buffer, but the buffer holds only one update; use one of " +
		"backdoor, gaussian, label-flip, sign-flip, or use fedbuff with a buffer of at least 2"
	for _, name := range attack.Attacks() {
		for _, strategy := range []string{"fedasync", "fedbuff"} {
			x := asyncWithAttack(strategy, attack.Settings{Attack: name, Nodes: 4})
			x.Rounds = 2
			if strategy == "fedbuff" {
				x.Strategy.Buffer = 1
			}
			_, err := Run(t.Context(), x, RunConfig{Seed: 1})
			if alone := slices.Contains(attack.Alone(), name); alone && err != nil || !alone &&
				(err == nil || !strings.Contains(err.Error(), name+" "+want)) {
				t.Errorf("%s, %s: %v", strategy, name, err)
			}
		}
	}
	x := asyncWithAttack("fedbuff", attack.Settings{Nodes: 4})
	x.Own.Attack = silentAttack{}
	if _, err := Run(t.Context(), x, RunConfig{Seed: 3}); err == nil ||
		!strings.Contains(err.Error(), "the attack produced 0 coordinates; expected 147") {
		t.Errorf("%v, want a refusal of nothing", err)
	}
}
