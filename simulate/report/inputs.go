package report

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/data/filedigest"
	"choir.example/internal/present/format"
)

// input is a file or directory that a run read, identified by the experiment setting that refers to
// it.
type input struct {
	key    string
	digest string // digest of the content; empty if the run did not record one
	path   string // empty if the experiment's settings give no path
}

// same reports whether two inputs have the same content. If they have no digests, it compares their
// paths.
func (a input) same(b input) bool {
	return a.digest == b.digest && (a.digest != "" || a.path == b.path)
}

// inputNames returns a display name for each input of the runs. Two inputs get the same name if and
// only if they have the same content.
func inputNames(runs []Run) map[input]string {
	names := map[input]string{}
	byKey := map[string][]input{}
	for i := range runs {
		digests := runs[i].Result.Inputs
		for key, path := range filedigest.Paths(&runs[i].Experiment, digests) {
			in := input{key, digests[key], path}
			if _, seen := names[in]; !seen {
				names[in], byKey[key] = "", append(byKey[key], in)
			}
		}
	}
	for _, all := range byKey {
		slices.SortFunc(all, func(a, b input) int { return cmp.Compare(a.path, b.path) })
		for _, in := range all {
			names[in] = all[slices.IndexFunc(all, in.same)].name(all)
		}
	}
	return names
}

// name returns the shortest suffix of the input's path that distinguishes it from all inputs with
// different content. If different content was read from the same path, it appends a prefix of the
// digest.
func (a input) name(all []input) string {
	parts := strings.Split(filepath.ToSlash(a.path), "/")
	suffix := ""
	if a.path == "" || slices.ContainsFunc(all,
		func(b input) bool { return b.path == a.path && !a.same(b) }) {
		suffix = "@" + cmp.Or(a.digest[:min(8, len(a.digest))], "unverified")
	}
	for n := 1; n < len(parts); n++ {
		end := strings.Join(parts[len(parts)-n:], "/")
		if !slices.ContainsFunc(all, func(b input) bool {
			return b.path != a.path && !a.same(b) &&
				strings.HasSuffix("/"+filepath.ToSlash(b.path), "/"+end)
		}) {
			return end + suffix
		}
	}
	return a.path + suffix
}

// trainerDirs returns the distinct working directories of the runs' trainers.
func trainerDirs(runs []Run) (dirs []string) {
	for i := range runs {
		dirs = append(dirs, runs[i].Experiment.Trainer.Dir)
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// dirsDiffer reports whether the runs' trainer directories seem to hold different inputs, such as
// the trainer's own data. No digest is recorded for such inputs. dirsDiffer therefore looks for two
// runs that have the same seed, but different directories and different resulting models.
func dirsDiffer(runs []Run) bool {
	bySeed := map[uint64]*Run{}
	for i := range runs {
		r := &runs[i]
		if other := bySeed[r.Result.Seed]; other != nil &&
			other.Experiment.Trainer.Dir != r.Experiment.Trainer.Dir &&
			other.Result.ModelDigest != r.Result.ModelDigest {
			return true
		}
		bySeed[r.Result.Seed] = r
	}
	return false
}

// warnOfInputs adds warnings about runs whose inputs or choir version cannot be verified to match.
func (r *Report) warnOfInputs() {
	unverified, lacksSource := 0, false
	var runs []Run
	for _, s := range r.Setups {
		for _, run := range s.Runs {
			if run.Result.Inputs == nil && len(filedigest.Paths(&run.Experiment, nil)) > 0 {
				unverified++
			}
			lacksSource = lacksSource || run.Result.Inputs != nil &&
				filedigest.LacksSource(run.Experiment.Trainer.Command, run.Result.Inputs)
			runs = append(runs, run)
		}
		if dirs := trainerDirs(s.Runs); len(dirs) > 1 {
			r.warnings = append(r.warnings, fmt.Sprintf(
				"%s: the trainer ran in %d different directories, such as %s and %s; the trainer's code is "+
					"the same in each, but other files that it reads were not compared",
				s.Label, len(dirs), dirs[0], dirs[1]))
		}
	}
	if unverified > 0 {
		r.warnings = append(r.warnings, fmt.Sprintf(
			"unverified inputs in %s: no digests were recorded, so files are compared by path only and "+
				"changes to them cannot be detected", format.Count(unverified, "run")))
	}
	if lacksSource {
		r.warnings = append(r.warnings, filedigest.NoSourceWarning)
	}
	if versions := versionsOf(runs); len(versions) > 1 {
		r.warnings = append(r.warnings,
			"these runs come from different versions of choir: "+strings.Join(versions, ", "))
	}
}

// version returns the version of choir that finished the run.
func (r *Run) version() string { return cmp.Or(r.Result.Version, "unknown") }

// versionsOf returns the distinct versions of choir among the runs.
func versionsOf(runs []Run) (versions []string) {
	for i := range runs {
		versions = append(versions, runs[i].version())
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}
