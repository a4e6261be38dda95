package audit

import (
	"maps"
	"slices"
)

// Descendant is a release whose model is a copy of another release's model, or was trained starting
// from it.
type Descendant struct {
	*Released
	Parent *Released // the closest ancestor release
	Same   bool      // true if the model is the same as Parent's, as in a rollback
	// Round is normally 0. It is set if this release derives from an intermediate model of the
	// parent release's training, rather than from the parent itself. It is then the number of the
	// round that produced the intermediate model.
	Round uint64
}

// Reach lists the releases and jobs that contain a given release's model, or a model derived from
// it. It is the result of ReachOf. Releases are listed oldest first.
type Reach struct {
	// Copies lists the given release and its copies. Two releases are copies if they have a variant
	// with the same weights. Copies of copies are included.
	Copies      []*Released
	Descendants []Descendant
	// Uncertain lists releases that may or may not derive from the given release. The log lacks the
	// digests of some models' weights, so the models cannot be compared.
	Uncertain []*Released
	// Jobs lists, in sorted order, the jobs that have unreleased models related to the given
	// release. These are the models that derive from the release, and the intermediate models from
	// the release's own training.
	Jobs []string
}

// Descendants returns ReachOf(records, model, version).Descendants.
func Descendants(records []Record, model string, version uint64) []Descendant {
	return ReachOf(records, model, version).Descendants
}

// ReachOf finds everything that derives from a release in the records of a verified log. The
// descendants of a release are:
//
//   - its copies, under any name
//   - the releases of jobs that started from it
//   - later releases of the same job
//   - models from the rounds that produced it, if an operator pushed them as releases
//   - the descendants of all of these
//
// A model that was modified outside the federation and then pushed has no parent in the log.
func ReachOf(records []Record, model string, version uint64) (reach Reach) {
	l := LineageOf(records)
	i := slices.IndexFunc(l.Releases,
		func(r *Released) bool { return r.Model == model && r.Version == version })
	if i < 0 || len(l.Releases[i].Variants) == 0 {
		return reach
	}
	root := l.Releases[i]
	d := descendantFinder{weights: l.weights, releases: map[releaseKey]*Released{},
		jobs:  map[string]source{},
		files: map[[32]byte]*Released{}, rounds: map[[32]byte]source{}, holders: map[string]bool{}}
	d.findCopies(root, l.Releases)
	d.findRounds(l)
	reach.Copies = slices.DeleteFunc(slices.Clone(l.Releases),
		func(r *Released) bool { return d.copies[r] == nil })
	for _, record := range records {
		if one := d.read(record); one.Parent != nil && one.Released != root {
			reach.Descendants = append(reach.Descendants, one)
		}
	}
	reach.Uncertain, reach.Jobs = d.possiblyRelated(l), slices.Sorted(maps.Keys(d.holders))
	return reach
}

// descendantFinder reads a log to find the releases that derive from one release, called the traced
// release. In its maps, a nil release means "not derived from the traced release".
type descendantFinder struct {
	weights  weightsIndex
	copies   map[*Released]*Released // maps each copy to the release that its weights came from
	releases map[releaseKey]*Released
	// files maps the digest of a variant's weights to the first release with those weights.
	files map[[32]byte]*Released
	// This map gives the release that each job's current model derives from. It is keyed by job
	// name.
	jobs map[string]source
	// This map gives the release that each round's model derives from. It is keyed by the digest of
	// the model's weights.
	rounds map[[32]byte]source
	// holders is the set of jobs that have unreleased models derived from the release being traced.
	holders  map[string]bool
	rollback bool // true if the next release is a rollback
}

// source identifies the release that a model derives from. Its `round` field has the same meaning
// as Descendant.Round.
type source struct {
	release *Released
	round   uint64
}

// findCopies finds the releases that share weights with root, directly or transitively.
func (d *descendantFinder) findCopies(root *Released, all []*Released) {
	byWeights := map[[32]byte][]*Released{}
	for _, r := range all {
		for _, blob := range r.Blobs() {
			byWeights[d.weights.model(blob)] = append(byWeights[d.weights.model(blob)], r)
		}
	}
	d.copies = map[*Released]*Released{root: root}
	for queue := []*Released{root}; len(queue) > 0; queue = queue[1:] {
		for _, blob := range queue[0].Blobs() {
			model := d.weights.model(blob)
			if d.files[model] != nil {
				continue
			}
			d.files[model] = queue[0]
			for _, r := range byWeights[model] {
				if d.copies[r] == nil {
					d.copies[r], queue = queue[0], append(queue, r)
				}
			}
		}
	}
}

// findRounds records the intermediate models that were produced while training the release being
// traced, or any copy of it. For each of these releases, it walks back through the rounds until it
// reaches the previous release.
func (d *descendantFinder) findRounds(l *Lineage) {
	for _, r := range l.Releases {
		last := l.released[releaseKey{r.Model, r.Version}]
		if d.copies[r] == nil || last == nil || last.given != nil {
			continue
		}
		for a := last.parent; a != nil && a.round > 0 && !a.released; a = a.parent {
			if model := d.weights.model(a.blob); d.rounds[model].release == nil && !a.initial {
				d.rounds[model] = source{r, a.round}
			}
		}
	}
}

// read processes the next log record. If the record is a release that derives from the traced
// release, read returns its description. Otherwise the result's Parent is nil.
func (d *descendantFinder) read(record Record) (one Descendant) {
	switch r := record.(type) {
	case *StartModel:
		d.jobs[r.Job] = source{release: d.releases[releaseKey{r.Model, r.Version}]}
		if r.Model == "" {
			d.startFromFile(r.Job, r.Blob)
		}
		d.hold(r.Job, d.jobs[r.Job].release)
	case *Baseline:
		if r.Start != [32]byte{} {
			d.jobs[r.Job] = source{release: d.releases[releaseKey{r.Model, r.Version}]}
		}
	case *RunPlanned:
		if r.FromScratch && r.Start == [32]byte{} {
			d.jobs[r.Job] = source{}
		} else if r.FromScratch {
			d.startFrom(r.Job, r.Start)
		}
	case *RoundOpened:
		// A job with an external trainer may have no StartModel record. Its initial model then
		// appears only in the record that opens its first round.
		if _, begun := d.jobs[r.Job]; !begun {
			d.startFromFile(r.Job, r.Model)
		}
		d.startFrom(r.Job, r.Model)
	case *RoundClosed:
		// If a job has both a schema and an external trainer, its initial model first appears in
		// the log as the result of round 0.
		if r.Round == 0 && d.jobs[r.Job].release == nil {
			d.startFromFile(r.Job, r.Model)
		}
		if from := d.jobs[r.Job]; from.release != nil && r.Model != [32]byte{} {
			d.rounds[d.weights.model(r.Model)] = from
			d.hold(r.Job, from.release)
		}
		d.hold(r.Job, d.files[d.weights.model(r.Model)])
	case *RolledOut:
		d.rollback = r.From > 0
	case *Released:
		return d.release(r)
	}
	return one
}

// hold records that a job has a model derived from the release `from`. It does nothing if that
// release is nil.
func (d *descendantFinder) hold(job string, from *Released) {
	if from != nil {
		d.holders[job] = true
	}
}

func (d *descendantFinder) startFromFile(job string, blob [32]byte) {
	d.jobs[job] = d.rounds[d.weights.model(blob)]
	d.startFrom(job, blob)
}

// startFrom handles a job that continues training from the model file with the given digest. If a
// release has the same weights, startFrom records that the job's model derives from that release.
func (d *descendantFinder) startFrom(job string, blob [32]byte) {
	if from, released := d.files[d.weights.model(blob)]; released {
		d.jobs[job] = source{release: from}
	}
}

func (d *descendantFinder) release(r *Released) Descendant {
	from, again := d.jobs[r.Job], d.rollback
	one := Descendant{Released: r, Parent: from.release, Round: from.round}
	d.rollback = false
	if len(r.Variants) == 0 {
		return Descendant{}
	}
	if parent := d.copies[r]; parent != nil {
		one = Descendant{Released: r, Parent: parent, Same: true}
	} else if first, known := d.files[d.weights.model(r.Variants[0].Blob)]; known {
		one = Descendant{Released: r, Parent: first, Same: true}
	}
	var descends *Released
	if one.Parent != nil {
		descends = r
	}
	d.releases[releaseKey{r.Model, r.Version}] = descends
	for _, blob := range r.Blobs() {
		if _, known := d.files[d.weights.model(blob)]; !known {
			d.files[d.weights.model(blob)] = descends
		}
	}
	if !again {
		d.jobs[r.Job] = source{release: descends}
	}
	// A release from round 0 involved no training, so the job has no other, unreleased model.
	if r.Round == 0 {
		delete(d.holders, r.Job)
	}
	return one
}

// possiblyRelated returns the releases that may be related to the release being traced, but for
// which the log gives no proof either way. Such a release may derive from the traced release, or
// the traced release may be a copy of it.
func (d *descendantFinder) possiblyRelated(l *Lineage) (all []*Released) {
	family, originals := maps.Clone(d.holders), map[*ancestor]bool{}
	for _, r := range l.Releases {
		key := releaseKey{r.Model, r.Version}
		if d.releases[key] != nil {
			family[r.Job] = true
		}
		if d.copies[r] != nil {
			for a := range l.mayBeCopyOf(l.released[key]) {
				originals[a] = true
			}
		}
	}
	fromFamily := map[*ancestor]bool{}
	for _, file := range l.files {
		for a := range l.mayBeCopyOf(file) {
			fromFamily[file] = fromFamily[file] || family[a.job]
		}
	}
	for _, r := range l.Releases {
		key := releaseKey{r.Model, r.Version}
		if a := l.released[key]; d.releases[key] == nil && a != nil &&
			(originals[a] || fromFamily[a.root]) {
			all = append(all, r)
		}
	}
	return all
}
