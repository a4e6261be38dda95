package simulatecmd

import (
	"fmt"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/workflow/sweep"
	"choir.example/internal/usererr"
)

// shardChoice is a shard (one machine's part of a sweep), together with the name of the flag or
// environment variables that selected it.
type shardChoice struct {
	sweep.Shard
	source string
}

// maxShards is the maximum number of shards in a sweep.
const maxShards = 1 << 20

// parseShard parses a shard written as I/N. The index may count from 0 to N-1, as schedulers do, or
// from 1 to N; N/N is the same shard as 0/N.
func parseShard(text, source string) (shardChoice, error) {
	i, n, ok := strings.Cut(text, "/")
	index, err1 := strconv.Atoi(i)
	count, err2 := strconv.Atoi(n)
	if !ok || err1 != nil || err2 != nil || count < 1 || count > maxShards ||
		index < 0 || index > count {
		return shardChoice{}, usererr.Usage(
			fmt.Sprintf("invalid %s %.40q; expected I/N with I from 0 to N-1, or from 1 to N", source, text),
			"for example, on four machines use --shard 0/4 to 3/4")
	}
	return shardChoice{sweep.Shard{Index: index % count, Count: count}, source}, nil
}

// schedulerShard returns the shard that is selected by the environment variables of a Slurm array
// or a Kubernetes Indexed Job. For Kubernetes, the Job's manifest must also set JOB_COMPLETIONS.
// Without such variables, it returns one shard that covers the whole sweep.
//
// Schedulers number N shards from 0 to N-1. An index of N is rejected, because it would wrap around
// and run shard 0 a second time.
func schedulerShard(getenv func(string) string) (shardChoice, error) {
	switch {
	case getenv("JOB_COMPLETION_INDEX") != "":
		return kubernetesShard(getenv)
	case getenv("SLURM_ARRAY_TASK_ID") != "":
		return slurmShard(getenv)
	}
	return shardChoice{Shard: sweep.Shard{Count: 1}}, nil
}

func kubernetesShard(getenv func(string) string) (shardChoice, error) {
	index, count := getenv("JOB_COMPLETION_INDEX"), getenv("JOB_COMPLETIONS")
	if count == "" {
		return shardChoice{}, usererr.Usage(
			"JOB_COMPLETION_INDEX is set, but JOB_COMPLETIONS (the number of shards) is not",
			"set JOB_COMPLETIONS to the Kubernetes Job's completions, as in deploy/kubernetes/sweep.yaml, "+
				"or use --shard I/N")
	}
	if index == count {
		return shardChoice{}, usererr.Usage(
			fmt.Sprintf("JOB_COMPLETION_INDEX is %s and JOB_COMPLETIONS is %s, but indexes start at 0, so "+
				"the index must be less than %[1]s", index, count),
			"set JOB_COMPLETIONS to the Kubernetes Job's completions")
	}
	return parseShard(index+"/"+count, "JOB_COMPLETION_INDEX/JOB_COMPLETIONS")
}

// slurmShard returns the shard (the part of a sweep) that this task of a Slurm job array must run.
// The array's task IDs may start at any number. They must be evenly spaced, because each task
// computes its position without seeing the other tasks' IDs.
func slurmShard(getenv func(string) string) (shardChoice, error) {
	const variable = "SLURM_ARRAY_TASK_"
	n := map[string]int{}
	for _, name := range []string{"ID", "COUNT", "MIN", "MAX", "STEP"} {
		text := getenv(variable + name)
		if text == "" {
			continue // Some variables may be unset. Slurm before version 17 sets only the task ID.
		}
		var err error
		if n[name], err = strconv.Atoi(text); err != nil || n[name] < 0 {
			return shardChoice{}, usererr.Usage(
				fmt.Sprintf("%s%s is %q; expected a number", variable, name, text), "use --shard I/N")
		}
	}
	count, step, offset := n["COUNT"], max(n["STEP"], 1), n["ID"]-n["MIN"]
	hint := fmt.Sprintf("number the tasks without gaps, such as --array=0-%d, or use --shard I/N",
		max(count-1, 0))
	switch {
	case count == 0:
		return shardChoice{}, usererr.Usage(
			variable+"ID is set, but "+variable+"COUNT (the number of shards) is not",
			"use --shard I/N")
	case getenv(variable+"MAX") != "" && (n["MAX"]-n["MIN"])/step+1 != count:
		return shardChoice{}, usererr.Usage(
			fmt.Sprintf("the Slurm array has gaps: its range (%sMIN is %d, _MAX is %d and _STEP is %d) "+
				"implies %d tasks, but _COUNT is %d", variable, n["MIN"], n["MAX"], step,
				(n["MAX"]-n["MIN"])/step+1, count), hint)
	case offset < 0 || offset%step != 0 || offset/step >= count:
		return shardChoice{}, usererr.Usage(
			fmt.Sprintf("%sID is %d, which is not a valid task ID for a Slurm array that starts at %d, "+
				"with step %d and %d tasks", variable, n["ID"], n["MIN"], step, count), hint)
	}
	return parseShard(fmt.Sprintf("%d/%d", offset/step, count),
		variable+"ID of "+variable+"COUNT")
}
