package audit

import "fmt"

// Baseline is an audit record that names the release that a run of a recurring job must outperform.
// This is the release that nodes currently serve. The record is written only if a different job
// created that release.
type Baseline struct {
	Job     string
	Model   string
	Version uint64
	// Start is the digest of the model that the run starts training from, which is the baseline
	// release's model. Start is zero if the job continues from its own model instead.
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
