package audit

import "fmt"

// Baseline records that a run of a recurring job must outperform a release of a different job. That
// release is the one that nodes currently serve. No Baseline record is written if the job created
// the served release itself.
type Baseline struct {
	Job     string
	Model   string
	Version uint64
	// Start is the digest of the baseline release's model, if the run starts training from that
	// model. It is zero if the job continues from its own model.
	Start [32]byte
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
		return fmt.Errorf("job %s uses release %d of model %s as its baseline, but that release is not "+
			"being served",
			r.Job, r.Version, r.Model)
	case j.resumedAt != len(h.before)-1 && (starts || j.last != nil):
		return fmt.Errorf("the baseline of job %s was set in the middle of a run", r.Job)
	case starts:
		j.model, j.strategy = r.Start, [32]byte{}
	}
	j.baseline = served.Variants[0].Blob
	return nil
}
