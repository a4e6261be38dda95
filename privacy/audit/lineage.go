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

// MarkSize is the length in bytes of the hash that Mark returns.
const MarkSize = 6

// Mark returns a short hash that identifies a release. Every prediction id starts with this mark,
// so a prediction can be traced to its release without a log of predictions.
func Mark(model string, version uint64) [MarkSize]byte {
	var w canon.Writer
	w.String("choir/mark/v1")
	w.String(model)
	w.Uint(version)
	sum := sha256.Sum256(w.Buf)
	return [MarkSize]byte(sum[:])
}

// Lineage records the rounds and initial models from which each release in a verified log derives.
// A round is included if its updates affected the released model. Evaluation rounds are excluded,
// because they only choose among models.
//
// If an operator supplies a model file, the file is treated as deriving from the earliest model in
// the log that has the same weights.
type Lineage struct {
	Releases []*Released // in log order

	released  map[releaseKey]*ancestor
	rollbacks map[releaseKey]uint64 // the earlier version that each rollback restores
	weights   weightsIndex
	all       []*ancestor // in log order
	// `files` holds the operator-supplied model files whose weights match no earlier model in the
	// log.
	files  []*ancestor
	models map[jobModel]*ancestor
}

// ancestor is a model that a job produced or was given as its initial model.
type ancestor struct {
	// parent is the model that this model derives from. It is nil for a randomly initialised model,
	// and for a supplied file of unknown origin.
	parent *ancestor
	root   *ancestor // first model in the chain of parents
	index  int       // index in Lineage.all
	blob   [32]byte
	job    string
	round  uint64
	day    dp.Day   // day on which the round closed
	nodes  []string // nodes whose updates produced the model
	// `given` is set if this model was supplied as the job's initial model. It is nil if a round
	// produced the model.
	given *StartModel
	// earlier model in the log with the same weights; set only for a supplied model file
	origin *Origin

	initial  bool // true for the untrained model that a statistics round produced
	released bool
	// `unknown` is true if copies of this model cannot be recognised. That happens if the model or
	// one of its variants was available for download, but the log has no digest of its weights.
	unknown bool
}

// Origin identifies where a model file supplied by an operator came from. It is the first release
// or round in the log that has the same weights as the file.
type Origin struct {
	// Release is the release with the same weights as the supplied file. It is nil if the file
	// instead matches a round's model that had not yet been released.
	Release *Released
	Variant string // the variant of that release that matches the file
	Job     string
	Round   uint64

	model *ancestor
}

// jobModel identifies a model file within one job. The digest alone is not enough, because jobs
// with the same seed produce identical files.
type jobModel struct {
	job  string
	blob [32]byte
}

// lineageReader holds the temporary state that LineageOf needs while reading a log.
type lineageReader struct {
	// added holds the devices in each job's latest total over several attempts; see SumAdded.
	added map[string][]string

	*Lineage
	day dp.Day
	// origins holds the first release or round with a given set of weights, keyed by the digest of
	// the weights.
	origins map[[32]byte]*Origin
	latest  map[string]*ancestor // the newest model of each job
	// `starts` holds the digest of each job's initial model, keyed by job name. It refers to the
	// job's latest run that trained from scratch (see RunPlanned.Start).
	starts map[string][32]byte
	open   map[string]*ancestor // the model that each job's open round will produce, by job name
}

// LineageOf builds the Lineage from the records of a verified log.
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
		if r.FromScratch {
			l.starts[r.Job] = r.Start
		}
	case *RoundOpened:
		if l.latest[r.Job] == nil && l.origins[l.weights.model(r.Model)] != nil {
			// A job with an external trainer may have no StartModel record. Its initial model then
			// appears only in the record that opens its first round.
			l.addStartModel(&StartModel{Job: r.Job, Blob: r.Model})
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
	case *SumAdded:
		a := l.open[r.Job]
		if r.Earlier > 0 {
			a.nodes = slices.Compact(slices.Sorted(slices.Values(append(a.nodes, l.added[r.Job]...))))
		}
		set(&l.added, r.Job, a.nodes)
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

// parentOf returns the model that a round starts from, or nil if the round initialises a model
// randomly.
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
		// This model is a supplied initial model. If a job has both a schema and an external
		// trainer, the log first shows that model as the result of round 0.
		l.addStartModel(&StartModel{Job: a.job, Blob: blob})
		a.parent = l.latest[a.job]
	}
	l.keep(blob, a)
	// Do not record an untrained model as the origin of later files with the same weights. Any job
	// with the same seed could have produced that model.
	if a.initial {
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

// find returns the job's model whose file has the given digest. If the digest is unknown, find
// returns the job's newest model, so that no round that may have contributed is missed.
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

// recordVariants records a release as the origin of its variants' weights. A file with the same
// weights can then be traced to the release. If the weights already appeared in another release or
// model, that earlier origin is kept.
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

// mayBeCopyOf yields the earlier models that an operator may have copied to make the given model
// file. It yields each model that cannot be compared with the file, because the log lacks the
// digest of either one's weights. It yields nothing if no operator supplied the file, or if the
// file's origin is known.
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

// RolledBackTo returns the earlier version that a release restores, or 0 if the release is not a
// rollback.
func (l *Lineage) RolledBackTo(r *Released) uint64 {
	return l.rollbacks[releaseKey{r.Model, r.Version}]
}

// Training describes one job's contribution to a release.
type Training struct {
	Job string
	// Rounds lists the contributing rounds in ascending order. The first may be a statistics round.
	Rounds   []uint64
	From, To dp.Day         // days on which the first and the last contributing round closed
	Nodes    map[string]int // number of contributing rounds, by node name
	Start    *StartModel    // the initial release or file; nil for a randomly initialised model
	// Origin is the earlier release or round with the same weights as the job's initial file. It is
	// nil if none is known.
	Origin *Origin
	// Uncertain is true if the log cannot show whether the job's initial file is a copy of an
	// earlier model. This happens when the log lacks the digests needed to compare their weights.
	Uncertain bool
}

// Trainings returns the contribution of each job to a release, starting with the release's own job.
func (l *Lineage) Trainings(r *Released) (all []Training) {
	for a := l.released[releaseKey{r.Model, r.Version}]; a != nil; {
		t := Training{Job: a.job, To: a.day, Nodes: map[string]int{}}
		for ; a != nil && t.Start == nil; a = a.parent {
			t.From, t.Start, t.Origin = a.day, a.given, a.origin
			for range l.mayBeCopyOf(a) {
				t.Uncertain = true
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

// Contribution identifies the last round of a job in which a node's update contributed to a
// release.
type Contribution struct {
	Round uint64
	Day   dp.Day // day on which the round closed
}

// Learnt describes a release that was trained on a given node's data.
type Learnt struct {
	*Released
	// Jobs holds the last round of each job in which the node contributed to this release. It is
	// keyed by job name. Several releases may share this map.
	Jobs map[string]Contribution
}

// LearntFrom returns the releases that were trained on a node's data, either directly or through
// other releases and copies.
func (l *Lineage) LearntFrom(node string) []Learnt { return l.Taught(node).Releases }

// Taught is the result of [Lineage.Taught]. It lists the releases that were trained on one node's
// data.
type Taught struct {
	Releases []Learnt
	// Uncertain lists the releases that may have been trained on the node's data. Each derives from
	// an operator-supplied model file, which may be a copy of an earlier model that the node helped
	// to train. In each entry, the Jobs field holds the node's contributions to such earlier
	// models.
	Uncertain []Learnt

	lineage *Lineage
	jobs    map[*ancestor]map[string]Contribution
}

// Taught returns the releases that were, or may have been, trained on a node's data.
func (l *Lineage) Taught(node string) Taught {
	t := Taught{lineage: l, jobs: map[*ancestor]map[string]Contribution{}}
	// l.all is in log order, so each model's parent has been processed before the model itself.
	for _, a := range l.all {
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
			t.Uncertain = append(t.Uncertain, Learnt{r, possible[a.root]})
		}
	}
	return t
}

// Model returns the node's contributions to one model file of a job, keyed by job name. The map may
// be empty and must not be modified.
func (t Taught) Model(job string, blob [32]byte) map[string]Contribution {
	return t.jobs[t.lineage.models[jobModel{job, blob}]]
}
