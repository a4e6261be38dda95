package audit

import (
	"errors"
	"fmt"
	"reflect"
	"time"
)

// Scope is the part of a job's terms that specifies which data the job reads, on which nodes, and
// how often. Jobs from before protocol version 3 have no scope.
type Scope struct {
	Model       string // name under which the job's model is released
	Table       string // empty for a job without a schema
	Columns     []string
	MoreColumns uint32 // number of additional columns whose names did not fit in the record
	Label       string
	Where       []Condition // conditions on node labels; all must hold
	Goal        uint32      // target number of updates per round; 0 means one from every node
	// EveryMS is the pause between the runs of a recurring job, in milliseconds. EveryRounds is the
	// number of training rounds in each run after the first. Both are 0 if the job runs only once.
	EveryMS, EveryRounds uint64
	// Trainer holds the settings for external trainers as a JSON object, which may have no keys.
	// Trainer is the empty string if the job does not use external trainers.
	Trainer string
	// Renews is true if a masked or private job may repeat its statistics round. The field does not
	// restrict other jobs, which may always repeat that round.
	Renews bool
	// Question is set if the job is a query, which only computes statistics in a single round and
	// has no model or label. It describes the query in human-readable form.
	Question string
	Encoders []Encoder
	// Shareable lists the columns for which nodes may propose new values; see SchemaExtended.
	Shareable []string
	Devices   bool // whether the job's nodes are devices
	// Backtest is true if the job first trains without each node's newest rows, and evaluates that
	// model on them. The backtest has as many rounds as the training that follows it.
	Backtest bool
	// Differences is true if a masked job decides by the differences between models, which nodes
	// add to sums over any group. Sums with and without a node reveal its differences.
	Differences bool
	// Code is the digest of the trainer's code in hex. It is empty if the job names no code.
	Code string
}

// Encoder identifies the pretrained model that converts the text in a column into vectors.
type Encoder struct {
	Column string `json:"column"`
	Name   string `json:"name"`
	Digest string `json:"digest"` // blob id of the encoder's file, in hex
}

// Condition selects the nodes on which the named node label has one of the listed values.
type Condition struct {
	Label  string   `json:"label"`
	Values []string `json:"values"`
}

// IsZero reports whether the scope is empty. An empty scope is omitted from the audit log.
func (s *Scope) IsZero() bool { return reflect.ValueOf(*s).IsZero() }

func (s *Scope) visit(v visitor) {
	v.str(&s.Model)
	v.str(&s.Table)
	list(v, &s.Columns, v.str)
	v.uint32(&s.MoreColumns)
	v.str(&s.Label)
	list(v, &s.Where, func(c *Condition) {
		v.str(&c.Label)
		list(v, &c.Values, v.str)
	})
	v.uint32(&s.Goal)
	v.uint(&s.EveryMS)
	v.uint(&s.EveryRounds)
	if s.IsZero() {
		v.fail("the optional scope is empty; the field must be non-empty or omitted")
	}
	flags := s.Devices || s.Backtest || s.Differences || s.Code != ""
	lists := len(s.Encoders)+len(s.Shareable) > 0 || flags
	if !v.more(s.Trainer != "" || s.Renews || s.Question != "" || lists) {
		return
	}
	v.str(&s.Trainer)
	if !v.more(s.Renews || s.Question != "" || lists) {
		if s.Trainer == "" {
			v.fail("the optional trainer settings are empty; the field must be non-empty or omitted")
		}
		return
	}
	v.bool(&s.Renews)
	if !v.more(s.Question != "" || lists) {
		if !s.Renews {
			v.fail("the optional flag that allows new column statistics is false; the field must be true " +
				"or omitted")
		}
		return
	}
	v.str(&s.Question)
	if !v.more(lists) {
		if s.Question == "" {
			v.fail("the optional query description is empty; the field must be non-empty or omitted")
		}
		return
	}
	list(v, &s.Encoders, func(e *Encoder) {
		v.str(&e.Column)
		v.str(&e.Name)
		v.str(&e.Digest)
	})
	if !v.more(len(s.Shareable) > 0 || flags) {
		if len(s.Encoders) == 0 {
			v.fail("the optional list of encoders is empty; the field must be non-empty or omitted")
		}
		return
	}
	list(v, &s.Shareable, v.str)
	if !v.more(flags) {
		if len(s.Shareable) == 0 {
			v.fail("the optional list of shareable columns is empty; the field must be non-empty or omitted")
		}
		return
	}
	v.bool(&s.Devices)
	if !v.more(s.Backtest || s.Differences || s.Code != "") {
		if !s.Devices {
			v.fail("the optional flag for devices is false; the field must be true or omitted")
		}
		return
	}
	v.bool(&s.Backtest)
	if !v.more(s.Differences || s.Code != "") {
		if !s.Backtest {
			v.fail("the optional flag for a backtest is false; the field must be true or omitted")
		}
		return
	}
	v.bool(&s.Differences)
	if !v.more(s.Code != "") {
		if !s.Differences {
			v.fail("the optional flag for differences is false; the field must be true or omitted")
		}
		return
	}
	v.str(&s.Code)
	if s.Code == "" {
		v.fail("the optional digest of the code is empty; the field must be non-empty or omitted")
	}
}

// Limits restricts an officer's approval of a job to a period of time and a number of rounds. An
// approval without limits never expires, and also covers rounds that operators add later. Approvals
// that were given before protocol version 3 have no limits.
type Limits struct {
	Set bool
	// Added is the number of rounds that operators had added to the job when it was approved.
	// Adding more rounds requires a new approval.
	Added uint64
	Until int64 // last valid UTC day, in days since 1970; 0 means no expiry
}

// lastDay is 9999-12-31, in days since 1970.
const lastDay = 2_932_896

func (l *Limits) visit(v visitor) {
	v.bool(&l.Set)
	v.uint(&l.Added)
	v.int(&l.Until)
	if *l == (Limits{}) {
		v.fail("the optional approval limits are empty; the field must be non-empty or omitted")
	}
}

// Ended reports whether the approval has expired on the given day, in days since 1970.
func (l Limits) Ended(day int64) bool { return l.Until != 0 && day > l.Until }

// LastDay returns Until as a date, such as 2026-12-31. It returns "" if the approval does not
// expire.
func (l Limits) LastDay() string {
	if l.Until == 0 {
		return ""
	}
	return time.UnixMilli(l.Until * dayMS).UTC().Format(time.DateOnly)
}

// CheckLimits validates the limits of an officer's approval. `added` is the number of rounds that
// operators have added to the job so far. The approval must state the same number, which shows that
// the officer knew about all of those rounds.
func (r *Decision) CheckLimits(added uint64) error {
	switch l := r.Limits; {
	case l == Limits{}:
		return nil
	case !l.Set || r.Action != DecideApprove || l.Until < 0 || l.Until > lastDay:
		return errors.New("only an approval can have limits, and its expiry date must be before the " +
			"year 10000")
	case l.Added != added:
		return fmt.Errorf("the approval covers %d added rounds, but the job has %d; approve the "+
			"job again",
			l.Added, added)
	}
	return nil
}

// addRounds records that an operator added n rounds to the job. If the officer's approval has
// limits, it does not cover the new rounds, so the job is no longer approved.
func (j *jobHistory) addRounds(n uint64) {
	j.added += n
	j.approved = j.approved && (n == 0 || !j.limits.Set)
}

// checkScope checks that a new round stays within the job's terms. The terms limit the round's goal
// and the job's number of training rounds. Training rounds are counted separately, because the
// round number also includes evaluation rounds.
func (j *jobHistory) checkScope(r *RoundOpened) error {
	if j.terms == nil || j.terms.Scope.IsZero() {
		return nil
	}
	limit := j.submitted + j.added + j.recurred
	switch goal := j.terms.Scope.Goal; {
	// Counts and evaluations take as many devices as check in.
	case goal > 0 && r.Goal > goal && !j.terms.checksIn():
		return errors.New("the round's goal exceeds the goal in the job's terms")
	case r.RoundKind == roundTraining && j.trainings >= limit:
		return fmt.Errorf("the job's terms allow only %d training rounds", limit)
	}
	return nil
}

// recur records a new run of a recurring job. It reports whether the job's terms allow a run with
// the given number of rounds.
func (j *jobHistory) recur(rounds uint64) bool {
	j.recurred += rounds
	return j.terms == nil || j.terms.Scope.IsZero() || rounds == j.terms.Scope.EveryRounds
}
