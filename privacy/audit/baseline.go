package audit

import "fmt"

// Baseline names the served release that a recurring job's run must beat, if another job made it.
type Baseline struct {
	Job     string
	Model   string
	Version uint64
	Start   [32]byte // that release as the run's first model; zero if the job keeps its model
}

func (r *Baseline) visit(v visitor) {
	v.str(&r.Job)
	v.str(&r.Model)
	v.uint(&r.Version)
	v.digest(&r.Start)
}

func (h *history) setBaseline(r *Baseline) error {
	j, err := h.idleJob(r.Job)
	if err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	served, starts := h.newest[r.Model], r.Start != [32]byte{}
	switch {
	case served == nil || served.Version != r.Version:
		return fmt.Errorf("job %s compares with release %d of model %s, which is not served",
			r.Job, r.Version, r.Model)
	case j.resumedAt != len(h.before)-1 && (starts || j.last != nil):
		return fmt.Errorf("job %s got a baseline in the middle of a run", r.Job)
	case starts:
		j.model, j.strategy = r.Start, [32]byte{}
	}
	j.baseline = served.Variants[0].Blob
	return nil
}
