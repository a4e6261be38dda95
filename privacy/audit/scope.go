package audit

import (
	"errors"
	"fmt"
	"reflect"
	"time"
)

// Scope is the part of a job's terms that says what it reads, where, and how often. Jobs from
// before protocol 3 have none.
type Scope struct {
	Model       string // name of its releases
	Table       string // empty for a job without a schema
	Columns     []string
	MoreColumns uint32 // number of further columns, whose names did not fit into the log
	Label       string
	Where       []Condition // on the labels of nodes; all must hold
	Goal        uint32      // updates wanted per round; 0: one from every node
	// pause after each release, and training rounds after each pause; 0 if the job runs once
	EveryMS, EveryRounds uint64
	// if trainers do the job: the JSON object of its settings for them, which may have no keys
	Trainer string
	// whether a masked or private job may gather its statistics again; other jobs always may
	Renews bool
	// of a query, in words. A query has one statistics round, and neither model nor label.
	Question string
	Encoders []Encoder
}

// Encoder is the pretrained model that turns a column's texts into vectors.
type Encoder struct {
	Column string `json:"column"`
	Name   string `json:"name"`
	Digest string `json:"digest"` // blob id of its file, in hex
}

// Condition holds for nodes whose label has one of the values.
type Condition struct {
	Label  string   `json:"label"`
	Values []string `json:"values"`
}

// IsZero reports whether the log does not record the scope.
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
		v.fail("an empty scope")
	}
	encodes := len(s.Encoders) > 0
	if !v.more(s.Trainer != "" || s.Renews || s.Question != "" || encodes) {
		return
	}
	v.str(&s.Trainer)
	if !v.more(s.Renews || s.Question != "" || encodes) {
		if s.Trainer == "" {
			v.fail("empty settings")
		}
		return
	}
	v.bool(&s.Renews)
	if !v.more(s.Question != "" || encodes) {
		if !s.Renews {
			v.fail("no renewal at the end")
		}
		return
	}
	v.str(&s.Question)
	if !v.more(encodes) {
		if s.Question == "" {
			v.fail("an empty question")
		}
		return
	}
	list(v, &s.Encoders, func(e *Encoder) {
		v.str(&e.Column)
		v.str(&e.Name)
		v.str(&e.Digest)
	})
	if len(s.Encoders) == 0 {
		v.fail("no encoders at the end")
	}
}

// Limits bound an approval. One without them, as all before protocol 3, has no end and covers
// rounds that operators add later.
type Limits struct {
	Set   bool
	Added uint64 // rounds that operators have added so far; more need a new approval
	Until int64  // last day in UTC, counted from 1970; 0: no end
}

// lastDay is 9999-12-31.
const lastDay = 2_932_896

func (l *Limits) visit(v visitor) {
	v.bool(&l.Set)
	v.uint(&l.Added)
	v.int(&l.Until)
	if *l == (Limits{}) {
		v.fail("empty limits")
	}
}

// Ended reports whether a day, counted from 1970, is past the approval's end.
func (l Limits) Ended(day int64) bool { return l.Until != 0 && day > l.Until }

// LastDay returns Until as a date, such as 2026-12-31. It is empty without an end.
func (l Limits) LastDay() string {
	if l.Until == 0 {
		return ""
	}
	return time.UnixMilli(l.Until * dayMS).UTC().Format(time.DateOnly)
}

// CheckLimits refuses malformed limits, and those of an officer who has not seen all the rounds
// that were added to the job.
func (r *Decision) CheckLimits(added uint64) error {
	switch l := r.Limits; {
	case l == Limits{}:
		return nil
	case !l.Set || r.Action != DecideApprove || l.Until < 0 || l.Until > lastDay:
		return errors.New("only an approval has limits, and it ends before the year 10000")
	case l.Added != added:
		return fmt.Errorf("it approves %d added rounds, and the job has %d; approve it again",
			l.Added, added)
	}
	return nil
}

// addRounds notes that an operator added rounds. That ends an approval with limits.
func (j *jobHistory) addRounds(n uint64) {
	j.added += n
	j.approved = j.approved && (n == 0 || !j.limits.Set)
}

// checkScope holds a round against what the job's terms say about rounds and nodes. Evaluations
// take up numbers too, so only training rounds are counted.
func (j *jobHistory) checkScope(r *RoundOpened) error {
	if j.terms == nil || j.terms.Scope.IsZero() {
		return nil
	}
	limit := j.submitted + j.added + j.recurred
	switch goal := j.terms.Scope.Goal; {
	case goal > 0 && r.Goal > goal:
		return errors.New("its goal is above that of the job's terms")
	case r.RoundKind == roundTraining && j.trainings >= limit:
		return fmt.Errorf("the job's terms allow %d training rounds", limit)
	}
	return nil
}

// recur checks that the job's terms let it train again, for so many rounds.
func (j *jobHistory) recur(rounds uint64) bool {
	j.recurred += rounds
	return j.terms == nil || j.terms.Scope.IsZero() || rounds == j.terms.Scope.EveryRounds
}
