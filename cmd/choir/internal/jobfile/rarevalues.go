package jobfile

import (
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// checkRareValues refuses a schema file that says that it lists rare values, except in the columns
// of which the job's nodes already have them.
func checkRareValues(schemaFile string, sent []string) error {
	if schemaFile == "" {
		return nil
	}
	if err := rowsfile.CheckMayLeave(schemaFile, sent); err != nil {
		return usererr.WithHint(err, "every node gets a job's schema, so draft it again with choir try; "+
			`if the values are public, delete the file's comment "not for other parties"`)
	}
	return nil
}

// keepLocalColumns makes an update keep the job's record of rare values. The job's earlier releases
// list them even if the new schema does not.
func (s *Submission) keepLocalColumns(present *choirv1.JobStatus) error {
	stored, err := tablespec.Parse(present.TableSettings)
	if err != nil {
		return err
	}
	if err := checkRareValues(s.SchemaFile, stored.Local); err != nil || stored.Local == nil {
		return err
	}
	settings, err := tablespec.Parse(s.TableSettings)
	if err != nil {
		return err
	}
	settings.Local = stored.Local
	s.TableSettings = settings.Encode()
	return nil
}
