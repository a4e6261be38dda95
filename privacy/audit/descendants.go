package audit

// Descendant is a release whose model is that of another, or was trained on from it.
type Descendant struct {
	*Released
	Parent *Released // the nearest release that it comes from
	Same   bool      // it has its parent's model, as a rollback does
}

// Descendants returns the releases that descend from one, oldest first: those with its model, those
// of jobs that started from it, later ones of its own job, and theirs. records are those of a
// verified log. A model that was changed elsewhere and then pushed has no parent in the log.
func Descendants(records []Record, model string, version uint64) (all []Descendant) {
	var root *Released
	for _, record := range records {
		if r, ok := record.(*Released); ok && r.Model == model && r.Version == version {
			root = r
		}
	}
	if root == nil || len(root.Variants) == 0 {
		return nil
	}
	d := descent{releases: map[releaseKey]*Released{}, jobs: map[string]*Released{},
		files: map[[32]byte]*Released{root.Variants[0].Blob: root}, rounds: map[[32]byte]*Released{}}
	for _, record := range records {
		if one := d.read(record); one.Parent != nil && one.Released != root {
			all = append(all, one)
		}
	}
	return all
}

// descent follows a model through a log. In all its maps nil stands for "does not descend".
type descent struct {
	releases map[releaseKey]*Released
	files    map[[32]byte]*Released // by float32 blob: the first release with it
	jobs     map[string]*Released   // the release from which a job's present model comes
	rounds   map[[32]byte]*Released // the same for the model of each closed round
	again    bool                   // the next release brings back an earlier one
}

// read takes the next record. The result has a parent if that is a release which descends.
func (d *descent) read(record Record) (one Descendant) {
	switch r := record.(type) {
	case *StartModel:
		d.jobs[r.Job] = d.releases[releaseKey{r.Model, r.Version}]
		if r.Model == "" {
			d.jobs[r.Job] = d.rounds[r.Blob]
			d.startFrom(r.Job, r.Blob)
		}
	case *Baseline:
		if r.Start != [32]byte{} {
			d.jobs[r.Job] = d.releases[releaseKey{r.Model, r.Version}]
		}
	case *RoundOpened:
		d.startFrom(r.Job, r.Model)
	case *RoundClosed:
		if from := d.jobs[r.Job]; from != nil {
			d.rounds[r.Model] = from
		}
	case *RolledOut:
		d.again = r.From > 0
	case *Released:
		return d.release(r)
	}
	return one
}

// startFrom notes that a job goes on from a model, if that is a release's.
func (d *descent) startFrom(job string, model [32]byte) {
	if from, released := d.files[model]; released {
		d.jobs[job] = from
	}
}

func (d *descent) release(r *Released) Descendant {
	one, again := Descendant{Released: r, Parent: d.jobs[r.Job]}, d.again
	d.again = false
	if len(r.Variants) == 0 {
		return Descendant{}
	}
	blob := r.Variants[0].Blob
	first, known := d.files[blob]
	if known {
		one.Parent, one.Same = first, true
	}
	var descends *Released
	if one.Parent != nil {
		descends = r
	}
	d.releases[releaseKey{r.Model, r.Version}] = descends
	if !known {
		d.files[blob] = descends
	}
	if !again {
		d.jobs[r.Job] = descends
	}
	return one
}
