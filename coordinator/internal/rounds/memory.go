package rounds

import (
	"context"
	"fmt"

	"choir.example/coordinator/state"
	"choir.example/internal/job/footprint"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/memory"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// program is what a coordinator needs without models, with room for its garbage.
	program = 64 << 20
	// cached is the most that it keeps of small blobs and sums, which save it reading them again.
	cached = 128 << 20
)

// need is the memory that a job takes on a coordinator.
type need struct {
	bytes   int64 // beside the program
	updates int   // that are in memory at once; 0 if only their sum is
}

// needOf estimates a job's need. file is the size of its model's file, 0 if that is not known.
func (rs *Rounds) needOf(p *ParsedJob, file int64) need {
	updates := int(p.spec.Goal)
	if updates == 0 && p.Each() {
		updates = max(len(rs.Replica.State().Eligible(p.spec)), int(p.spec.MinimumCohort))
	}
	bytes := footprint.Coordinator(p.Algorithm, footprint.Plan{Updates: updates, File: file,
		Variants: jobspec.Publishes(p.spec) && len(jobspec.Variants(p.spec)) > 1})
	if !p.Each() {
		updates = 0
	}
	return need{bytes + min(2*bytes, cached), updates}
}

// refuse returns an error with the figures and the cures if a need exceeds this coordinator's
// memory.
func (rs *Rounds) refuse(n need) error {
	has := rs.Config.Memory
	if has == 0 || program+n.bytes <= has {
		return nil
	}
	cure := "train a smaller model"
	if n.updates > 0 {
		cure = fmt.Sprintf("lower goal, as the rule holds all %d updates", n.updates)
	}
	return fmt.Errorf("the job needs about %s on a coordinator, and %s has %s; give it more "+
		"(the key memory sets the figure), or %s",
		memory.Size(program+n.bytes), rs.blobs.Self, memory.Size(has), cure)
}

// CheckMemory refuses a new job that is too large for this coordinator, and returns what it needs.
// file is the size of its first model, 0 if it has none. It passes a job that it cannot parse,
// which other checks refuse.
func (rs *Rounds) CheckMemory(spec *choirv1.JobSpec, file int64) (bytes int64, err error) {
	if spec == nil {
		return 0, nil
	}
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return 0, nil
	}
	n := rs.needOf(p, file)
	return program + n.bytes, rs.refuse(n)
}

// Fits is CheckMemory for a job in the log. Another coordinator may have accepted it, or this one
// when it had more memory.
func (rs *Rounds) Fits(j *state.Job) error { return rs.refuse(rs.jobNeed(j)) }

func (rs *Rounds) jobNeed(j *state.Job) need {
	p, err := rs.ParsedJob(j)
	if err != nil {
		return need{} // its round says why
	}
	return rs.needOf(p, rs.blobs.Size(j.Model))
}

// isLarge reports whether a job's model is so large that each copy counts.
func (rs *Rounds) isLarge(job string) bool {
	j := rs.Replica.State().Jobs[job]
	return j != nil && rs.jobNeed(j).bytes >= cached+4*memory.Large
}

// reserve waits until a job's step fits beside those of other jobs. done frees the step's garbage
// before the next one begins.
func (rs *Rounds) reserve(ctx context.Context, job string) (done func(), err error) {
	j := rs.Replica.State().Jobs[job]
	if j == nil || !rs.isLarge(job) { // small jobs wait for nobody
		return func() {}, nil
	}
	share := min(rs.jobNeed(j).bytes, rs.Config.forSteps())
	if err := rs.steps.Acquire(ctx, share); err != nil {
		return nil, err
	}
	return func() {
		memory.Release(memory.Large)
		rs.steps.Release(share)
	}, nil
}

// forSteps is the memory that the steps of all jobs share.
func (c Config) forSteps() int64 { return max(c.Memory-program, 0) }
