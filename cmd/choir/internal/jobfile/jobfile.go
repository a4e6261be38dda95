// Package jobfile reads job files, and the schema, model and data files that they refer to, for the
// commands that submit jobs. It decides which settings a job update keeps, and produces notes and
// warnings for the operator.
//
// Read returns a Submission, and Submission.Submit sends it to the coordinators. Pushed builds the
// job for choir model push. Package job defines the keys of a job file and their defaults.
package jobfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/fedavg"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/job/timetable"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// Overrides holds command-line flags that override the file paths in a job file.
type Overrides struct {
	Schema string `help:"Schema of the nodes' data. Overrides the path under schema in the job file." placeholder:"FILE" type:"path"`
	Public string `help:"File of public rows, which the coordinators may see. The feddf and fltrust strategies use them. Overrides the job file's public: setting." placeholder:"FILE" type:"path"`

	Adapt func(*job.Description) `kong:"-"` // optional; modifies the job before validation
}

// movedKeys maps top-level keys of earlier versions to examples of the sections that replace them.
var movedKeys = map[string]string{
	"hidden": "architecture: {name: mlp, hidden: [32]}", "local_epochs": "local: {epochs: 2}",
	"batch":         "local: {batch: 32}",
	"learning_rate": "local: {learning_rate: 0.1}", "server_rate": "strategy: {server_rate: 1}",
	"range": "compression: {range: 4}",
	"clip":  "privacy: {clip: 1}",
}

// unknownTopKey returns the key if err reports an unknown top-level key. Otherwise it returns "".
func unknownTopKey(err error) string {
	if e := (*yamlfile.UnknownKey)(nil); errors.As(err, &e) && e.Section == "" {
		return e.Key
	}
	return ""
}

// withSectionHint adds a hint to an error about a key that has moved into a section.
func withSectionHint(err error) error {
	if now := movedKeys[unknownTopKey(err)]; now != "" {
		return usererr.WithHint(err, fmt.Sprintf("this key has moved into a section; write it as in "+
			"this example: %s", now))
	}
	return err
}

// Submission is a job that is ready to submit, with the files that coordinators need to run it.
type Submission struct {
	*choirv1.SubmitJobRequest
	Model      []byte              // initial model file of an external model, or nil
	Encoders   encoderloader.Files // the encoders that the schema names
	SchemaFile string
	Resolved   bool // true if the job uses a default architecture or a default number of rounds

	AsIs       bool // see AsIsFlag
	hadSplitBy bool // true if splitBy was removed from the schema, for devices

	// ResetColumns names the columns in which a job update keeps no merged or proposed values.
	ResetColumns []string
	// LocalNodes names the nodes on which the caller sets the schema itself.
	LocalNodes []string
	Excluded   []Exclusion // the nodes that a job update would exclude; set by SendUpdate

	source
}

// source holds a job file as the user wrote it, and the inputs for resolving its defaults.
type source struct {
	file   job.Description
	path   string
	lines  map[string]int  // line number of each key in the file
	schema *schemas.Schema // nil if the job has no schema
	start  *fedavg.Settings

	external *model.External // nil unless the job file names an external model file
	// imported is true if choir can run the external model natively. The job's releases then have
	// variants.
	imported bool
	// experiment is true for an experiment file, whose updates are not compressed by default.
	experiment bool
}

// Read reads a job file or an experiment file, and the files that it refers to. Paths in the job
// file are relative to its directory. Paths in the `given` argument override those in the job file.
// Read prints notes to stderr.
func Read(path string, given Overrides, stderr io.Writer) (*Submission, error) {
	return ReadContext(context.Background(), path, given, stderr)
}

// ReadContext is like Read, but cancelling ctx stops the download of an encoder.
func ReadContext(
	ctx context.Context, path string, given Overrides, stderr io.Writer,
) (*Submission, error) {
	j := job.Defaults()
	lines, err := yamlfile.ReadLines(path, &j)
	key := experimentKey(err)
	if key != "" {
		lines = nil
		j, err = readExperimentJob(path, key, err, stderr)
	}
	if err != nil {
		return nil, usererr.FileError("job file", withSectionHint(err))
	}
	j.Name, j.Model = names.Resolve(j.Name), names.Resolve(j.Model)
	j.Start = names.ResolveRelease(j.Start)
	j.Schema, j.Public = cmp.Or(given.Schema, j.Schema), cmp.Or(given.Public, j.Public)
	if given.Adapt != nil {
		given.Adapt(&j)
	}
	if j.Name == "" {
		return nil, usererr.WithHint(fmt.Errorf("%s: name is missing", path),
			"set name in the job file; a name may contain letters, digits, ., _ and -")
	}
	needsSchema := capability.Check(j.FamilyPart(), jobspec.WithoutSchema) != nil
	if j.Schema == "" && (needsSchema || j.Validation+j.Public != "") {
		return nil, usererr.WithHint(fmt.Errorf("%s: schema is missing", path),
			"specify the file that describes the columns, for example with schema: shop.yaml or --schema "+
				"shop.yaml")
	}
	if j.Model == "" {
		j.Model = j.Name
	}
	j.At = strings.Join(strings.Fields(j.At), " ")
	if j.At != "" && lines["every"] == 0 {
		j.Every = 24 * time.Hour
	}
	from := source{path: path, lines: lines, experiment: key != ""}
	s, err := newSubmission(ctx, &j, from, stderr)
	if key != "" {
		err = withExperimentKeys(err)
	}
	return s, err
}

// newSubmission reads the files that a job refers to and validates the complete job.
func newSubmission(
	ctx context.Context, j *job.Description, from source, stderr io.Writer,
) (_ *Submission, err error) {
	path := from.path
	s := &Submission{SubmitJobRequest: &choirv1.SubmitJobRequest{FitDuration: j.Duration == nil},
		source: from}
	if j.Schema != "" {
		s.SchemaFile = yamlfile.Beside(path, j.Schema)
		table, err := rowsfile.ReadTableSchema(s.SchemaFile)
		if err != nil {
			return nil, fmt.Errorf("%s: schema: %w", yamlfile.Position(path, "schema"), err)
		}
		if err := rowsfile.CheckLabelListed(table); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		s.schema = table.WithoutKeys()
		s.TableSettings = tablespec.Of(table).Encode()
		s.schema, s.Encoders, err = encoderloader.Resolve(ctx, &cli.Terminal{Err: stderr}, s.schema,
			filepath.Dir(s.SchemaFile))
		if err != nil {
			return nil, err
		}
	}
	if s.Model, err = s.readExternal(j, stderr); err != nil {
		return nil, yamlfile.Locate(path, err)
	}
	if j.ForDevices() && s.schema != nil && s.schema.SplitBy != "" {
		s.hadSplitBy = true
		s.schema = new(*s.schema)
		s.schema.SplitBy = ""
	}
	s.file = *j
	s.Keys = s.keys()
	s.defaultUser()
	s.allowMaskSettings()
	if s.Spec, err = s.resolve(); err != nil {
		return nil, err
	}
	s.Routine = &choirv1.JobRoutine{At: j.At, KeepReleases: j.KeepReleases}
	err = cmp.Or(s.checkWindow(), s.checkGroups(), timetable.Check(j.At, s.Spec.EveryMs))
	if err != nil {
		return nil, yamlfile.Locate(path, err)
	}
	if s.Backtest, err = j.Backtest.Message(); err != nil {
		return nil, yamlfile.Locate(path, err)
	}
	// The backtest was computed from the rows without noise.
	if j.Privacy.Protects() {
		s.Backtest = nil
	} else if j.Backtest.Stale(s.schema) {
		s.Backtest = nil
		fmt.Fprintf(stderr, "%s: the backtest is left out, because the schema's label or inputs have "+
			"changed; remove the key, or copy it from a new run of choir try --schema\n", path)
	} else if s.Backtest != nil && s.schema != nil &&
		s.schema.Problem().UsesLog() != jobspec.Declare(s.Spec).Family.UsesLog {
		s.Backtest = nil
		fmt.Fprintf(stderr, "%s: the backtest is left out, because choir try measures another kind of "+
			"recommender for this schema; remove the key\n", path)
	}
	if j.Rounds > s.Spec.Rounds {
		fmt.Fprintf(stderr, "%s: with %s, the job runs %s instead of %d\n", path,
			jobspec.Declare(s.Spec).Family.Name, format.Count(int(s.Spec.Rounds), "round"), j.Rounds)
	}
	// Ignore the error. Anything that makes jobspec.View fail would already have made the earlier
	// call to `resolve` fail.
	view, _ := jobspec.View(&j.Settings, s.schema)
	if note := jobspec.UnusedColumnsNote(view); note != "" {
		fmt.Fprintf(stderr, "%s: %s\n", path, note)
	}
	s.Resolved = j.HasDefaultSettings() || j.Rounds == 0 && s.Spec.MinGainPpm > 0
	return s, readSets(j, path, s.schema, s.SubmitJobRequest)
}
