// Package jobfile reads the files that jobs are submitted from, and the files that they name. It
// fits a job's defaults to a federation, and words notes for whoever submits it. Package job has
// the keys and their defaults.
package jobfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/fedavg"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/usererr"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// Overrides replace files that a job's file names.
type Overrides struct {
	Schema string `help:"The schema of the nodes' data, in place of schema in the file." placeholder:"FILE" type:"path"`
	Public string `help:"Rows that coordinators may see, for feddf and fltrust, in place of public in the file." placeholder:"FILE" type:"path"`

	Adapt func(*job.Description) `kong:"-"` // changes the file's keys before all checks; may be nil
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
		return usererr.WithHint(err, fmt.Sprintf("it is now in a section, as in %s", now))
	}
	return err
}

// Submission is a job with what coordinators need beside it.
type Submission struct {
	*choirv1.SubmitJobRequest
	Model      []byte              // file that an external model starts from; nil if there is none
	Encoders   encoderloader.Files // those that its schema names
	SchemaFile string
	Resolved   bool // defaults filled in the architecture or the rounds

	source
	zoneOmitted bool // for older members
}

// source is a job's file as it was written.
type source struct {
	file   job.Description
	path   string
	lines  map[string]int  // of the keys that it names
	schema *schemas.Schema // nil if the job has none
	start  *fedavg.Settings

	external           *model.External // nil unless the file names an external model's
	imported           bool            // choir runs the job's external model, so its releases have variants
	codecMayBeDefault  bool            // the codec may be a default
	coarseMayBeDefault bool            // and so may coarse histograms
	hadCodec           bool            // the file updates a job that has the codec
}

// Read reads a job's file or an experiment's, and the files that it names. Their paths are relative
// to it, except for given, which replaces them. It prints notes to stderr. The job has the defaults
// of an up-to-date federation, until Negotiate knows better.
func Read(path string, given Overrides, stderr io.Writer) (*Submission, error) {
	return ReadContext(context.Background(), path, given, stderr)
}

// ReadContext is Read, and ctx ends the download of an encoder.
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
	j.Schema, j.Public = cmp.Or(given.Schema, j.Schema), cmp.Or(given.Public, j.Public)
	if given.Adapt != nil {
		given.Adapt(&j)
	}
	if j.Name == "" {
		return nil, usererr.WithHint(fmt.Errorf("%s: name is missing", path),
			"give the job a name: letters, digits, ., _ and -")
	}
	needsSchema := capability.Check(j.FamilyPart(), jobspec.WithoutSchema) != nil
	if j.Schema == "" && (needsSchema || j.Validation+j.Public != "") {
		return nil, usererr.WithHint(fmt.Errorf("%s: schema is missing", path),
			"name the file that describes the columns, such as schema: shop.yaml, or --schema shop.yaml")
	}
	if j.Model == "" {
		j.Model = j.Name
	}
	from := source{path: path, lines: lines, codecMayBeDefault: key == "",
		coarseMayBeDefault: key == ""}
	s, err := newSubmission(ctx, &j, from, stderr)
	if key != "" {
		err = withExperimentKeys(err)
	}
	return s, err
}

// newSubmission reads the files that a job names, and checks the whole.
func newSubmission(
	ctx context.Context, j *job.Description, from source, stderr io.Writer,
) (_ *Submission, err error) {
	path := from.path
	s := &Submission{SubmitJobRequest: &choirv1.SubmitJobRequest{FitDuration: j.Duration == nil},
		SchemaFile: yamlfile.Beside(path, j.Schema), source: from}
	if j.Schema != "" {
		if s.schema, err = rowsfile.ReadSchema(s.SchemaFile); err != nil {
			return nil, fmt.Errorf("%s: schema: %w", yamlfile.Position(path, "schema"), err)
		}
		s.schema, s.Encoders, err = encoderloader.Resolve(ctx, &cli.Terminal{Err: stderr}, s.schema,
			filepath.Dir(s.SchemaFile))
		if err != nil {
			return nil, err
		}
	}
	if s.Model, err = s.readExternal(j, stderr); err != nil {
		return nil, yamlfile.Locate(path, err)
	}
	s.file = *j
	if s.Spec, err = s.resolve(); err != nil {
		return nil, err
	}
	if err := s.checkWindow(); err != nil {
		return nil, yamlfile.Locate(path, err)
	}
	if j.Rounds > s.Spec.Rounds {
		fmt.Fprintf(stderr, "%s: with %s the job has %d round and not %d\n", path,
			jobspec.Declare(s.Spec).Family.Name, s.Spec.Rounds, j.Rounds)
	}
	view, _ := jobspec.View(&j.Settings, s.schema) // resolve has reported its error
	if note := jobspec.UnusedColumnsNote(view); note != "" {
		fmt.Fprintf(stderr, "%s: %s\n", path, note)
	}
	s.Resolved = j.HasDefaultSettings() || j.Rounds == 0 && s.Spec.MinGainPpm > 0
	return s, readSets(j, path, s.schema, s.SubmitJobRequest)
}
