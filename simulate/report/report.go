// Package report presents the results of experiments run by package simulate: an HTML page with
// curves, tables and published results, SVG charts for papers, and a CSV table for spreadsheets.
// Runs that differ only in their seed are drawn as one line, with a band for their range.
//
//	err := report.New(runs).WritePage(w)
//
// The package runs no experiments and reads no files.
package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/filedigest"
	"choir.example/simulate"
	"choir.example/simulate/partition"
)

// Run is one run of an experiment, with its results.
type Run struct {
	Experiment simulate.Experiment
	Result     *simulate.Result
	// Points has one entry per round. If it is nil, the report omits the network traffic.
	Points  []simulate.Point
	Picture *partition.Picture // how examples are partitioned among nodes; nil if unknown
}

// Report holds the runs to present. Runs that differ only in their seed form one Setup, and the
// setups are sorted by label.
type Report struct {
	Setups   []*Setup
	warnings []string
}

// Warnings returns the report's warnings. These are the runs' own warnings, and those about inputs
// that cannot be verified. The report also warns if two runs have the same settings and seed but
// produced different models. In that case, it uses only the first run.
func (r *Report) Warnings() []string { return r.warnings }

// Setup is one combination of experiment settings together with its runs, one per seed.
type Setup struct {
	Label  string // name that distinguishes the setup from the others
	Runs   []Run  // sorted by seed
	values map[string]string
	final  map[*simulate.Result]map[string]float64 // each run's metrics for tables
}

// New builds a report. It orders the runs by experiment, then by changed settings, then by seed.
//
// Data and trainers are compared by the digests in Result.Inputs, or by path if a result has no
// digests. Custom components (simulate.Own) are compared by their types and fields. New reads those
// fields, so no running experiment may modify them concurrently. Runs of different versions of
// choir form different setups, because defaults and algorithms may differ.
func New(runs []Run) *Report {
	r, names := &Report{}, inputNames(runs)
	byVersion := len(versionsOf(runs)) > 1
	for _, s := range setupsOf(runs, names, byVersion, false) {
		if dirsDiffer(s.Runs) {
			r.Setups = append(r.Setups, setupsOf(s.Runs, names, byVersion, true)...)
		} else {
			r.Setups = append(r.Setups, s)
		}
	}
	r.labelSetups()
	slices.SortFunc(r.Setups, func(a, b *Setup) int { return compareNatural(a.Label, b.Label) })
	for _, s := range r.Setups {
		s.Runs = slices.CompactFunc(s.Runs,
			func(a, b Run) bool { return r.isDuplicate(s.Label, a.Result, b.Result) })
		s.final = map[*simulate.Result]map[string]float64{}
		for _, run := range s.Runs {
			s.final[run.Result] = run.finalMetrics(run.Experiment.Evaluation.Average)
		}
	}
	if n := len(r.metricNames()) - len(r.NodeSummaryNames()); n > maxShown {
		r.warnings = append(r.warnings, fmt.Sprintf("figures and tables show at most %d of the %d "+
			"metrics; the CSV files have all, and simulate report --metrics selects columns", maxShown, n))
	}
	r.warnOfRuns()
	r.warnOfInputs()
	return r
}

// setupsOf groups runs by their settings and inputs, and on request by the version of choir and by
// the trainer's directory.
func setupsOf(runs []Run, names map[input]string, byVersion, byDir bool) []*Setup {
	bySetup := map[string]*Setup{}
	for _, r := range runs {
		digests := r.Result.Inputs
		values := flatten(&r.Experiment, digests,
			func(key, path string) string { return names[input{key, digests[key], path}] })
		values["fidelity"] = string(r.Result.Fidelity)
		if byVersion {
			values["choir"] = r.version()
		}
		if byDir {
			values["trainer.dir"] = r.Experiment.Trainer.Dir
		}
		key := keyOf(values)
		if bySetup[key] == nil {
			bySetup[key] = &Setup{values: values}
		}
		bySetup[key].Runs = append(bySetup[key].Runs, r)
	}
	for _, s := range bySetup {
		slices.SortStableFunc(s.Runs,
			func(a, b Run) int { return cmp.Compare(a.Result.Seed, b.Result.Seed) })
	}
	return slices.Collect(maps.Values(bySetup))
}

// isDuplicate reports whether two runs with the same settings also have the same seed. Such runs
// should produce the same model. If their models differ, isDuplicate adds a warning to the report.
func (r *Report) isDuplicate(label string, a, b *simulate.Result) bool {
	if a.Seed == b.Seed && a.ModelDigest != b.ModelDigest {
		r.warnings = append(r.warnings,
			fmt.Sprintf("%s, seed %d: two runs gave different models, %.12s… and %.12s…, perhaps because "+
				"they used different processors or builds of choir; the report uses the first",
				label, a.Seed, a.ModelDigest, b.ModelDigest))
	}
	return a.Seed == b.Seed
}

// Name returns the experiment's name.
func (s *Setup) Name() string { return s.Runs[0].Experiment.Name }

// flatten returns an experiment's settings as a map. The map's keys are dotted names, such as
// strategy.name. The `name` callback returns the display name of an input file. The settings
// `seeds` and `source` are omitted, because they may differ between the runs of one Setup.
func flatten(
	x *simulate.Experiment, digests map[string]string, name func(key, path string) string,
) map[string]string {
	values, err := filedigest.Settings(x, digests, name)
	if err != nil {
		panic(err) // numbers and strings always encode
	}
	delete(values, "seeds")
	delete(values, "source")
	if l := x.Fleet.Liars; l.Attack != "" && l.Nodes == 0 && l.Share == 0 {
		values["fleet.liars.share"] = "0" // the JSON encoding omits it
	}
	if x.Rounds == simulate.NoRounds {
		values["rounds"] = "0"
	}
	for key, value := range values {
		if value == fmt.Sprint(setting.Negligible) && !strings.Contains(key, "settings.") {
			values[key] = "0"
		}
	}
	addCustomParts(x.Own, values)
	return values
}

func keyOf(values map[string]string) string {
	var parts []string
	for k, v := range values {
		parts = append(parts, fmt.Sprintf("%q=%q", k, v))
	}
	slices.Sort(parts)
	return strings.Join(parts, "\n")
}

// labelSetups gives each Setup a label. The label consists of the experiment's name and the
// settings that vary within that experiment. Settings that end in ".name", such as strategy.name,
// come first.
//
// If a ".name" setting varies, each label omits the unset settings in the same section. For
// example, when strategies are compared, each label omits the parameters of the other strategies.
func (r *Report) labelSetups() {
	for _, group := range r.groups() {
		varying := labelKeys(group)
		for _, s := range group {
			label := s.Name()
			for i, short := range shortenKeys(varying) {
				key := varying[i]
				if v := r.shown(s, key); v != "" || appliesUnset(key, varying) {
					label += " " + short + "=" + cmp.Or(v, "default")
				}
			}
			s.Label = label
		}
	}
}

// appliesUnset reports whether a setting that is not set is known to have its default value. If the
// name of its section varies, the setting may instead belong to another strategy or architecture.
func appliesUnset(key string, varying []string) bool {
	name := key[:strings.LastIndexByte(key, '.')+1] + "name"
	return key == name || !slices.Contains(varying, name) &&
		!slices.Contains(varying, sectionName(key))
}

func namesFirst(keys []string) []string {
	var names, others []string
	for _, key := range keys {
		if strings.HasSuffix(key, ".name") {
			names = append(names, key)
		} else {
			others = append(others, key)
		}
	}
	return append(names, others...)
}

// shortenKeys removes the section prefix from each dotted key, if the key is still unique without
// it. A key that ends in ".name" is shortened to its section, so strategy.name becomes strategy.
func shortenKeys(keys []string) []string {
	keys = slices.Clone(keys)
	for i, key := range keys {
		keys[i] = strings.TrimSuffix(key, ".name")
	}
	out := slices.Clone(keys)
	for i, key := range keys {
		last := key[strings.LastIndexByte(key, '.')+1:]
		if !slices.ContainsFunc(keys,
			func(other string) bool { return other != key && strings.HasSuffix("."+other, "."+last) }) {
			out[i] = last
		}
	}
	return out
}

// groups groups the setups by experiment name, sorted by that name.
func (r *Report) groups() (all [][]*Setup) {
	byName := map[string][]*Setup{}
	var names []string
	for _, s := range r.Setups {
		if byName[s.Name()] == nil {
			names = append(names, s.Name())
		}
		byName[s.Name()] = append(byName[s.Name()], s)
	}
	sort.Slice(names, func(i, j int) bool { return compareNatural(names[i], names[j]) < 0 })
	for _, n := range names {
		all = append(all, byName[n])
	}
	return all
}

// varyingKeys returns the sorted keys whose values differ among the setups.
func varyingKeys(setups []*Setup) (keys []string) {
	seen := map[string]bool{}
	for _, s := range setups {
		for k := range s.values {
			seen[k] = true
		}
	}
	for k := range seen {
		if slices.ContainsFunc(setups,
			func(s *Setup) bool { return s.values[k] != setups[0].values[k] }) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}

// compareNatural compares strings in natural order: embedded numbers are compared by value.
func compareNatural(a, b string) int {
	for a != "" && b != "" {
		na, nb := numberPrefixLen(a), numberPrefixLen(b)
		if na > 0 && nb > 0 {
			var x, y float64
			fmt.Sscan(a[:na], &x)
			fmt.Sscan(b[:nb], &y)
			if x != y {
				return cmp.Compare(x, y)
			}
			a, b = a[na:], b[nb:]
			continue
		}
		if a[0] != b[0] {
			return cmp.Compare(a[0], b[0])
		}
		a, b = a[1:], b[1:]
	}
	return cmp.Compare(len(a), len(b))
}

// numberPrefixLen returns the length of the decimal number at the start of s.
func numberPrefixLen(s string) int {
	n := 0
	for n < len(s) && (s[n] >= '0' && s[n] <= '9' || s[n] == '.' && n > 0) {
		n++
	}
	return n
}

// Spread holds the mean, minimum and maximum of a value over seeds. All fields are NaN if no run
// has the value.
type Spread struct{ Mean, Least, Most float64 }

// spreadOf returns the mean and range of a value over the setup's runs. The callback extracts the
// value from a run; runs for which it returns false are skipped.
func (s *Setup) spreadOf(of func(r *Run) (v float64, ok bool)) Spread {
	out := Spread{0, math.Inf(1), math.Inf(-1)}
	n := 0
	for i := range s.Runs {
		if v, ok := of(&s.Runs[i]); ok {
			out.Mean += v
			out.Least, out.Most = min(out.Least, v), max(out.Most, v)
			n++
		}
	}
	if n == 0 {
		return Spread{math.NaN(), math.NaN(), math.NaN()}
	}
	out.Mean /= float64(n)
	return out
}

// Diverged describes how many of the setup's runs diverged, or returns "" if none did. These runs
// are excluded from the means and ranges of the final metrics.
func (s *Setup) Diverged() string {
	n := 0
	for _, r := range s.Runs {
		if r.Result.Diverged != "" {
			n++
		}
	}
	switch n {
	case 0:
		return ""
	case len(s.Runs):
		return "diverged"
	}
	return fmt.Sprintf("%d of %d diverged", n, len(s.Runs))
}

// Accuracy returns the final accuracy, averaged over the last rounds if the experiment sets
// evaluation.average. It is NaN if the runs have no accuracy.
func (s *Setup) Accuracy() Spread {
	return s.spreadOf(func(r *Run) (float64, bool) {
		if r.onlyLoss() {
			return 0, false
		}
		return r.meanOfLastRounds(func(m simulate.Measured) float64 { return m.Accuracy })
	})
}

// Loss returns the final loss in nats, averaged over the last rounds if the experiment sets
// evaluation.average.
func (s *Setup) Loss() Spread {
	return s.spreadOf(func(r *Run) (float64, bool) {
		mean, ok := r.meanOfLastRounds(simulate.Measured.LossOrNaN)
		return mean, ok && !math.IsNaN(mean)
	})
}

// AUC returns the final AUC, averaged over the last rounds if the experiment sets
// evaluation.average. It is NaN unless the label has two classes.
func (s *Setup) AUC() Spread {
	return s.spreadOf(func(r *Run) (float64, bool) {
		if r.Result.Final.AUC == nil {
			return 0, false
		}
		return r.meanOfLastRounds(func(m simulate.Measured) float64 {
			if m.AUC == nil {
				return math.NaN()
			}
			return *m.AUC
		})
	})
}

// AUCs reports whether any setup has an AUC.
func (r *Report) AUCs() bool {
	return slices.ContainsFunc(r.Setups, func(s *Setup) bool { return !math.IsNaN(s.AUC().Mean) })
}

// meanOfLastRounds returns the mean of a metric over the run's last n rounds, where n is the
// `evaluation.average` setting. If n is at most 1, the result is the metric of the round whose
// model was released. By default, that is the last round. ok is false if nothing was measured or
// the run diverged.
func (r *Run) meanOfLastRounds(of func(simulate.Measured) float64) (mean float64, ok bool) {
	series := r.Result.Series
	if len(series) == 0 || r.Result.Diverged != "" {
		return 0, false
	}
	if r.Result.ReleasedRound > 0 && r.Experiment.Evaluation.Average <= 1 {
		return of(r.Result.Final), true
	}
	from := series[len(series)-1].Round - max(r.Experiment.Evaluation.Average, 1)
	n := 0
	for _, m := range series {
		if m.Round > from && !m.Unmeasured {
			mean += of(m.Measured)
			n++
		}
	}
	return mean / float64(n), n > 0
}

// Averages returns the number of final rounds over which the report's metrics are averaged, as
// text. If the runs use different numbers, it lists them, as in "5 or 10". It returns "" if no run
// averages its metrics.
func (r *Report) Averages() string {
	var counts []string
	for _, s := range r.Setups {
		if n := s.Runs[0].Experiment.Evaluation.Average; n > 1 &&
			!slices.Contains(counts, strconv.Itoa(n)) {
			counts = append(counts, strconv.Itoa(n))
		}
	}
	return strings.Join(counts, " or ")
}

// Backdoor returns the attack success rate: the fraction of examples with the backdoor trigger that
// the final model assigns to the attackers' target class. It is NaN if the experiment has no
// backdoor attack.
func (s *Setup) Backdoor() Spread { return s.Other("backdoor") }

// Backdoors reports whether any setup has a backdoor attack.
func (r *Report) Backdoors() bool {
	return slices.ContainsFunc(r.Setups, func(s *Setup) bool { return !math.IsNaN(s.Backdoor().Mean) })
}

// SentARound returns the mean total size in bytes of the updates in one round.
func (s *Setup) SentARound() Spread {
	return s.spreadOf(func(r *Run) (float64, bool) {
		sum := 0.0
		for _, p := range r.Points {
			sum += float64(p.Sent)
		}
		return sum / float64(max(len(r.Points), 1)), len(r.Points) > 0
	})
}
