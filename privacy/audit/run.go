package audit

import (
	"errors"
	"fmt"
)

// kindRunPlanned is the kind of RunPlanned.
const kindRunPlanned Kind = 70

// MaxTrials is the maximum number of trials that may follow an ordinary run of a recurring job.
const MaxTrials = 2

// RunPlanned records how a recurring job trains in the run that has just started: which rows it
// reads, and whether it starts from scratch. The record also resets the strategy state. By default,
// a run reads all rows and continues training the existing model. No record is written if both this
// run and the previous one use that default.
type RunPlanned struct {
	Job string
	// Began is the round number just before the run's first training round. If the run starts from
	// scratch, the round with this number collects statistics.
	//
	// If Began is 0, training simply continues after the job's last round. All fields except Job
	// are then zero.
	Began             uint64
	Train, Validation Window
	FromScratch       bool // true if the run starts from scratch, with new statistics and a new model
	// Start is the digest of the model that supplies the initial weights if the run starts from
	// scratch. It is zero if the initial weights are random.
	Start [32]byte
	Trial bool // true if the run is a trial, which directly follows another run
	// Margin is the amount by which the run's model must outperform the served model, in tenths of
	// a standard error.
	Margin int64
	Why    string
}

// Window selects each node's newest rows. It includes a fraction (`Newest`) of the rows that the
// node had at a given time (`At`), and all rows that arrived later. The zero value selects all
// rows.
type Window struct {
	At     int64  // in Unix milliseconds
	Newest uint32 // fraction of the rows to select, in millionths
}

// Kind returns kindRunPlanned.
func (*RunPlanned) Kind() Kind { return kindRunPlanned }

func (r *RunPlanned) visit(v visitor) {
	v.str(&r.Job)
	v.uint(&r.Began)
	for _, w := range []*Window{&r.Train, &r.Validation} {
		v.int(&w.At)
		v.uint32(&w.Newest)
	}
	v.bool(&r.FromScratch)
	v.digest(&r.Start)
	v.bool(&r.Trial)
	v.int(&r.Margin)
	v.str(&r.Why)
}

// planRun checks a RunPlanned record and applies it. The record must come before the first round of
// its run, and must not reuse a round number.
func (h *history) planRun(r *RunPlanned) error {
	j, err := h.idleJob(r.Job)
	if err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	first := r.Began + 1
	if r.FromScratch {
		first = r.Began
	}
	switch {
	case !j.unplanned:
		err = errors.New("the plan was recorded at the wrong point; expected it at the start of a run")
	case r.Began == 0 && *r != RunPlanned{Job: r.Job}:
		err = errors.New("the plan has settings but no starting round")
	case r.Began > 0 && j.last != nil && first <= j.last.Round:
		err = fmt.Errorf("the plan reuses round number %d", first)
	case r.Start != [32]byte{} && (!r.FromScratch || r.Start != j.model):
		err = errors.New("the plan takes its initial weights from a model other than the job's")
	case r.FromScratch && !j.terms.MayRenew() && (j.hasStatistics || j.hasStartModel):
		err = errors.New("the run starts from scratch, but the job's terms do not allow new statistics")
	case r.Trial && j.trials >= MaxTrials:
		err = fmt.Errorf("there are more than %d consecutive trials", MaxTrials)
	case j.terms.Protects() && (r.Trial || r.Train != Window{} || r.Validation != Window{}):
		err = errors.New("a private job cannot run trials or restrict a run to the newest rows")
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
	if r.FromScratch {
		j.model, j.steps = r.Start, nil
	}
	return nil
}
