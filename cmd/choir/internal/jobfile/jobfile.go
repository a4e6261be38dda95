// Package jobfile reads the files that jobs are submitted from.
package jobfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/yamlfile"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/capability"
	"choir.example/internal/family"
	"choir.example/internal/job/defaults"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/setting"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
)

// Overrides replace files that a job's file names.
type Overrides struct {
	Schema string `help:"The schema of the nodes' data, in place of schema in the file." placeholder:"FILE" type:"path"`
	Public string `help:"Rows that coordinators may see, for feddf and fltrust, in place of public in the file." placeholder:"FILE" type:"path"`
}

// File is a job's file. The embedded sections are the same as in experiments. The fields' comments
// become docs/reference/configuration.md.
type File struct {
	Name  string `yaml:"name"`  // name of the job: letters, digits, '.', '_' and '-'; required
	Model string `yaml:"model"` // name under which releases appear; default: the job's name
	// schema file; see docs/reference/schema.md#schema. Nodes need this schema, or one that has grown from it.
	// Only an external model may have none
	Schema string `yaml:"schema"`
	// number of training rounds. Default: 20, but a job with default settings, or with trees, trains
	// until it stops improving; see docs/how-to/run-jobs.md#how-long-a-job-trains
	Rounds uint64 `yaml:"rounds"`

	fedavg.Settings

	WeightCap int64 `yaml:"weight_cap"` // most examples that one node's update may count for
	// fewest updates that may make a model; with fewer, the round is tried again. With masks it is at
	// least hide_among + colluders, which is then the default
	MinimumCohort   uint32 `yaml:"minimum_cohort"`
	MinimumExamples int64  `yaml:"minimum_examples"` // a node with fewer training examples declines
	// number of updates that a round wants; 0 means one from every eligible node
	Goal uint32 `yaml:"goal"`
	// how many more nodes than the goal are invited, in percent. A masked job whose goal is hardly
	// above its minimum cohort invites a quarter more than that
	OverSelection uint32 `yaml:"over_selection_percent"`
	// invite only nodes whose token had these labels, such as "region in [1, 2] and tier = gold";
	// default: all nodes
	Where string `yaml:"where"`
	// hard limit on one attempt at a round, 100ms to 168h; default: up to 2h while nodes make progress
	Duration *time.Duration `yaml:"duration"`
	// how long a round that has enough nodes waits for others that are expected
	Wait        time.Duration `yaml:"wait"`
	MaxAttempts uint32        `yaml:"max_attempts"` // attempts at one round before the job fails
	// random seed; the same seed gives the same model, except for the noise of differential privacy
	Seed uint64 `yaml:"seed"`
	// most training rounds that a node may take part in; 0 means no limit
	BudgetRounds uint32    `yaml:"budget_rounds"`
	StopEarly    stopEarly `yaml:"stop_early"` // early stopping
	// train again this long after each release, such as 24h; 0 trains once. See
	// docs/how-to/run-jobs.md#recurring-jobs
	Every time.Duration `yaml:"every"`
	// a private job reads only the rows that first reached their node in the last days, such as 30d,
	// and each day's rows have a budget of their own. See docs/explanation/differential-privacy.md#jobs-that-recur
	Window  string `yaml:"window"`
	Publish string `yaml:"publish"` // none ends the job after its last round, without a release
	// which round's model is released: last or best. Default: best if the job trains until it stops
	// improving and has no robust rule, otherwise last
	Release string `yaml:"release"`
	// share of the nodes that get a release first, such as 10%; 0% gives it to all at once
	Canary cli.Percent `yaml:"canary"`
	// why the job runs, for the officer who approves it and for the audit report
	Purpose string `yaml:"purpose"`
	// release to continue from: purchase for the newest, or purchase@3. The job inherits its
	// architecture and inputs. With 0 rounds it is released as it is
	Start string `yaml:"start"`
	// what predictions do with an unknown category or a number out of range: answer takes it as
	// missing or as the nearest bound; refuse makes it an error
	Unseen string `yaml:"unseen"`
	// for a yes-or-no label: an answer with at least this probability is an alert; 0 means no alerts
	Alert float64 `yaml:"alert"`
	// for several classes: confidence threshold below which an answer names no class
	Unsure float64 `yaml:"unsure"`
	// file of public rows on which variants are evaluated; default: the nodes' validation splits
	Validation string `yaml:"validation"`
	// file of rows that coordinators may see. feddf distils on them, fltrust trains on them, and
	// students of texts and images learn from them
	Public string `yaml:"public"`
	// how the files validation and public are written, where choir cannot detect it
	Read data.Options `yaml:"read"`
	variants
	// oldest protocol that a node must speak; 0 means any. 3 gives the newest defaults in spite of
	// older nodes, and 1 or 2 the earlier ones
	Protocol uint32 `yaml:"protocol"`
	// without a goal: percentage of the active nodes that must be present for a round to open
	PresentPercent uint32        `yaml:"present_percent"`
	Seen           time.Duration `yaml:"seen"` // nodes seen within this time count as active
	// number of past rounds whose models stay on the coordinators
	KeepModels uint32 `yaml:"keep_models"`
}

// stopEarly ends the training when it no longer improves.
type stopEarly struct {
	// training ends after this many rounds without improvement; 0 means never
	Patience uint32 `yaml:"patience"`
	// smallest improvement that counts, as a share of the metric, such as 0.001. With it, rounds are
	// compared with an allowance for noise; with 0, patience counts rounds since the best one
	MinGain float64 `yaml:"min_gain"`
}

// defaultUnseen is the default of unseen: predict for rows with values that the schema does not
// know.
const defaultUnseen = "answer"

// usualDuration is how long a job without a duration waits for nodes that show no progress.
const usualDuration = 30 * time.Second

// Defaults is the job of an empty file, without the defaults that follow from the schema.
func Defaults() File {
	return File{
		WeightCap: 1 << 20, MinimumCohort: 2,
		Wait: 20 * time.Second, MaxAttempts: 5,
		Unseen:         defaultUnseen,
		variants:       usualVariants(),
		PresentPercent: 50, Seen: 24 * time.Hour, KeepModels: state.KeepRounds,
	}
}

// movedKeys maps keys of earlier versions to the sections that replace them.
var movedKeys = map[string]string{
	"hidden": "architecture: {name: mlp, hidden: [32]}", "local_epochs": "local: {epochs: 2}",
	"batch":         "local: {batch: 32}",
	"learning_rate": "local: {learning_rate: 0.1}", "server_rate": "strategy: {server_rate: 1}",
	"range": "compression: {range: 4}",
	"clip":  "privacy: {clip: 1}",
}

// unknownTopKey returns the unknown top-level key in the error, or "".
func unknownTopKey(err error) string {
	if e := (*yamlfile.UnknownKey)(nil); errors.As(err, &e) && e.Section == "" {
		return e.Key
	}
	return ""
}

// withSectionHint adds a hint to the error of a key from an earlier version.
func withSectionHint(err error) error {
	if now := movedKeys[unknownTopKey(err)]; now != "" {
		return cli.WithHint(err, fmt.Sprintf("it is now in a section, as in %s", now))
	}
	return err
}

// Submission is a job with what coordinators need beside it.
type Submission struct {
	*choirv1.SubmitJobRequest
	Model      []byte // file that an external model starts from; nil if there is none
	SchemaFile string
	Resolved   bool // defaults filled in the architecture or the rounds

	source
}

// source is a job's file as it was written.
type source struct {
	file   File
	path   string
	lines  map[string]int // of the keys that it names
	schema *data.Schema   // nil if the job has none
	start  *fedavg.Settings

	imported bool // choir runs the job's external model, so its releases have variants
}

// Read reads a job's file or an experiment's, and the files that it names. Their paths are relative
// to it, except for given, which replaces them. It prints notes to talk. The job has the defaults
// of an up-to-date federation, until Fit knows better.
func Read(path string, given Overrides, talk io.Writer) (*Submission, error) {
	j := Defaults()
	lines, err := yamlfile.ReadLines(path, &j)
	key := experimentKey(err)
	if key != "" {
		lines = nil
		j, err = readExperimentJob(path, key, err, talk)
	}
	if err != nil {
		return nil, cli.FileError("job file", withSectionHint(err))
	}
	j.Schema, j.Public = cmp.Or(given.Schema, j.Schema), cmp.Or(given.Public, j.Public)
	if j.Name == "" {
		return nil, cli.WithHint(fmt.Errorf("%s: name is missing", path),
			"give the job a name: letters, digits, ., _ and -")
	}
	if j.Schema == "" &&
		(capability.Check(j.family(), jobspec.WithoutSchema) != nil || j.Validation+j.Public != "") {
		return nil, cli.WithHint(fmt.Errorf("%s: schema is missing", path),
			"name the file that describes the columns, such as schema: shop.yaml, or --schema shop.yaml")
	}
	if j.Model == "" {
		j.Model = j.Name
	}
	s, err := j.submission(path, lines, talk)
	if key != "" {
		err = withExperimentKeys(err)
	}
	return s, err
}

// submission reads the files that a job names, and checks the whole.
func (j *File) submission(
	path string, lines map[string]int, talk io.Writer,
) (_ *Submission, err error) {
	s := &Submission{SubmitJobRequest: &choirv1.SubmitJobRequest{FitDuration: j.Duration == nil},
		SchemaFile: yamlfile.Beside(path, j.Schema), source: source{path: path, lines: lines}}
	if j.Schema != "" {
		if s.schema, err = rowsfile.ReadSchema(s.SchemaFile); err != nil {
			return nil, fmt.Errorf("%s: schema: %w", yamlfile.Position(path, "schema"), err)
		}
	}
	if s.Model, err = s.readExternal(j, talk); err != nil {
		return nil, yamlfile.Locate(path, err)
	}
	s.file = *j
	if s.Spec, err = s.resolve(defaults.Plan.Complete); err != nil {
		return nil, err
	}
	if err := s.checkWindow(); err != nil {
		return nil, yamlfile.Locate(path, err)
	}
	if j.Rounds > s.Spec.Rounds {
		fmt.Fprintf(talk, "%s: with %s the job has %d round and not %d\n", path,
			jobspec.Declare(s.Spec).Family.Name, s.Spec.Rounds, j.Rounds)
	}
	view, _ := jobspec.View(&j.Settings, s.schema) // resolve has reported its error
	if note := jobspec.Unread(view); note != "" {
		fmt.Fprintf(talk, "%s: %s\n", path, note)
	}
	s.Resolved = defaults.Apply(&j.Settings) || j.Rounds == 0 && s.Spec.MinGainPpm > 0
	return s, j.readSets(path, s.schema, s.SubmitJobRequest)
}

func (j *File) family() capability.Part { return family.Part(j.Family(j.Architecture)) }

func (j *File) spec() (*choirv1.JobSpec, error) {
	for _, n := range []struct{ key, name string }{{"name", j.Name}, {"model", j.Model}} {
		if err := state.Fit(n.name); err != nil {
			return nil, setting.Errorf(n.key, " %w", err)
		}
	}
	where, err := parseWhere(j.Where)
	if err != nil {
		return nil, setting.In("where", err)
	}
	if j.Publish == jobspec.PublishNone && j.Validation != "" {
		return nil, setting.Errorf("publish", " is %s, but validation is only for releases",
			jobspec.PublishNone)
	}
	duration := *cmp.Or(j.Duration, new(usualDuration))
	for _, d := range []struct {
		key              string
		value, low, most time.Duration
	}{{"duration", duration, 100 * time.Millisecond, 7 * 24 * time.Hour},
		{"wait", j.Wait, 0, 24 * time.Hour}, {"seen", j.Seen, 0, 7 * 24 * time.Hour}} {
		if d.value < d.low || d.value > d.most {
			return nil, setting.Errorf(d.key, " is %v, want %v to %v", d.value, d.low, d.most)
		}
	}
	settings := defaults.WithOptimiser(j.Settings)
	if err := j.planPrivacy(&settings); err != nil {
		return nil, err
	}
	algorithm, err := jobspec.Encode(&settings)
	if err != nil {
		return nil, err
	}
	spec := &choirv1.JobSpec{
		Name: j.Name, Model: j.Model, Algorithm: algorithm, Rounds: j.Rounds, Publish: j.Publish,
		WeightCap:     j.WeightCap,
		MinimumCohort: j.MinimumCohort, MinimumExamples: j.MinimumExamples, Goal: j.Goal,
		OverSelectionPercent: j.OverSelection,
		Where:                where, DurationMs: uint64(duration / time.Millisecond),
		WaitMs:      uint64(j.Wait / time.Millisecond),
		MaxAttempts: j.MaxAttempts, Seed: j.Seed, BudgetRounds: j.BudgetRounds,
		Protocol: j.Protocol, PresentPercent: omitDefault(j.PresentPercent, 50),
		SeenMs:     uint64(omitDefault(j.Seen, 24*time.Hour) / time.Millisecond),
		KeepModels: omitDefault(j.KeepModels, state.KeepRounds), Patience: j.StopEarly.Patience,
		Release: omitDefault(j.Release, defaults.ReleaseLast), CanaryPercent: uint32(j.Canary),
		Purpose: j.Purpose,
	}
	if spec.MinGainPpm, err = defaults.MinGain(j.StopEarly.MinGain); err != nil {
		return nil, err
	}
	spec.Unseen = omitDefault(j.Unseen, defaultUnseen)
	spec.Alert, spec.Unsure = j.Alert, j.Unsure
	if j.Start != "" {
		if spec.Start, err = ParseRelease(j.Start); err != nil {
			return nil, setting.Errorf("start", " %w", err)
		}
	}
	if j.Every != 0 {
		spec.EveryMs, spec.EveryRounds = uint64(max(j.Every, 0)/time.Millisecond), j.Rounds
	}
	return spec, nil
}

// ParseRelease reads the name of a release, such as purchase@3. Without a version it is the newest.
func ParseRelease(text string) (*choirv1.ReleaseRef, error) {
	name, version, named := strings.Cut(text, "@")
	ref := &choirv1.ReleaseRef{Model: name}
	if err := state.Fit(name); err != nil {
		return nil, err
	}
	var err error
	if ref.Version, err = strconv.ParseUint(version, 10, 64); named &&
		(err != nil || ref.Version == 0) {
		return nil, fmt.Errorf("is %.80q, want a model and a version, such as %s@3", text, name)
	}
	return ref, nil
}

// omitDefault returns zero for the default, because coordinators of protocol 1 do not know the
// field.
func omitDefault[T comparable](value, usual T) (said T) {
	if value != usual {
		said = value
	}
	return said
}
