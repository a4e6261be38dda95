package jobfile

import (
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/config/setting"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
)

// checkWindow refuses what the specification does not show: it has neither keys nor public rows.
func (s *Submission) checkWindow() error {
	if s.file.Window == "" {
		return nil
	}
	table, err := rowsfile.ReadTableSchema(s.SchemaFile)
	if err != nil {
		return err
	}
	if !table.Keyed() {
		return setting.Errorf("window", " needs a key in schema %s, or a row that is exported again "+
			"would get a new budget; give its id column key: true, here and on the nodes", table.Name)
	}
	return jobspec.Declare(s.Spec).CheckJudged(s.Spec, s.file.Validation != "")
}

// WindowNote explains the job's window to whoever submits it; empty if it has none.
func (s *Submission) WindowNote() string {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || settings.Privacy.Window == 0 {
		return ""
	}
	runs, rounds := jobspec.Declare(s.Spec).Runs(s.Spec)
	return protect.ExplainRecurrence(settings.Privacy, runs, rounds)
}
