package sweep

import (
	"context"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
)

// resumable returns a small run of 3 rounds, with the given space-separated overrides.
func resumable(t *testing.T, overrides string) RunConfig {
	x := simulate.Experiment{Name: "x", Rounds: 3, Seeds: []uint64{1}}
	for o := range strings.FieldsSeq("data.name=shop data.examples=2000 data.users=20 " +
		"partition.nodes=4 architecture.name=logistic " + overrides) {
		if err := yamlfile.Set("--set", o, &x); err != nil {
			t.Fatal(err)
		}
	}
	return RunConfig{Experiment: x, Fidelity: simulate.Math, Dir: t.TempDir(), Resume: true,
		Loader: &dataset.Loader{}}
}

// outcome returns a run's result without its timing, its file of rounds, and how many it trained.
func outcome(t *testing.T, cfg RunConfig) (_ *simulate.Result, rounds string, trained int) {
	t.Helper()
	cfg.Progress = func(int, simulate.Point) { trained++ }
	r, err := RunOne(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	r.Result.Seconds, r.Result.SecondsPerRound, r.Result.Report = 0, 0, ""
	b, _ := os.ReadFile(filepath.Join(cfg.Dir, roundsFile))
	return r.Result, string(b), trained
}

func TestExtendedRunEqualsLongRun(t *testing.T) {
	tier.Long.Require(t)
	for overrides, remaining := range map[string]int{
		"strategy.name=scaffold cohort.nodes=2":                                4,
		"strategy.name=fedadam compression.codec=adaptive":                     4,
		"strategy.name=fedasync fleet.speed.examples=10":                       4,
		"evaluation.every=5 evaluation.rounds_to=[0.01]":                       5,
		"evaluation.every=5 rounds=1":                                          7,
		"evaluation.personal.holdout=0.2":                                      5,
		"evaluation.personal.holdout=0.2 rounds=1":                             7,
		"architecture.name=trees":                                              4,
		"release=best stop_early.patience=9":                                   4,
		"privacy.updates=masked":                                               4,
		"privacy.protect=example privacy.epsilon=8 privacy.noise_multiplier=3": 4,
	} {
		t.Run(overrides, func(t *testing.T) {
			cfg := resumable(t, overrides)
			outcome(t, cfg)
			cfg.Experiment.Rounds = 7
			got, gotRounds, trained := outcome(t, cfg)
			want, wantRounds, _ := outcome(t, resumable(t, overrides+" rounds=7"))
			if !reflect.DeepEqual(got, want) || gotRounds != wantRounds || trained != remaining {
				t.Errorf("after %d more rounds:\n%+v\n%swant\n%+v\n%s", trained, got, gotRounds, want,
					wantRounds)
			}
		})
	}
}

// A mistyped number of rounds can be corrected, even to the original number.
func TestInterruptedRunTakesOtherRounds(t *testing.T) {
	tier.Long.Require(t)
	for _, rounds := range []int{3, 5, 12} {
		cfg := resumable(t, "")
		outcome(t, cfg)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		cfg.Experiment.Rounds = 10
		if _, err := RunOne(ctx, cfg); err == nil || !Unfinished(cfg.Dir) {
			t.Fatalf("the run was not interrupted: %v", err)
		}
		cfg.Experiment.Rounds = rounds
		got, _, trained := outcome(t, cfg)
		cfg.Dir = t.TempDir()
		if want, _, _ := outcome(t, cfg); !reflect.DeepEqual(got, want) || trained != rounds-3 {
			t.Errorf("after %d more rounds: %+v, want %+v", trained, got, want)
		}
	}
}

func TestRefusedExtensionKeepsTheRun(t *testing.T) {
	tier.Long.Require(t)
	for want, overrides := range map[string]string{
		"calibrated to the number of rounds": "privacy.protect=example privacy.epsilon=3",
		"target ended the run after round 1": "target.accuracy=0.01",
		"already finished round 9":           "rounds=9",
		"diverged":                           "strategy.server_rate=1e300",
		"kept no snapshot":                   "",
		"--fidelity system":                  "",
	} {
		cfg := resumable(t, overrides)
		if want == "--fidelity system" {
			cfg.Fidelity = simulate.System
		}
		cfg.DropSnapshots = want == "kept no snapshot"
		if r, err := RunOne(t.Context(), cfg); r == nil {
			t.Fatal(err)
		}
		_, err := os.Stat(filepath.Join(cfg.Dir, snapshotFile))
		if (err == nil) != (overrides == "rounds=9") {
			t.Errorf("%s: snapshot: %v", want, err)
		}
		longer := cfg
		longer.Experiment.Rounds = 7
		if _, err := RunOne(t.Context(), longer); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
		if r, err := RunOne(t.Context(), cfg); r == nil || !r.Skipped {
			t.Errorf("%s: the earlier result is lost: %v", want, err)
		}
	}
}

func TestSweepContinuesShorterCells(t *testing.T) {
	tier.Long.Require(t)
	short, long, other := quick(1, 0, 1), quick(1, 0, 1), quick(2, 0)
	long.Experiment.Rounds, long.Label, other.Experiment.Rounds = 5, "rounds=5", 5
	cfg := testConfig(t, short)
	mustRun(t, cfg)
	var last Progress
	cfg.Setups, cfg.Progress = []Setup{short, long, other}, func(p Progress) { last = p }
	got, want := digests(mustRun(t, cfg)), digests(mustRun(t, testConfig(t, cfg.Setups...)))
	if len(got) != 5 || !slices.Equal(got, want) || last.SkippedRounds != 4*3 {
		t.Errorf("progress %+v; models %v, want %v", last, got, want)
	}
}

func TestFailedExtensionKeepsTheResults(t *testing.T) {
	cfg := resumable(t, "")
	outcome(t, cfg)
	want, _, _ := ReadRuns([]string{cfg.Dir})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	cfg.Experiment.Rounds, cfg.DropSnapshots = 10, true
	_, _ = RunOne(ctx, cfg)
	if runs, unfinished, err := ReadRuns([]string{cfg.Dir}); runs != nil || len(unfinished) != 1 {
		t.Fatalf("%d runs, unfinished %q: %v", len(runs), unfinished, err)
	}
	kept := runDir{path: filepath.Join(cfg.Dir, "rounds-3")}
	_ = os.Rename(kept.file("settings.yaml"), kept.file(experimentFile))
	if got, _, err := ReadRuns([]string{kept.path}); len(got) != 1 || !reflect.DeepEqual(got, want) {
		t.Errorf("kept %+v, want %+v: %v", got, want, err)
	}
	if _, _, trained := outcome(t, cfg); trained != 7 {
		t.Errorf("trained %d rounds; the unfinished run lost its snapshot", trained)
	}
}
