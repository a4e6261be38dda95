package jobfile

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"

	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/merge"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// Merged returns a job update that adds the values and ranges in the schema files to a job. It
// keeps the job's other settings, including a pending update, so it needs no job file. Send it with
// SendUpdate.
func Merged(
	ctx context.Context, f *client.Federation, present *choirv1.JobStatus, paths []string,
	stderr io.Writer,
) (*Submission, error) {
	spec := proto.CloneOf(cmp.Or(present.PendingSpec, present.Spec))
	if spec.GetEveryMs() == 0 || len(spec.Schema) == 0 {
		return nil, usererr.WithHint(fmt.Errorf("job %s is not a recurring job with a schema",
			present.Name), "submit a new job with choir job submit")
	}
	base, err := f.JobSchema(ctx, spec)
	if err != nil {
		return nil, err
	}
	settings, err := tablespec.Parse(present.TableSettings)
	if err != nil {
		return nil, err
	}
	sources, err := readSources(base, settings, paths, stderr)
	if err != nil {
		return nil, err
	}
	if len(present.TableSettings) == 0 { // an older version submitted the job
		settings = tablespec.Of(sources[0].Schema)
		settings.Shareable = nil
	}
	merged, err := settings.Extend(base, sources...)
	if err != nil {
		return nil, usererr.WithHint(err, "ask the owner for the output of choir data schema -o json, "+
			"or remove the column from the file")
	}
	settings.Merged = settings.Merged || merged.Digest() != base.Digest()
	spec.Rounds = spec.EveryRounds
	jobspec.Fill(spec, merged.Encode())
	stateProtocol(spec)
	req := &choirv1.SubmitJobRequest{Spec: spec, TableSettings: settings.Encode()}
	return &Submission{SubmitJobRequest: req}, nil
}

// readSources reads the schemas to merge into base, and names the columns that a merge ignores.
func readSources(
	base *schemas.Schema, settings tablespec.Settings, paths []string, stderr io.Writer,
) (sources []merge.Source, _ error) {
	for _, path := range paths {
		schema, err := rowsfile.ReadTableSchema(path)
		if err != nil {
			return nil, err
		}
		if err := checkRareValues(path, settings.Local); err != nil {
			return nil, err
		}
		for _, c := range slices.Concat(base.Columns, settings.Omitted) {
			rename(schema, slices.Concat([]string{c.Name}, c.Aliases, settings.Aliases[c.Name]), base)
		}
		if schema.Name != base.Name && schema.Label != base.Label {
			return nil, usererr.WithHint(fmt.Errorf("%s describes table %s with label %s, but the job "+
				"reads table %s with label %s", path, schema.Name, schema.Label, base.Name, base.Label),
				"ask the owner for the output of choir data schema --table "+base.Name+" -o json")
		}
		var extra []string
		for _, c := range schema.Columns {
			if schemas.ColumnIndex(base, c.Name) < 0 && !slices.Contains(base.Ignore, c.Name) {
				extra = append(extra, c.Name)
			}
		}
		if extra != nil {
			fmt.Fprintf(stderr, "choir: note: a merge adds no columns, so it ignores %s in %s\n",
				overview.Names(extra), path)
		}
		sources = append(sources, merge.Source{Name: path, Schema: schema})
	}
	return sources, nil
}

// rename finds a draft's column by any of its names, as choir init does, and gives it the first
// one. It skips columns that the job's schema has under their own name.
func rename(draft *schemas.Schema, names []string, base *schemas.Schema) {
	k := slices.IndexFunc(draft.Columns, func(c schemas.Column) bool {
		return schemas.ColumnIndex(base, c.Name) < 0 && slices.ContainsFunc(names, func(n string) bool {
			return infer.SameName(n, c.Name) || slices.Contains(c.Aliases, n)
		})
	})
	if k < 0 || schemas.ColumnIndex(draft, names[0]) >= 0 {
		return
	}
	old := draft.Columns[k].Name
	draft.Columns[k].Aliases = nil
	for i := range draft.Columns {
		c := &draft.Columns[i]
		for _, name := range []*string{&c.Name, &c.Of, &c.By, &c.Since, &draft.Label} {
			if *name == old {
				*name = names[0]
			}
		}
	}
}

// keepMerged adds the job's values and ranges to the schema from the job file, which lacks those of
// merges and proposals. It skips the columns in s.ResetColumns.
func (s *Submission) keepMerged(
	ctx context.Context, f *client.Federation, present *choirv1.JobStatus, stderr io.Writer,
) error {
	for _, name := range s.ResetColumns {
		if s.schema == nil || schemas.ColumnIndex(s.schema, name) < 0 {
			return usererr.Usage("--reset: the schema has no column named "+name, "")
		}
	}
	stored, err := tablespec.Parse(present.TableSettings)
	if err != nil || !stored.Merged || s.schema == nil {
		return err
	}
	latest, err := f.JobSchema(ctx, cmp.Or(present.PendingSpec, present.Spec))
	if err != nil {
		return err
	}
	// Start from the job's lists, because another order would make the job train from scratch.
	base, kept := *s.schema, schemas.Schema{}
	base.Columns = slices.Clone(base.Columns)
	for _, old := range latest.Columns {
		reset := slices.Contains(s.ResetColumns, old.Name) || slices.Contains(s.ResetColumns, old.Of)
		if k := schemas.ColumnIndex(&base, old.Name); k >= 0 && !reset && base.Columns[k].Alike(&old) {
			base.Columns[k].Categories, kept.Columns = old.Categories, append(kept.Columns, old)
		}
	}
	settings, err := tablespec.Parse(s.TableSettings)
	if err != nil {
		return err
	}
	const hint = "to use only the file's values or range for a column, run choir job update with " +
		"--narrow --reset COLUMN"
	merged, err := settings.Extend(&base, merge.Source{Name: "the job", Schema: &kept},
		merge.Source{Name: s.SchemaFile, Schema: s.schema})
	if err != nil {
		return usererr.WithHint(err, hint)
	}
	if extra := job.SchemaRemovals(merged, s.schema); extra != "" {
		fmt.Fprintf(stderr, "choir: note: the job keeps %s, which the schema file lacks; %s\n",
			format.OneLine(extra), hint)
	}
	settings.Merged = true
	s.TableSettings = settings.Encode()
	jobspec.Fill(s.Spec, merged.Encode())
	return nil
}
