package audit

import (
	"maps"
	"slices"
)

// Descendant is a release whose model is that of another, or was trained on from it.
type Descendant struct {
	*Released
	Parent *Released // the nearest release that it comes from
	Same   bool      // it has its parent's model, as a rollback does
	// if not 0, it comes from the model of this round of its parent's job, which led to the parent
	Round uint64
}

// Reach is where the model of a release has got to. Releases are listed oldest first.
type Reach struct {
	// the release, and those that share the weights of a variant with it or with each other
	Copies      []*Released
	Descendants []Descendant
	// releases that may descend from it too: the log lacks the weights that would tell
	Doubtful []*Released
	// sorted jobs with other models that come from it, or that led to it
	Jobs []string
}

// Descendants returns the Descendants of ReachOf.
func Descendants(records []Record, model string, version uint64) []Descendant {
	return ReachOf(records, model, version).Descendants
}

// ReachOf follows a release through the records of a verified log. Its descendants are its copies
// under any name, the releases of jobs that started from it, later ones of its own job, pushed
// models of the rounds that made it, and theirs. A model that was changed elsewhere and then pushed
// has no parent in the log.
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

// descendantFinder follows a model through a log. In all its maps nil stands for "does not
// descend".
type descendantFinder struct {
	weights  weightsIndex
	copies   map[*Released]*Released // with the release that each has its weights from
	releases map[releaseKey]*Released
	files    map[[32]byte]*Released // by the model of a variant: the first release with it
	jobs     map[string]source      // of each job's present model
	rounds   map[[32]byte]source    // of the model of each closed round
	holders  map[string]bool        // jobs with models that descend and are no releases
	rollback bool                   // the next release brings back an earlier one
}

// source is the release from which a model comes. See Descendant for round.
type source struct {
	release *Released
	round   uint64
}

// findCopies finds the releases that share weights with the root, also through each other.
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

// findRounds finds the rounds that led to each copy, back to the release before it.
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

// read takes the next record. The result has a parent if that is a release which descends.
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
		if _, begun := d.jobs[r.Job]; !begun { // only this record names a trainer's first model
			d.startFromFile(r.Job, r.Model)
		}
		d.startFrom(r.Job, r.Model)
	case *RoundClosed:
		if r.Round == 0 && d.jobs[r.Job].release == nil { // or this one, if the job has a schema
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

// hold notes that a job has a model, if that comes from a release.
func (d *descendantFinder) hold(job string, from *Released) {
	if from != nil {
		d.holders[job] = true
	}
}

func (d *descendantFinder) startFromFile(job string, blob [32]byte) {
	d.jobs[job] = d.rounds[d.weights.model(blob)]
	d.startFrom(job, blob)
}

// startFrom notes that a job goes on from a model, if that is a release's.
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
	if r.Round == 0 { // the job has no model but the release
		delete(d.holders, r.Job)
	}
	return one
}

// possiblyRelated returns the other releases that may come from the model, and those from which it
// may have been copied.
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
