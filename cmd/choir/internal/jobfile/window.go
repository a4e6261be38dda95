package jobfile

import (
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
)

// checkWindow validates a private job that reads only recent days (the `window` setting). It makes
// two checks that need more information than the JobSpec holds:
//
//   - The table must have a key column.
//   - If the job is recurring and the nodes cannot evaluate its models, it must have public
//     validation rows.
func (s *Submission) checkWindow() error {
	if s.file.Window == "" {
		return nil
	}
	table, err := rowsfile.ReadTableSchema(s.SchemaFile)
	if err != nil {
		return err
	}
	if !table.Keyed() {
		return setting.Errorf("window", " requires a key in schema %s. Without a key, a row that is "+
			"imported twice would get a second privacy budget. Set key: true on the id column, both in "+
			"the job's schema and on the nodes", table.Name)
	}
	return jobspec.Declare(s.Spec).CheckEvaluable(s.Spec, s.file.Validation != "")
}

// checkGroups rejects a private job that nodes would decline because their table has order numbers
// but no key. The JobSpec does not hold the key.
func (s *Submission) checkGroups() error {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || !mechanism.DPSGD(settings.Privacy) || s.schema == nil {
		return nil // invalid settings are reported with the rest of the JobSpec
	}
	table, err := rowsfile.ReadTableSchema(s.SchemaFile)
	if err != nil {
		return err
	}
	return protect.CheckInherited(settings.Privacy, schemas.CouplesGroups(table))
}

// WindowNote returns a note for the operator about a private job that reads only recent days (the
// `window` setting). It returns "" for other jobs.
func (s *Submission) WindowNote() string {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || settings.Privacy.Window == 0 {
		return ""
	}
	runs, rounds := jobspec.Declare(s.Spec).Runs(s.Spec)
	return protect.ExplainRecurrence(settings.Privacy, runs, rounds)
}
