package simulatecmd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Every cell belongs to exactly one shard, whether shards are numbered from 0 or from 1.
func TestEachCellHasOneShard(t *testing.T) {
	for n := 1; n < 6; n++ {
		for first := range 2 {
			counted := make([]int, 17)
			for i := range n {
				s, err := parseShard(fmt.Sprintf("%d/%d", i+first, n), "--shard")
				if err != nil {
					t.Fatal(err)
				}
				for c := range counted {
					if s.Contains(c) {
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
		if s, err := parseShard(text, "--shard"); err == nil {
			t.Errorf("%q is share %v", text, s)
		}
	}
}

func TestShardsOfSchedulers(t *testing.T) {
	for _, c := range []struct {
		env  string
		want string // the shard, or the start of the error
	}{
		{"", "0/1"},
		{"JOB_COMPLETION_INDEX=0 JOB_COMPLETIONS=4", "0/4"},
		{"JOB_COMPLETION_INDEX=3 JOB_COMPLETIONS=4", "3/4"},
		{"JOB_COMPLETION_INDEX=3",
			"JOB_COMPLETION_INDEX is set, but JOB_COMPLETIONS (the number of shards) is not"},
		{"JOB_COMPLETION_INDEX=5 JOB_COMPLETIONS=4",
			`invalid JOB_COMPLETION_INDEX/JOB_COMPLETIONS "5/4"`},
		{"SLURM_ARRAY_TASK_ID=0 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=0", "0/4"},
		{"SLURM_ARRAY_TASK_ID=4 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=1", "3/4"},
		{"SLURM_ARRAY_TASK_ID=14 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=10 SLURM_ARRAY_TASK_STEP=2", "2/3"},
		{"SLURM_ARRAY_TASK_ID=1",
			"SLURM_ARRAY_TASK_ID is set, but SLURM_ARRAY_TASK_COUNT (the number of shards) is not"},
		{"SLURM_ARRAY_TASK_ID=x SLURM_ARRAY_TASK_COUNT=3",
			`SLURM_ARRAY_TASK_ID is "x"; expected a number`},
		{"JOB_COMPLETION_INDEX=4 JOB_COMPLETIONS=4",
			"JOB_COMPLETION_INDEX is 4 and JOB_COMPLETIONS is 4, but indexes start at 0"},

		// The next cases are --array=0-14:7 and --array=0-15:7; --array=0,1,3 with and without
		// _MAX; and --array=0,2,5,6, where _STEP is the gap between the first two tasks.
		{"SLURM_ARRAY_TASK_ID=14 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_MAX=14 SLURM_ARRAY_TASK_STEP=7", "2/3"},
		{"SLURM_ARRAY_TASK_ID=7 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_MAX=15 SLURM_ARRAY_TASK_STEP=7", "1/3"},
		{"SLURM_ARRAY_TASK_ID=0 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_MAX=3 SLURM_ARRAY_TASK_STEP=1",
			"the Slurm array has gaps: its range (SLURM_ARRAY_TASK_MIN is 0, _MAX is 3 and _STEP is 1) " +
				"implies 4 tasks, but _COUNT is 3"},
		{"SLURM_ARRAY_TASK_ID=3 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_STEP=1",
			"SLURM_ARRAY_TASK_ID is 3, which is not a valid task ID for a Slurm array that starts at " +
				"0, with step 1 and 3 tasks"},
		{"SLURM_ARRAY_TASK_ID=5 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_MAX=6 SLURM_ARRAY_TASK_STEP=2", "SLURM_ARRAY_TASK_ID is 5, which is not a valid task ID"},
		{"SLURM_ARRAY_TASK_ID=1 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=2",
			"SLURM_ARRAY_TASK_ID is 1, which is not a valid task ID"},
	} {
		env := map[string]string{}
		for _, pair := range strings.Fields(c.env) {
			k, v, _ := strings.Cut(pair, "=")
			env[k] = v
		}
		s, err := schedulerShard(func(k string) string { return env[k] })
		if got := s.String(); err == nil && got != c.want || err != nil &&
			!strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: %s, %v, want %s", c.env, got, err, c.want)
		}
	}
}
