package audit

import (
	"errors"
	"fmt"
)

// KindRunPlanned is the kind of RunPlanned.
const KindRunPlanned Kind = 70

// MostTrials is the number of trials that may follow an ordinary run of a recurring job.
const MostTrials = 2

// RunPlanned says how a recurring job trains in the run that has just begun. The strategy starts
// without state. A run has no such record if it and the run before read all rows and train on.
type RunPlanned struct {
	Job string
	// Its training rounds follow this number. If it is Anew, the statistics round has the number.
	// 0: they follow the job's last round, and all other fields are zero.
	Began        uint64
	Train, Judge Window
	Anew         bool     // it begins with new statistics and a new model
	Start        [32]byte // the model whose weights the new one has; zero if they are random
	Trial        bool     // it follows another run without a rest
	Margin       int64    // by how many tenths of a standard error it must beat the served model
	Why          string
}

// Window names each node's newest rows: a share of those that it had at a time, and all that came
// later. The zero value has all rows.
type Window struct {
	At     int64  // in Unix milliseconds
	Newest uint32 // the share, in millionths
}

// Kind returns the kind of the record.
func (*RunPlanned) Kind() Kind { return KindRunPlanned }

func (r *RunPlanned) visit(v visitor) {
	v.str(&r.Job)
	v.uint(&r.Began)
	for _, w := range []*Window{&r.Train, &r.Judge} {
		v.int(&w.At)
		v.uint32(&w.Newest)
	}
	v.bool(&r.Anew)
	v.digest(&r.Start)
	v.bool(&r.Trial)
	v.int(&r.Margin)
	v.str(&r.Why)
}

// planRun checks that a plan comes before its run's first round, and uses no number again.
func (h *history) planRun(r *RunPlanned) error {
	j, err := h.idleJob(r.Job)
	if err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	first := r.Began + 1
	if r.Anew {
		first = r.Began
	}
	switch {
	case !j.unplanned:
		err = errors.New("it does not begin a run")
	case r.Began == 0 && *r != RunPlanned{Job: r.Job}:
		err = errors.New("it does not say where its rounds begin")
	case r.Began > 0 && j.last != nil && first <= j.last.Round:
		err = fmt.Errorf("it uses the number of round %d again", first)
	case r.Start != [32]byte{} && (!r.Anew || r.Start != j.model):
		err = errors.New("it takes its weights from another model than the job's")
	case r.Anew && !j.terms.MayRenew() && (j.hasStatistics || j.hasStartModel):
		err = errors.New("its terms allow no new statistics")
	case r.Trial && j.trials >= MostTrials:
		err = fmt.Errorf("more than %d trials follow each other", MostTrials)
	case j.terms.Protects() && (r.Trial || r.Train != Window{} || r.Judge != Window{}):
		err = errors.New("a private job has neither trials nor windows of the newest rows")
	}
	if err != nil {
		return fmt.Errorf("plan of job %s: %w", r.Job, err)
	}
	j.unplanned, j.run, j.strategy = false, *r, [32]byte{}
	j.trials++
	if !r.Trial {
		j.trials = 0
	}
	if r.Began > 0 {
		j.next, j.lastAttempt, j.candidates = first, 0, nil
	}
	if r.Anew {
		j.model, j.steps = r.Start, nil
	}
	return nil
}
