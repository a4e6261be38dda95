package rounds

import (
	"context"
	"fmt"

	"choir.example/coordinator/state"
	"choir.example/internal/job/footprint"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/memory"
	choirv1 "choir.example/proto/choir/v1"

	"golang.org/x/sync/semaphore"
)

const (
	// baseMemory is what a coordinator needs without models, with room for its garbage.
	baseMemory = 64 << 20
	// cacheMemory is the most that it keeps of small blobs and sums, which save it reading them again.
	cacheMemory = 128 << 20
)

// Memory estimates what jobs need on this coordinator. It refuses jobs that are too large, and
// makes the steps of large jobs take turns.
type Memory struct {
	limit int64 // bytes; 0 if that is not known
	jobs  *jobCache
	steps *semaphore.Weighted // bytes of the steps under way
}

func newMemory(limit int64, jobs *jobCache) *Memory {
	m := &Memory{limit: limit, jobs: jobs}
	m.steps = semaphore.NewWeighted(m.stepBudget())
	return m
}

// memoryNeed is the memory that a job takes on a coordinator.
type memoryNeed struct {
	bytes   int64 // beside the program
	updates int   // that are in memory at once; 0 if only their sum is
}

// needOf estimates a job's need. file is the size of its model's file, 0 if that is not known.
func (m *Memory) needOf(p *ParsedJob, file int64) memoryNeed {
	if p.Query != nil {
		return memoryNeed{bytes: 2 * p.Query.Memory()}
	}
	updates := int(p.spec.Goal)
	if updates == 0 && p.Each() {
		updates = max(len(m.jobs.state().Eligible(p.spec)), int(p.spec.MinimumCohort))
	}
	bytes := footprint.Coordinator(p.Algorithm, footprint.Plan{Updates: updates, File: file,
		Variants: jobspec.Publishes(p.spec) && len(p.variants()) > 1})
	if !p.Each() {
		updates = 0
	}
	return memoryNeed{bytes + min(2*bytes, cacheMemory), updates}
}

// checkNeed returns an error with the figures and the cures if a need exceeds this coordinator's
// memory.
func (m *Memory) checkNeed(n memoryNeed) error {
	has := m.limit
	if has == 0 || baseMemory+n.bytes <= has {
		return nil
	}
	fix := "train a smaller model"
	if n.updates > 0 {
		fix = fmt.Sprintf("lower goal, as the rule holds all %d updates", n.updates)
	}
	return fmt.Errorf("the job needs about %s on a coordinator, and %s has %s; give it more "+
		"(the key memory sets the figure), or %s",
		memory.FormatSize(baseMemory+n.bytes), m.jobs.blobs.Self, memory.FormatSize(has), fix)
}

// Check refuses a new job that is too large for this coordinator, and returns what it needs.
// file is the size of its first model, 0 if it has none. It passes a job that it cannot parse,
// which other checks refuse.
func (m *Memory) Check(spec *choirv1.JobSpec, file int64) (bytes int64, err error) {
	if spec == nil {
		return 0, nil
	}
	p, err := ParseJob(spec, m.jobs.config)
	if err != nil {
		return 0, nil
	}
	n := m.needOf(p, file)
	return baseMemory + n.bytes, m.checkNeed(n)
}

// Fits is Check for a job in the log. Another coordinator may have accepted it, or this one
// when it had more memory.
func (m *Memory) Fits(j *state.Job) error { return m.checkNeed(m.jobNeed(j)) }

func (m *Memory) jobNeed(j *state.Job) memoryNeed {
	p, err := m.jobs.get(j)
	if err != nil {
		return memoryNeed{} // its round says why
	}
	return m.needOf(p, m.jobs.blobs.Size(j.Model))
}

// isLarge reports whether a job's model is so large that each copy counts.
func (m *Memory) isLarge(job string) bool {
	j := m.jobs.state().Jobs[job]
	return j != nil && m.jobNeed(j).bytes >= cacheMemory+4*memory.LargeBytes
}

// reserve waits until a job's step fits beside those of other jobs. done frees the step's garbage
// before the next one begins.
func (m *Memory) reserve(ctx context.Context, job string) (done func(), err error) {
	j := m.jobs.state().Jobs[job]
	if j == nil || !m.isLarge(job) { // small jobs wait for nobody
		return func() {}, nil
	}
	share := min(m.jobNeed(j).bytes, m.stepBudget())
	if err := m.steps.Acquire(ctx, share); err != nil {
		return nil, err
	}
	return func() {
		memory.Release(memory.LargeBytes)
		m.steps.Release(share)
	}, nil
}

// stepBudget is the memory that the steps of all jobs share.
func (m *Memory) stepBudget() int64 { return max(m.limit-baseMemory, 0) }
