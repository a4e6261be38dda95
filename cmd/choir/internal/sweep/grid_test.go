package sweep

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/simulate"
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
			!strings.Contains(err.Error(), "want numbers and ranges") {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

// Every cell belongs to exactly one share, whether shares count from 0 or from 1.
func TestEachCellHasOneShard(t *testing.T) {
	for n := 1; n < 6; n++ {
		for first := range 2 {
			counted := make([]int, 17)
			for i := range n {
				s, err := ParseShard(fmt.Sprintf("%d/%d", i+first, n), "--shard")
				if err != nil {
					t.Fatal(err)
				}
				for c := range counted {
					if s.contains(c) {
						counted[c]++
					}
				}
			}
			if slices.Min(counted) != 1 || slices.Max(counted) != 1 {
				t.Errorf("%d shares from %d: %v", n, first, counted)
			}
		}
	}
	for _, text := range []string{"", "1", "1/", "/2", "a/2", "-1/2", "3/2", "0/0", "1/-1", "1/2/3",
		"0/99999999"} {
		if s, err := ParseShard(text, "--shard"); err == nil {
			t.Errorf("%q is share %v", text, s)
		}
	}
}

func TestShardsOfSchedulers(t *testing.T) {
	for _, c := range []struct {
		env  string
		want string // the share, or the start of the error
	}{
		{"", "0/1"},
		{"JOB_COMPLETION_INDEX=0 JOB_COMPLETIONS=4", "0/4"},
		{"JOB_COMPLETION_INDEX=3 JOB_COMPLETIONS=4", "3/4"},
		{"JOB_COMPLETION_INDEX=3",
			"JOB_COMPLETION_INDEX is set, but JOB_COMPLETIONS, the number of shares, is not"},
		{"JOB_COMPLETION_INDEX=5 JOB_COMPLETIONS=4", `JOB_COMPLETION_INDEX/JOB_COMPLETIONS "5/4"`},
		{"SLURM_ARRAY_TASK_ID=0 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=0", "0/4"},
		{"SLURM_ARRAY_TASK_ID=4 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=1", "3/4"},
		{"SLURM_ARRAY_TASK_ID=14 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=10 SLURM_ARRAY_TASK_STEP=2", "2/3"},
		{"SLURM_ARRAY_TASK_ID=1",
			"SLURM_ARRAY_TASK_ID is set, but SLURM_ARRAY_TASK_COUNT, the number of shares, is not"},
		{"SLURM_ARRAY_TASK_ID=x SLURM_ARRAY_TASK_COUNT=3", `SLURM_ARRAY_TASK_ID is "x", want a number`},
		{"JOB_COMPLETION_INDEX=4 JOB_COMPLETIONS=4",
			"JOB_COMPLETION_INDEX is 4 and JOB_COMPLETIONS is 4, but the last index is 4-1"},

		// --array=0-14:7 and 0-15:7; 0,1,3, and the same of a Slurm that says no _MAX; 0,2,5,6 with the step of the first two
		{"SLURM_ARRAY_TASK_ID=14 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_MAX=14 SLURM_ARRAY_TASK_STEP=7", "2/3"},
		{"SLURM_ARRAY_TASK_ID=7 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_MAX=15 SLURM_ARRAY_TASK_STEP=7", "1/3"},
		{"SLURM_ARRAY_TASK_ID=0 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_MAX=3 SLURM_ARRAY_TASK_STEP=1",
			"the array has gaps: SLURM_ARRAY_TASK_MIN is 0, _MAX 3 and _STEP 1, which would be 4 tasks, and _COUNT is 3"},
		{"SLURM_ARRAY_TASK_ID=3 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_STEP=1",
			"SLURM_ARRAY_TASK_ID is 3, which is not in an array with _MIN 0, _STEP 1 and _COUNT 3"},
		{"SLURM_ARRAY_TASK_ID=5 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_MAX=6 SLURM_ARRAY_TASK_STEP=2", "SLURM_ARRAY_TASK_ID is 5, which is not in an array"},
		{"SLURM_ARRAY_TASK_ID=1 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=2",
			"SLURM_ARRAY_TASK_ID is 1, which is not in an array"},
	} {
		env := map[string]string{}
		for _, pair := range strings.Fields(c.env) {
			k, v, _ := strings.Cut(pair, "=")
			env[k] = v
		}
		s, err := ScheduledShard(func(k string) string { return env[k] })
		if got := s.String(); err == nil && got != c.want || err != nil &&
			!strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: %s, %v, want %s", c.env, got, err, c.want)
		}
	}
}

func TestGridCombinations(t *testing.T) {
	f := Flags{Grid: []string{"rounds=1,2", "architecture.hidden=[3,4],[5]"},
		List: []string{"strategy.name=fedprox,strategy.mu=1", "strategy.name=fedavg"}}
	all, err := f.combinations()
	if err != nil || len(all) != 8 {
		t.Fatalf("%d: %v", len(all), err)
	}
	if got := fmt.Sprint(all[0].changes); got != "[--list strategy.name=fedprox --list strategy.mu=1 --grid rounds=1 --grid architecture.hidden=[3,4]]" || all[7].text != "name=fedavg rounds=2 hidden=[5]" {
		t.Errorf("%s; %s", got, all[7].text)
	}
	f.Experiments, f.Seeds = []string{"quick", "fedprox-synthetic-*-0-fedavg"}, "0-1"
	f.Grid, f.List = []string{"local.epochs=1,2"}, nil
	cells, err := f.Cells(simulate.Math)
	if err != nil || len(cells) != 4*2*2 {
		t.Fatalf("%d: %v", len(cells), err)
	}
	names := map[string]bool{}
	for _, c := range cells {
		names[c.dir] = true
	}
	if len(names) != len(cells) {
		t.Errorf("%d names of %d cells", len(names), len(cells))
	}
	for _, c := range []struct {
		f    Flags
		want string
	}{
		{Flags{Experiments: []string{"quick"}, Grid: []string{"rounds"}},
			`--grid "rounds", want PATH=VALUE,VALUE`},
		{Flags{Experiments: []string{"quick"}, Grid: []string{"roundz=1"}},
			`--grid roundz: unknown key "roundz"`},
		{Flags{Experiments: []string{"quick"}, Grid: []string{"cohort.share=0.1,0"}},
			`--grid cohort.share: 0 would mean the default, the whole fleet`},
		{Flags{Experiments: []string{"quick"}, Grid: []string{"rounds=1,1"}},
			`the sweep has quick rounds=1 with seed 0 twice`},
		{Flags{Experiments: []string{"quick"},
			Grid: []string{"settings={a: 1},{a: 2}", "settings={b: 1}"}},
			`--grid and --grid both set settings`},
		{Flags{Experiments: []string{"quick"}, List: []string{"rounds=1"},
			Grid: []string{"rounds=2,3"}},
			`--list and --grid both set rounds`},
		{Flags{Experiments: []string{"quick"}, Grid: []string{"local.epochs=1,2", "local={epochs: 3}"}},
			`the sweep has quick epochs=2 local={epochs: 3} with seed 0 twice`},
		{Flags{Experiments: []string{"quick"}, Seeds: "1,1"},
			`the sweep has quick  with seed 1 twice`},
		{Flags{Experiments: []string{"quick"}, List: []string{"rounds=1,2"}},
			`--list "rounds=1,2", want PATH=VALUE`},
		{Flags{Experiments: []string{"qu*k*k"}}, `no experiment is called "qu*k*k"`},
		{Flags{Experiments: []string{"quick"}, Seeds: "0-999",
			Grid: []string{"rounds=" + strings.Repeat("1,", 200) + "2"}}, `the sweep has`},
	} {
		if _, err := c.f.Cells(simulate.Math); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%v, want %s", err, c.want)
		}
	}
}

func TestAGridTriesEveryStrategy(t *testing.T) {
	f := Flags{Experiments: []string{"quick"}, Seeds: "0",
		Grid: []string{"strategy.name=" + strings.Join(fedavg.Strategies(), ",")}}
	cells, err := f.Cells(simulate.Fidelity(""))
	if err != nil || len(cells) != len(fedavg.Strategies()) {
		t.Fatalf("%d cells: %v", len(cells), err)
	}
	for _, c := range cells {
		if _, err := c.Experiment.Strategy.Strategy(); err != nil {
			t.Error(err)
		}
	}
}
