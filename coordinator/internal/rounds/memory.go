package rounds

import (
	"context"
	"fmt"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/footprint"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/memory"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"golang.org/x/sync/semaphore"
)

const (
	// baseMemory is the memory that a coordinator needs without any models, including headroom for
	// garbage collection.
	baseMemory = 64 << 20
	// cacheMemory is the maximum memory used to cache small blobs and partial sums.
	cacheMemory = 128 << 20
)

// Memory estimates how much memory jobs need on this coordinator, and rejects jobs that are too
// large. It also limits how many large jobs run memory-intensive work at the same time, such as
// aggregating a round or building a release's variants.
type Memory struct {
	limit int64 // limit is the coordinator's memory in bytes, or 0 if it is unknown.
	jobs  *jobCache
	// `steps` is a semaphore that tracks how many bytes are reserved for memory-intensive work; see
	// Memory.reserve.
	steps *semaphore.Weighted
}

func newMemory(limit int64, jobs *jobCache) *Memory {
	m := &Memory{limit: limit, jobs: jobs}
	m.steps = semaphore.NewWeighted(m.stepBudget())
	return m
}

// memoryNeed is the memory that a job needs on a coordinator.
type memoryNeed struct {
	bytes int64 // bytes is the memory that the job needs in addition to baseMemory.
	// `updates` is the number of node updates that are in memory at once. It is 0 if the
	// coordinator keeps only their sum.
	updates int
}

// needOf estimates the memory that a job needs. `file` is the size of the job's model file, or 0 if
// the size is unknown.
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

// checkNeed returns an error if n exceeds this coordinator's memory. The error states both sizes
// and how to fix the problem.
func (m *Memory) checkNeed(n memoryNeed) error {
	has := m.limit
	if has == 0 || baseMemory+n.bytes <= has {
		return nil
	}
	fix := "train a smaller model"
	if n.updates > 0 {
		fix = fmt.Sprintf("reduce the job's goal, because the aggregation rule keeps all %d updates "+
			"in memory", n.updates)
	}
	return fmt.Errorf("the job needs about %s of memory on a coordinator, but %s has %s; give the "+
		"coordinator more memory and raise its memory setting, or %s",
		memory.FormatSize(baseMemory+n.bytes), m.jobs.blobs.Self, memory.FormatSize(has), fix)
}

// Check returns the memory that a new job needs, and an error if this coordinator has too little.
// `file` is the size of the job's starting model, or 0 if there is none. Check returns no error for
// a job that it cannot parse, because other checks reject such a job.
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

// Fits returns an error if an existing job needs more memory than this coordinator has. The job
// passed Check when it was submitted, but possibly on another coordinator, or when this one had
// more memory.
func (m *Memory) Fits(j *state.Job) error { return m.checkNeed(m.jobNeed(j)) }

func (m *Memory) jobNeed(j *state.Job) memoryNeed {
	p, err := m.jobs.get(j)
	if err != nil {
		// The job's specification cannot be loaded. Ignore the error here, because the job's next
		// round reports it.
		return memoryNeed{}
	}
	return m.needOf(p, m.jobs.blobs.Size(j.Model))
}

// canKeep reports whether each running job may keep its model and its shadow in memory between
// rounds. `file` is the size of the model that is to be kept.
func (m *Memory) canKeep(p *ParsedJob, file int) bool {
	if file < minDerivedBytes {
		return true
	}
	// A built-in model is decoded into a copy, so keeping its files would raise the peak by two.
	if file >= memory.LargeBytes && !p.Declared.Family.Has(capability.Trainer) {
		return false
	}
	// A job needs at least four copies of its model, so twice that includes the two kept ones.
	total := int64(baseMemory)
	for _, j := range m.jobs.state().Jobs {
		if HasWork(j) && j.Wakes == 0 {
			total += 2 * m.jobNeed(j).bytes
		}
	}
	return total <= m.limit
}

// isLarge reports whether a job needs so much memory that the coordinator should limit how many
// copies of its model exist at once.
func (m *Memory) isLarge(job string) bool {
	j := m.jobs.state().Jobs[job]
	return j != nil && m.jobNeed(j).bytes >= cacheMemory+4*memory.LargeBytes
}

// reserve reserves memory for a job's memory-intensive work, such as aggregating a round. It blocks
// until enough memory is available. Call the returned function when the work is done, to free the
// memory and release the reservation.
func (m *Memory) reserve(ctx context.Context, job string) (done func(), err error) {
	j := m.jobs.state().Jobs[job]
	// Small jobs reserve no memory, so they never wait for large jobs.
	if j == nil || !m.isLarge(job) {
		return func() {}, nil
	}
	share := min(m.jobNeed(j).bytes, m.stepBudget())
	if err := m.steps.Acquire(ctx, share); err != nil {
		return nil, err
	}
	memory.Release(memory.LargeBytes) // the round's uploads are no longer needed
	return func() {
		memory.Release(memory.LargeBytes)
		m.steps.Release(share)
	}, nil
}

// stepBudget returns the total number of bytes that jobs can reserve for memory-intensive work.
func (m *Memory) stepBudget() int64 { return max(m.limit-baseMemory, 0) }
