package sweep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
)

// quick is a setup of three short rounds.
func quick(epochs int, seeds ...uint64) Setup {
	b, _ := simulate.BuiltinNamed("quick")
	x := b.Experiment
	x.Rounds, x.Local.Epochs, x.Seeds = 3, epochs, seeds
	return Setup{Experiment: x, Label: fmt.Sprint("epochs=", epochs)}
}

func testConfig(t *testing.T, setups ...Setup) Config {
	return Config{Setups: setups, Dir: t.TempDir(), Fidelity: simulate.Math, Parallel: 1,
		Version: "v1", Loader: &dataset.Loader{}}
}

func mustRun(t *testing.T, cfg Config) *Result {
	t.Helper()
	r, err := Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func digests(r *Result) (all []string) {
	for _, run := range r.Runs {
		all = append(all, run.Result.ModelDigest)
	}
	slices.Sort(all)
	return all
}

func TestCellsHaveDirectoriesOfTheirOwn(t *testing.T) {
	sameLabel := quick(2, 0, 1)
	sameLabel.Label = "epochs=1"
	cells, err := expand([]Setup{quick(1, 0, 1), sameLabel, quick(3)}, simulate.Math)
	names := map[string]bool{}
	for _, c := range cells {
		names[c.dir] = true
	}
	if err != nil || len(names) != 5 || !strings.HasPrefix(cells[4].dir, "quick_epochs-3_seed-0_") {
		t.Errorf("directories %v: %v", names, err)
	}
}

func TestInvalidSetupsDoNotStopTheOthers(t *testing.T) {
	cfg := testConfig(t, quick(1, 0), quick(-1, 0, 1))
	var events []string
	var last Progress
	cfg.Planned = func(cells, total int) { events = append(events, fmt.Sprint(cells, "/", total)) }
	cfg.Checked = func(f []Failure) { events = append(events, fmt.Sprint(len(f), " rejected")) }
	cfg.Progress = func(p Progress) { events, last = append(events, "progress"), p }
	r := mustRun(t, cfg)
	if len(r.Runs) != 1 || len(r.Rejected) != 2 || r.Rejected[1].Setup != 1 || r.Failed != nil {
		t.Errorf("result %+v", r)
	}
	if got := strings.Join(slices.Compact(events), ", "); got != "3/3, 2 rejected, progress" {
		t.Errorf("callbacks: %s", got)
	}
	if want := (Progress{Cells: 3, FinishedCells: 3, Rounds: 3, FinishedRounds: 3}); last != want {
		t.Errorf("progress %+v, want %+v", last, want)
	}
	if _, err := os.Stat(r.Page); err != nil {
		t.Errorf("the report's page: %v", err)
	}
}

func TestShardsAddUpToTheSweep(t *testing.T) {
	tier.Long.Require(t)
	cfg := testConfig(t, quick(1, 0, 1, 2))
	for i, want := range []int{2, 1} {
		cfg.Shard = Shard{Index: i, Count: 2}
		if r := mustRun(t, cfg); r.Cells != want || len(r.Runs) != want || r.Total != 3 {
			t.Errorf("shard %v: %d runs of %d cells of %d", cfg.Shard,
				len(r.Runs), r.Cells, r.Total)
		}
	}
	cfg.Shard, cfg.Version = Shard{}, "v2"
	if r := mustRun(t, cfg); len(r.Runs) != 3 || r.Skipped != 3 || r.OtherVersion != 3 {
		t.Errorf("%d runs, %d skipped, %d by another version",
			len(r.Runs), r.Skipped, r.OtherVersion)
	}
}

func TestInterruptedSweepResumesWithTheSameModels(t *testing.T) {
	tier.Long.Require(t)
	cfg := testConfig(t, quick(1, 0, 1))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cfg.Progress = func(p Progress) {
		if p.FinishedRounds == 4 { // in the second cell
			cancel()
		}
	}
	r, err := Run(ctx, cfg)
	if !errors.Is(err, context.Canceled) || len(r.Runs) != 1 || r.Failed != nil {
		t.Fatalf("result %+v: %v", r, err)
	}
	if _, unfinished, err := ReadRuns([]string{cfg.Dir}); err != nil || len(unfinished) != 1 {
		t.Errorf("unfinished %v: %v", unfinished, err)
	}
	r, want := mustRun(t, cfg), digests(mustRun(t, testConfig(t, cfg.Setups...)))
	if r.Skipped != 1 || r.OtherVersion != 0 || !slices.Equal(digests(r), want) {
		t.Errorf("%d skipped; models %v, want %v", r.Skipped, digests(r), want)
	}
}

func TestRunOneKeepsItsDirectory(t *testing.T) {
	var notes []string
	cfg := RunConfig{Experiment: quick(1, 7).Experiment, Fidelity: simulate.Math, Dir: t.TempDir(),
		Loader:    &dataset.Loader{},
		PackModel: func(string, []byte) ([]byte, error) { return []byte("packed"), nil },
		Note:      func(text string) { notes = append(notes, text) }}
	first, err := RunOne(t.Context(), cfg)
	if err != nil || first.Skipped || len(first.Points) != 3 || first.Result.Seed != 7 {
		t.Fatalf("result %+v: %v", first, err)
	}
	if model, err := os.ReadFile(filepath.Join(cfg.Dir, ModelFile)); string(model) != "packed" {
		t.Errorf("model %.20q: %v", model, err)
	}
	if _, err := RunOne(t.Context(), cfg); err == nil {
		t.Error("a second run without Resume took the directory")
	}
	if _, err := Run(t.Context(), Config{Dir: cfg.Dir}); err == nil {
		t.Error("a sweep took the directory")
	}
	cfg.Resume = true
	second, err := RunOne(t.Context(), cfg)
	if err != nil || !second.Skipped || second.Result.ModelDigest != first.Result.ModelDigest {
		t.Errorf("resumed %+v: %v", second, err)
	}
	if want := []string{cfg.Dir + ": already finished"}; !slices.Equal(notes, want) {
		t.Errorf("notes %q, want %q", notes, want)
	}
}
