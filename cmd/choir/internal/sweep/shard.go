package sweep

import (
	"fmt"
	"strconv"
	"strings"

	"choir.example/internal/usererr"
)

// Shard is one machine's share of a sweep: every Of-th cell, starting with the index-th.
type Shard struct {
	index, Of int
	From      string // the flag or variables that set it
}

// contains reports whether the i-th cell belongs to the share.
func (s Shard) contains(i int) bool { return i%s.Of == s.index }

// Cells returns the cells of the share.
func (s Shard) Cells(all []Cell) (mine []Cell) {
	for i, c := range all {
		if s.contains(i) {
			mine = append(mine, c)
		}
	}
	return mine
}

// String returns I/N.
func (s Shard) String() string { return fmt.Sprintf("%d/%d", s.index, s.Of) }

// maxShards bounds how many shares there are.
const maxShards = 1 << 20

// ParseShard reads I/N. I counts from 0 to N-1, as schedulers do, or from 1 to N; N is the same
// share as 0.
func ParseShard(text, from string) (Shard, error) {
	i, n, ok := strings.Cut(text, "/")
	index, err1 := strconv.Atoi(i)
	of, err2 := strconv.Atoi(n)
	if !ok || err1 != nil || err2 != nil || of < 1 || of > maxShards || index < 0 || index > of {
		return Shard{}, usererr.Usage(fmt.Sprintf("%s %.40q, want I/N with I from 0 to N-1, or from 1 to N",
			from, text), "such as --shard 0/4 to 3/4 on four machines")
	}
	return Shard{index % of, of, from}, nil
}

// ScheduledShard returns the share from a scheduler's variables: those of a Kubernetes Indexed Job,
// whose file must also set JOB_COMPLETIONS, or of a Slurm array. Without them it is the whole
// sweep. Schedulers count from 0, so an index of N is an error here: two tasks would run share 0.
func ScheduledShard(getenv func(string) string) (Shard, error) {
	switch {
	case getenv("JOB_COMPLETION_INDEX") != "":
		return kubernetesShard(getenv)
	case getenv("SLURM_ARRAY_TASK_ID") != "":
		return slurmShard(getenv)
	}
	return Shard{0, 1, ""}, nil
}

func kubernetesShard(getenv func(string) string) (Shard, error) {
	index, of := getenv("JOB_COMPLETION_INDEX"), getenv("JOB_COMPLETIONS")
	if of == "" {
		return Shard{}, usererr.Usage("JOB_COMPLETION_INDEX is set, but JOB_COMPLETIONS, the number of shares, is not",
			"set it to the job's completions, as deploy/kubernetes/sweep.yaml does, or use --shard I/N")
	}
	if index == of {
		return Shard{}, usererr.Usage(fmt.Sprintf("JOB_COMPLETION_INDEX is %s and JOB_COMPLETIONS is %s, but the last index is %[1]s-1", index, of),
			"set JOB_COMPLETIONS to the job's completions")
	}
	return ParseShard(index+"/"+of, "JOB_COMPLETION_INDEX/JOB_COMPLETIONS")
}

// slurmShard computes a task's index in its array. An array may start at any number and have a
// constant step, but no other gaps, because a task does not know the numbers of the others.
func slurmShard(getenv func(string) string) (Shard, error) {
	const variable = "SLURM_ARRAY_TASK_"
	n := map[string]int{}
	for _, name := range []string{"ID", "COUNT", "MIN", "MAX", "STEP"} {
		text := getenv(variable + name)
		if text == "" {
			continue // Slurm before version 17 sets only the task's own number
		}
		var err error
		if n[name], err = strconv.Atoi(text); err != nil || n[name] < 0 {
			return Shard{}, usererr.Usage(fmt.Sprintf("%s%s is %q, want a number", variable, name, text),
				"use --shard I/N")
		}
	}
	of, step, offset := n["COUNT"], max(n["STEP"], 1), n["ID"]-n["MIN"]
	hint := fmt.Sprintf("number the tasks without gaps, such as --array=0-%d, or use --shard I/N",
		max(of-1, 0))
	switch {
	case of == 0:
		return Shard{}, usererr.Usage(variable+"ID is set, but "+variable+"COUNT, the number of shares, is not",
			"use --shard I/N")
	case getenv(variable+"MAX") != "" && (n["MAX"]-n["MIN"])/step+1 != of:
		return Shard{}, usererr.Usage(fmt.Sprintf("the array has gaps: %sMIN is %d, _MAX %d and _STEP %d, which would be %d tasks, and _COUNT is %d",
			variable, n["MIN"], n["MAX"], step, (n["MAX"]-n["MIN"])/step+1, of), hint)
	case offset < 0 || offset%step != 0 || offset/step >= of:
		return Shard{}, usererr.Usage(fmt.Sprintf("%sID is %d, which is not in an array with _MIN %d, _STEP %d and _COUNT %d", variable, n["ID"], n["MIN"], step, of), hint)
	}
	return ParseShard(fmt.Sprintf("%d/%d", offset/step, of), variable+"ID of "+variable+"COUNT")
}
