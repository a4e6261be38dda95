package jobfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job"
	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// A job can be submitted from an experiment file. Settings that jobs and experiments share are
// copied unchanged. The settings `seeds` and `cohort`, and some settings under `fleet`, have other
// names in a job. The sections `data`, `partition` and `evaluation` apply only to simulations.

// experimentKey returns the unknown YAML key that err reports, if that key would be valid in an
// experiment file. Otherwise it returns "".
func experimentKey(err error) string {
	key := unknownTopKey(err)
	if slices.Contains(yamlfile.Keys(reflect.TypeFor[simulate.Experiment]()), key) {
		return key
	}
	return ""
}

// readExperimentJob reads a job from an experiment file, and prints the names of the sections that
// a job ignores. It is called after the file has failed to parse as a job file. `refused` is that
// parse error, and `key` is the YAML key that caused the error.
func readExperimentJob(
	path, key string, refused error, stderr io.Writer,
) (j job.Description, err error) {
	x, err := experimentfile.ReadFile(path)
	other := unknownTopKey(err)
	if slices.Contains(yamlfile.Keys(reflect.TypeFor[job.Description]()), other) {
		return j, usererr.WithHint(refused,
			fmt.Sprintf("%s is an experiment key and %s is a job key; a file cannot mix the two",
				key, other))
	}
	if err == nil {
		err = experimentfile.MakeAbsolute(&x)
	}
	if err != nil {
		return j, err
	}
	if j, err = experimentToJob(&x); err != nil {
		return j, yamlfile.Locate(path, err)
	}
	if left := simulationSections(x); len(left) > 0 {
		_, err = fmt.Fprintf(stderr,
			"%s is an experiment file; ignoring the sections that apply only to simulations: %s\n",
			path, strings.Join(left, ", "))
	}
	return j, err
}

// experimentToJob turns an experiment into a job.
func experimentToJob(x *simulate.Experiment) (job.Description, error) {
	j := job.FromExperiment(x)
	j.Schema = x.Data.Schema
	if x.Rounds == simulate.NoRounds {
		return j, setting.Errorf("rounds", " is 0, so the experiment only evaluates its initial "+
			"model; to submit it as a job, remove the key or set at least 1")
	}
	if err := cmp.Or(setting.CheckRange("rounds", float64(x.Rounds), 0, 1e6),
		setting.CheckRange("stop_early.patience", float64(x.StopEarly.Patience), 0, 1e6)); err != nil {
		return j, err
	}
	if len(x.Seeds) > 0 {
		j.Seed = x.Seeds[0]
	}
	if x.Cohort.Share != 0 {
		return j, setting.Errorf("cohort.share",
			" is %v, but a job cannot specify its cohort as a fraction of the nodes; set cohort.nodes to "+
				"the number of nodes instead", x.Cohort.Share)
	}
	percent := 100 * x.Fleet.OverSelection
	if whole := math.Round(percent); math.Abs(percent-whole) > 1e-9 {
		return j, setting.Errorf("fleet.over_selection",
			" is %v, but a job needs a whole percentage; use %v or %v", x.Fleet.OverSelection,
			math.Floor(percent)/100, math.Ceil(percent)/100)
	}
	for _, n := range []struct {
		path  string
		value float64
		unit  string
		into  *uint32
	}{
		{"cohort.nodes", float64(x.Cohort.Nodes), "", &j.Goal},
		{"fleet.least", float64(x.Fleet.Least), "", &j.MinimumCohort},
		{"fleet.over_selection", math.Round(percent), " %", &j.OverSelection},
	} {
		if !(n.value >= 0 && n.value <= 1<<16) {
			return j, setting.Errorf(n.path, " is %v%s; expected 0 to 65536%[2]s", n.value, n.unit)
		}
		if n.value > 0 {
			*n.into = uint32(n.value)
		}
	}
	return j, nil
}

// withExperimentKeys adds a hint to an error about a job setting, if that setting has a different
// name in experiment files. The hint gives the name to use.
func withExperimentKeys(err error) error {
	var settingErr *setting.Error
	if !errors.As(err, &settingErr) ||
		!slices.Contains([]string{"goal", "minimum_cohort", "over_selection_percent"}, settingErr.Path) {
		return err
	}
	return usererr.WithHint(err,
		"these keys have other names in an experiment file: goal is cohort.nodes, minimum_cohort is "+
			"fleet.least (default 2), and over_selection_percent is fleet.over_selection")
}

// simulationSections returns the names of the sections of x that apply only to simulations.
func simulationSections(x simulate.Experiment) (sections []string) {
	x.Fleet.Least, x.Fleet.OverSelection, x.Data.Schema = 0, 0, ""
	for _, s := range []struct {
		name    string
		section any
	}{{"data", x.Data}, {"partition", x.Partition}, {"fleet", x.Fleet}, {"target", x.Target},
		{"evaluation", x.Evaluation}, {"cohort: draw", x.Cohort.Draw}} {
		if !reflect.ValueOf(s.section).IsZero() {
			sections = append(sections, s.name)
		}
	}
	return sections
}
