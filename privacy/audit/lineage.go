package audit

import (
	"crypto/sha256"
	"maps"
	"slices"
	"time"

	"choir.example/internal/canon"
	"choir.example/privacy/dp"
)

// MarkSize is the length of a release's mark, in bytes.
const MarkSize = 6

// Mark identifies a release. The id of a prediction begins with it, so that nobody need keep a log
// of predictions.
func Mark(model string, version uint64) [MarkSize]byte {
	var w canon.Writer
	w.String("choir/mark/v1")
	w.String(model)
	w.Uint(version)
	sum := sha256.Sum256(w.Buf)
	return [MarkSize]byte(sum[:])
}

// Lineage says from which rounds and starting models the releases of a verified log come. A round
// counts if the released model follows from its sum. Evaluation rounds only choose among models,
// and do not count.
type Lineage struct {
	Releases []*Released // in the order of the log

	released  map[releaseKey]*ancestor
	rollbacks map[releaseKey]uint64 // the earlier version whose model a rollback has
}

// An ancestor is a model that a job made or was given.
type ancestor struct {
	parent *ancestor // nil for a random first model, or a file
	job    string
	round  uint64
	day    dp.Day      // on which the round closed
	nodes  []string    // whose updates made it
	given  *StartModel // set if no round made it
}

// jobModel is a model file as one job knows it. Jobs with equal seeds make equal files.
type jobModel struct {
	job  string
	blob [32]byte
}

// lineageReader has what LineageOf needs only while it reads.
type lineageReader struct {
	*Lineage
	day    dp.Day
	models map[jobModel]*ancestor
	latest map[string]*ancestor // the newest model of each job
	open   map[string]*ancestor // the round that each job is in
}

// LineageOf reads the records of a verified log.
func LineageOf(records []Record) *Lineage {
	r := lineageReader{models: map[jobModel]*ancestor{}, latest: map[string]*ancestor{},
		open: map[string]*ancestor{}, Lineage: &Lineage{released: map[releaseKey]*ancestor{},
			rollbacks: map[releaseKey]uint64{}}}
	for _, record := range records {
		r.read(record)
	}
	return r.Lineage
}

func (l *lineageReader) read(record Record) {
	switch r := record.(type) {
	case *Genesis:
		l.day = dp.DayOf(time.UnixMilli(r.TimeMS))
	case *Dated:
		l.day = dp.DayOf(time.UnixMilli(r.TimeMS))
	case *StartModel:
		l.give(r)
	case *Baseline:
		if r.Start != [32]byte{} {
			l.give(&StartModel{Job: r.Job, Blob: r.Start, Model: r.Model, Version: r.Version})
		}
	case *RoundOpened:
		l.open[r.Job] = &ancestor{parent: l.find(r.Job, r.Model), job: r.Job, round: r.Round}
	case *BatchAccepted:
		for _, a := range r.Accepted {
			l.open[r.Job].nodes = append(l.open[r.Job].nodes, a.Node)
		}
	case *GroupsCounted:
		a := l.open[r.Job]
		a.nodes = slices.DeleteFunc(a.nodes, func(node string) bool {
			_, leftOut := slices.BinarySearch(r.LeftOut, node)
			return leftOut
		})
	case *RoundClosed:
		if r.Model != [32]byte{} {
			l.keep(r.Model, l.open[r.Job])
		}
	case *RolledOut:
		if r.From != 0 {
			l.rollbacks[releaseKey{r.Model, r.Version}] = r.From
		}
	case *Released:
		l.release(r)
	}
}

func (l *lineageReader) give(s *StartModel) {
	l.keep(s.Blob, &ancestor{parent: l.released[releaseKey{s.Model, s.Version}], job: s.Job, given: s})
}

func (l *lineageReader) keep(blob [32]byte, a *ancestor) {
	a.day = l.day
	l.models[jobModel{a.job, blob}], l.latest[a.job] = a, a
}

// find returns a job's model. For a file that it does not know it returns the job's newest, so that
// no round is missed.
func (l *lineageReader) find(job string, blob [32]byte) *ancestor {
	if a := l.models[jobModel{job, blob}]; a != nil {
		return a
	}
	return l.latest[job]
}

func (l *lineageReader) release(r *Released) {
	key := releaseKey{r.Model, r.Version}
	l.Releases = append(l.Releases, r)
	switch from, back := l.rollbacks[key]; {
	case back:
		l.released[key] = l.released[releaseKey{r.Model, from}]
	case len(r.Variants) > 0:
		l.released[key] = l.find(r.Job, r.Variants[0].Blob)
	}
}

// RolledBackTo returns the earlier version whose model a release has, or 0.
func (l *Lineage) RolledBackTo(r *Released) uint64 {
	return l.rollbacks[releaseKey{r.Model, r.Version}]
}

// Training is what one job has contributed to a release.
type Training struct {
	Job      string
	Rounds   []uint64       // ascending; 0 is the statistics round
	From, To dp.Day         // on which the first and the last of them closed
	Nodes    map[string]int // in how many of these rounds each node counts
	Start    *StartModel    // the release or file that it began with; nil: a random model
}

// Trainings returns the trainings behind a release, its own first.
func (l *Lineage) Trainings(r *Released) (all []Training) {
	for a := l.released[releaseKey{r.Model, r.Version}]; a != nil; {
		t := Training{Job: a.job, To: a.day, Nodes: map[string]int{}}
		for ; a != nil && t.Start == nil; a = a.parent {
			t.From, t.Start = a.day, a.given
			if a.given == nil {
				t.Rounds = append(t.Rounds, a.round)
			}
			for _, node := range a.nodes {
				t.Nodes[node]++
			}
		}
		slices.Reverse(t.Rounds)
		all = append(all, t)
	}
	return all
}

// Contribution names the last round of a job in which a node's update entered a release.
type Contribution struct {
	Round uint64
	Day   dp.Day // on which it closed
}

// Learnt is a release that has learnt from some node.
type Learnt struct {
	*Released
	Jobs map[string]Contribution // releases may share it
}

// LearntFrom returns the releases that have learnt from a node, also through other releases.
func (l *Lineage) LearntFrom(node string) (all []Learnt) {
	known := map[*ancestor]map[string]Contribution{nil: nil}
	for _, r := range l.Releases {
		var line []*ancestor // that are not known yet, newest first
		a := l.released[releaseKey{r.Model, r.Version}]
		for _, ok := known[a]; !ok; _, ok = known[a] {
			line, a = append(line, a), a.parent
		}
		jobs := known[a]
		for _, a := range slices.Backward(line) {
			if slices.Contains(a.nodes, node) {
				before := jobs
				jobs = make(map[string]Contribution, len(before)+1)
				maps.Copy(jobs, before)
				jobs[a.job] = Contribution{a.round, a.day}
			}
			known[a] = jobs
		}
		if len(jobs) > 0 {
			all = append(all, Learnt{r, jobs})
		}
	}
	return all
}
