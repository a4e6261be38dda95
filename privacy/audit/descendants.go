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
	// Round is normally 0. Otherwise the release derives from an intermediate model that later led
	// to Parent, and Round is the round of Parent's job that produced that model.
	Round uint64
}

// Reach lists the releases and jobs that contain a release's model or derive from it. Releases are
// listed oldest first.
type Reach struct {
	// Copies lists the release itself and the releases that share a variant's weights with it,
	// directly or transitively.
	Copies      []*Released
	Descendants []Descendant
	// Doubtful lists releases that may also derive from the release. This cannot be decided,
	// because the log lacks the digests of some models' weights.
	Doubtful []*Released
	// Jobs lists, in sorted order, the jobs that hold related models other than releases. A model
	// is related if it derives from the release or led to it.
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
	reach.Doubtful, reach.Jobs = d.possiblyRelated(l), slices.Sorted(maps.Keys(d.holders))
	return reach
}

// descendantFinder tracks the descendants of one release through a log. In all its maps, a nil
// release means "not a descendant".
type descendantFinder struct {
	weights  weightsIndex
	copies   map[*Released]*Released // maps each copy to the release that its weights came from
	releases map[releaseKey]*Released
	files    map[[32]byte]*Released // maps a variant's weights to the first release that had them
	jobs     map[string]source      // source of each job's current model
	rounds   map[[32]byte]source    // source of each closed round's model
	holders  map[string]bool        // jobs that hold descendant models other than releases
	rollback bool                   // true if the next release is a rollback
}

// source identifies the release that a model derives from. round has the same meaning as
// Descendant.Round.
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

// findRounds finds, for each copy, the training rounds that led to it since the previous release.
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

// read processes the next record. The result has a non-nil Parent only if the record is a
// descendant release.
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
		if r.Anew && r.Start == [32]byte{} {
			d.jobs[r.Job] = source{}
		} else if r.Anew {
			d.startFrom(r.Job, r.Start)
		}
	case *RoundOpened:
		// an external trainer's initial model appears only in this record
		if _, begun := d.jobs[r.Job]; !begun {
			d.startFromFile(r.Job, r.Model)
		}
		d.startFrom(r.Job, r.Model)
	case *RoundClosed:
		// in a job with a schema, an external trainer's initial model first appears in this record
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

// hold records that a job holds a descendant model. It does nothing if from is nil.
func (d *descendantFinder) hold(job string, from *Released) {
	if from != nil {
		d.holders[job] = true
	}
}

func (d *descendantFinder) startFromFile(job string, blob [32]byte) {
	d.jobs[job] = d.rounds[d.weights.model(blob)]
	d.startFrom(job, blob)
}

// startFrom records that a job continues from the model in blob, if that model belongs to a
// release.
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
	if r.Round == 0 { // the release is the job's only model
		delete(d.holders, r.Job)
	}
	return one
}

// possiblyRelated returns the releases whose relation to the tracked release cannot be decided.
// They may derive from it, or it may be a copy of them.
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
