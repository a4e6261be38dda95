package simulatecmd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/workflow/sweep"
	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
)

func TestParseSeeds(t *testing.T) {
	for text, want := range map[string][]uint64{
		"": nil, "3": {3}, "0-2": {0, 1, 2}, "0, 7-8,5": {0, 7, 8, 5},
		"18446744073709551615":                      {1<<64 - 1},
		"18446744073709551614-18446744073709551615": {1<<64 - 2, 1<<64 - 1},
	} {
		if got, err := parseSeeds(text); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"a", "-1", "2-1", "0-", "1,,2", "0-10000", "0-18446744073709551615",
		"18446744073709551616"} {
		if got, err := parseSeeds(text); err == nil ||
			!strings.Contains(err.Error(), "expected numbers and ranges") {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

// countCells returns the size of the sweep that the flags describe. It runs no cell.
func countCells(t *testing.T, f gridFlags) (int, error) {
	setups, _, err := f.setups()
	if err != nil {
		return 0, err
	}
	empty := sweep.Shard{Index: sweep.MaxCells, Count: sweep.MaxCells + 1}
	r, err := sweep.Run(t.Context(), sweep.Config{Setups: setups, Shard: empty, Dir: t.TempDir()})
	if err != nil {
		return 0, err
	}
	return r.Total, nil
}

func TestGridCombinations(t *testing.T) {
	tier.Long.Require(t)
	f := gridFlags{Grid: []string{"rounds=1,2", "architecture.hidden=[3,4],[5]"},
		List: []string{"strategy.name=fedprox,strategy.mu=1", "strategy.name=fedavg"}}
	all, err := f.combinations()
	if err != nil || len(all) != 8 {
		t.Fatalf("%d: %v", len(all), err)
	}
	const first = "[--list strategy.name=fedprox --list strategy.mu=1 --grid rounds=1 " +
		"--grid architecture.hidden=[3,4]]"
	if got := fmt.Sprint(all[0].overrides); got != first ||
		all[7].label != "name=fedavg rounds=2 hidden=[5]" {
		t.Errorf("%s; %s", got, all[7].label)
	}
	f.Experiments, f.Seeds = []string{"quick", "fedprox-synthetic-*-0-fedavg"}, "0-1"
	f.Grid, f.List = []string{"local.epochs=1,2"}, nil
	if cells, err := countCells(t, f); err != nil || cells != 4*2*2 {
		t.Fatalf("%d: %v", cells, err)
	}
	for _, c := range []struct {
		f    gridFlags
		want string
	}{
		{gridFlags{Experiments: []string{"quick"}, Grid: []string{"rounds"}},
			`invalid --grid "rounds"; expected PATH=VALUE,VALUE`},
		{gridFlags{Experiments: []string{"quick"}, Grid: []string{"roundz=1"}},
			`--grid roundz: unknown key "roundz"`},
		{gridFlags{Experiments: []string{"quick"}, Grid: []string{"cohort.share=0.1,0"}},
			"--grid cohort.share: 0 is not allowed, because it would be replaced by the default, " +
				"the whole fleet"},
		{gridFlags{Experiments: []string{"quick"}, Grid: []string{"rounds=1,1"}},
			`the sweep contains quick rounds=1 with seed 0 twice`},
		{gridFlags{Experiments: []string{"quick"},
			Grid: []string{"settings={a: 1},{a: 2}", "settings={b: 1}"}},
			`--grid and --grid both set settings`},
		{gridFlags{Experiments: []string{"quick"}, List: []string{"rounds=1"},
			Grid: []string{"rounds=2,3"}},
			`--list and --grid both set rounds`},
		{gridFlags{Experiments: []string{"quick"},
			Grid: []string{"local.epochs=1,2", "local={epochs: 3}"}},
			`the sweep contains quick epochs=2 local={epochs: 3} with seed 0 twice`},
		{gridFlags{Experiments: []string{"quick"}, Seeds: "1,1"},
			`the sweep contains quick  with seed 1 twice`},
		{gridFlags{Experiments: []string{"quick"}, List: []string{"rounds=1,2"}},
			`invalid --list "rounds=1,2"; expected PATH=VALUE`},
		{gridFlags{Experiments: []string{"qu*k*k"}}, `no experiment matches "qu*k*k"`},
		{gridFlags{Experiments: []string{"quick"}, Seeds: "0-999",
			Grid: []string{"rounds=" + strings.Repeat("1,", 200) + "2"}}, `the sweep contains`},
	} {
		if _, err := countCells(t, c.f); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%v, want %s", err, c.want)
		}
	}
}

func TestAGridTriesEveryStrategy(t *testing.T) {
	f := gridFlags{Experiments: []string{"quick"}, Seeds: "0",
		Grid: []string{"strategy.name=" + strings.Join(fedavg.Strategies(), ",")}}
	setups, _, err := f.setups()
	if err != nil || len(setups) != len(fedavg.Strategies()) {
		t.Fatalf("%d setups: %v", len(setups), err)
	}
	for _, s := range setups {
		if _, err := s.Experiment.Strategy.Strategy(); err != nil {
			t.Error(err)
		}
	}
}
