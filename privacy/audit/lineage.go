package audit

import (
	"crypto/sha256"
	"iter"
	"maps"
	"slices"
	"time"

	"choir.example/internal/encoding/canon"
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
// and do not count. An operator's file comes from the first model of the log with its weights.
type Lineage struct {
	Releases []*Released // in the order of the log

	released  map[releaseKey]*ancestor
	rollbacks map[releaseKey]uint64 // the earlier version whose model a rollback has
	weights   weightsIndex
	all       []*ancestor // in the order of the log
	files     []*ancestor // operators' files without a known origin
	models    map[jobModel]*ancestor
}

// An ancestor is a model that a job made or was given.
type ancestor struct {
	parent *ancestor // nil for a random first model, or a file from elsewhere
	root   *ancestor // where its line begins
	index  int       // in Lineage.all
	blob   [32]byte
	job    string
	round  uint64
	day    dp.Day      // on which the round closed
	nodes  []string    // whose updates made it
	given  *StartModel // set if no round made it
	origin *Origin     // set if it was given as a file whose weights the log had before

	initial  bool // a statistics round made it, so it has learnt no weights in this job
	released bool
	// people could fetch it, or a variant of it, and the log lacks the weights of that file
	unknown bool
}

// Origin is the release or round that first had the weights of an operator's file.
type Origin struct {
	Release *Released // nil for the model of a round that was not released by then
	Variant string    // of the release
	Job     string
	Round   uint64

	model *ancestor
}

// jobModel is a model file as one job knows it. Jobs with equal seeds make equal files.
type jobModel struct {
	job  string
	blob [32]byte
}

// lineageReader has what LineageOf needs only while it reads.
type lineageReader struct {
	*Lineage
	day     dp.Day
	origins map[[32]byte]*Origin // by weights
	latest  map[string]*ancestor // the newest model of each job
	starts  map[string][32]byte  // by job: RunPlanned.Start of its last run anew
	open    map[string]*ancestor // the round that each job is in
}

// LineageOf reads the records of a verified log.
func LineageOf(records []Record) *Lineage {
	r := lineageReader{origins: map[[32]byte]*Origin{}, latest: map[string]*ancestor{},
		starts: map[string][32]byte{}, open: map[string]*ancestor{},
		Lineage: &Lineage{released: map[releaseKey]*ancestor{},
			rollbacks: map[releaseKey]uint64{}, models: map[jobModel]*ancestor{},
			weights: weightsOf(records)}}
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
		l.addStartModel(r)
	case *Baseline:
		if r.Start != [32]byte{} {
			l.addStartModel(&StartModel{Job: r.Job, Blob: r.Start, Model: r.Model, Version: r.Version})
		}
	case *RunPlanned:
		if r.Anew {
			l.starts[r.Job] = r.Start
		}
	case *RoundOpened:
		if l.latest[r.Job] == nil && l.origins[l.weights.model(r.Model)] != nil {
			l.addStartModel(&StartModel{Job: r.Job, Blob: r.Model}) // only this names a trainer's first model
		}
		l.open[r.Job] = &ancestor{parent: l.parentOf(r), job: r.Job, round: r.Round,
			initial: r.RoundKind == roundStatistics}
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
			l.close(r.Model, l.open[r.Job])
		}
	case *RolledOut:
		if r.From != 0 {
			l.rollbacks[releaseKey{r.Model, r.Version}] = r.From
		}
	case *Released:
		l.release(r)
	}
}

// parentOf returns the model that a round goes on from, nil if it makes a random one.
func (l *lineageReader) parentOf(r *RoundOpened) *ancestor {
	start, fromScratch := l.starts[r.Job]
	switch {
	case !fromScratch || r.RoundKind != roundStatistics:
		return l.find(r.Job, r.Model)
	case start == [32]byte{}:
		return nil
	}
	return l.find(r.Job, start)
}

func (l *lineageReader) addStartModel(s *StartModel) {
	a := &ancestor{parent: l.released[releaseKey{s.Model, s.Version}], job: s.Job, given: s}
	if s.Model == "" {
		if a.origin = l.origins[l.weights.model(s.Blob)]; a.origin != nil {
			a.parent = a.origin.model
		} else {
			a.unknown, l.files = !l.weights.knows(s.Blob), append(l.files, a)
		}
	}
	l.keep(s.Blob, a)
}

func (l *lineageReader) close(blob [32]byte, a *ancestor) {
	if a.round == 0 && a.parent == nil && l.origins[l.weights.model(blob)] != nil {
		l.addStartModel(&StartModel{Job: a.job, Blob: blob}) // a trainer's first model, in a job with a schema
		a.parent = l.latest[a.job]
	}
	l.keep(blob, a)
	if a.initial { // it may be that of every job with its seed
		return
	}
	a.unknown = !l.weights.knows(blob)
	if model := l.weights.model(blob); l.origins[model] == nil {
		l.origins[model] = &Origin{Job: a.job, Round: a.round, model: a}
	}
}

func (l *lineageReader) keep(blob [32]byte, a *ancestor) {
	a.day, a.blob, a.index, a.root = l.day, blob, len(l.all), a
	if a.parent != nil {
		a.root = a.parent.root
	}
	l.models[jobModel{a.job, blob}], l.latest[a.job], l.all = a, a, append(l.all, a)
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
		l.recordVariants(r, l.released[key])
	}
}

// recordVariants makes a release the origin of those of its weights that are new.
func (l *lineageReader) recordVariants(r *Released, a *ancestor) {
	if a == nil {
		return
	}
	a.released = true
	for _, v := range r.Variants {
		a.unknown = a.unknown || v.Published && !l.weights.knows(v.Blob)
		model := l.weights.model(v.Blob)
		if o := l.origins[model]; o == nil || o.Release == nil && o.model == a {
			l.origins[model] = &Origin{Release: r, Variant: v.Name, Job: r.Job, Round: r.Round, model: a}
		}
	}
}

// mayBeCopyOf yields the earlier models that an operator's file of no known origin could be a copy
// of, because the log lacks the weights of one of the two. For any other model it yields nothing.
func (l *Lineage) mayBeCopyOf(file *ancestor) iter.Seq[*ancestor] {
	return func(yield func(*ancestor) bool) {
		if file == nil || file.given == nil || file.parent != nil {
			return
		}
		unknownWeights := !l.weights.knows(file.blob)
		for _, a := range l.all[:file.index] {
			if (a.unknown || unknownWeights && (a.released || a.round > 0 && !a.initial)) && !yield(a) {
				return
			}
		}
	}
}

// RolledBackTo returns the earlier version whose model a release has, or 0.
func (l *Lineage) RolledBackTo(r *Released) uint64 {
	return l.rollbacks[releaseKey{r.Model, r.Version}]
}

// Training is what one job has contributed to a release.
type Training struct {
	Job      string
	Rounds   []uint64       // ascending; the first may be a statistics round
	From, To dp.Day         // on which the first and the last of them closed
	Nodes    map[string]int // in how many of these rounds each node counts
	Start    *StartModel    // the release or file that it began with; nil: a random model
	Origin   *Origin        // of that file; nil if the log knows none
	// that file may be a copy of an earlier model: the log lacks the weights that would tell
	Doubtful bool
}

// Trainings returns the trainings behind a release, its own first.
func (l *Lineage) Trainings(r *Released) (all []Training) {
	for a := l.released[releaseKey{r.Model, r.Version}]; a != nil; {
		t := Training{Job: a.job, To: a.day, Nodes: map[string]int{}}
		for ; a != nil && t.Start == nil; a = a.parent {
			t.From, t.Start, t.Origin = a.day, a.given, a.origin
			for range l.mayBeCopyOf(a) {
				t.Doubtful = true
				break
			}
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

// LearntFrom returns the releases that have learnt from a node, also through other releases and
// through copies.
func (l *Lineage) LearntFrom(node string) []Learnt { return l.Taught(node).Releases }

// Taught is what has learnt from one node.
type Taught struct {
	Releases []Learnt
	// releases that may have, since they come from a file that may be a copy. Jobs says what the
	// possible originals have learnt.
	Doubtful []Learnt

	lineage *Lineage
	jobs    map[*ancestor]map[string]Contribution
}

// Taught returns what has learnt from a node.
func (l *Lineage) Taught(node string) Taught {
	t := Taught{lineage: l, jobs: map[*ancestor]map[string]Contribution{}}
	for _, a := range l.all { // parents come first
		jobs := t.jobs[a.parent]
		if slices.Contains(a.nodes, node) {
			jobs = map[string]Contribution{}
			maps.Copy(jobs, t.jobs[a.parent])
			jobs[a.job] = Contribution{a.round, a.day}
		}
		t.jobs[a] = jobs
	}
	possible := map[*ancestor]map[string]Contribution{}
	for _, file := range l.files {
		possible[file] = map[string]Contribution{}
		for a := range l.mayBeCopyOf(file) {
			maps.Copy(possible[file], t.jobs[a])
		}
	}
	for _, r := range l.Releases {
		a := l.released[releaseKey{r.Model, r.Version}]
		if len(t.jobs[a]) > 0 {
			t.Releases = append(t.Releases, Learnt{r, t.jobs[a]})
		}
		if a != nil && len(possible[a.root]) > 0 {
			t.Doubtful = append(t.Doubtful, Learnt{r, possible[a.root]})
		}
	}
	return t
}

// Model returns the node's contributions to a model file of a job, by job. It may be empty, and
// must not be changed.
func (t Taught) Model(job string, blob [32]byte) map[string]Contribution {
	return t.jobs[t.lineage.models[jobModel{job, blob}]]
}
