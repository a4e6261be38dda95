package upcmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/tableimport"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// nodeContents is a snapshot of a node's data, taken before the node starts. choir up compares it
// with up.json to detect whether the node's data or up.json has been lost.
type nodeContents struct {
	tables     []store.Table // without the tables of the directory's other jobs
	unrecorded bool          // the node is enrolled, but up.json has no entry for it
	trained    bool          // the node has sent updates

	// The following fields describe the job's table.
	files []string // digests of the imported files
	// importedFile is true if a file was ever imported into the table, even if its rows were later
	// deleted, erased or expired.
	importedFile bool
	// importedRows is true if the table has ever received rows, whether from a file, a batch of
	// rows or feedback on predictions.
	importedRows bool
}

func (j *folderJob) contentsOf(at *shop, n *node.Node, status *node.Status) nodeContents {
	_, listed := j.state.Shops[at.Name]
	s := nodeContents{trained: len(status.Sent) > 0, unrecorded: !listed && !j.state.hasTable(at.Name)}
	s.tables = slices.DeleteFunc(slices.Clone(status.Tables),
		func(t store.Table) bool { return t.Name != j.schema.Name && j.jobOfTable(t.Name) != nil })
	held, err := n.Tables().Find(j.schema.Name)
	if err != nil { // The job's table is missing or damaged. The caller can tell which from s.tables.
		return s
	}
	imports, log := held.List(), held.ImportLog()
	for _, i := range imports {
		if i.Digest != "" {
			s.files = append(s.files, i.Digest)
		}
	}
	s.importedFile = len(s.files) > 0 || log.Imported != 0
	s.importedRows = s.importedFile || len(imports) > 0 || log.Arrived != 0
	return s
}

// reconcile corrects a shop's entry in up.json, the file in which `choir up` records its imports.
// It compares the entry with the data on the shop's node, and returns the corrected entry. `schema`
// is the digest of the schema file.
func (j *folderJob) reconcile(s *shop, schema string) (importState, error) {
	initial := j.initial[s.Name]
	recorded, listed := j.record.Shops[s.Name], !initial.unrecorded
	had, tables := recorded, initial.tables
	damaged := slices.IndexFunc(tables, func(t store.Table) bool { return t.Damaged != "" })
	switch {
	case slices.ContainsFunc(tables, func(t store.Table) bool { return t.Name == j.schema.Name }):
		// The job's table exists, but it may be an empty replacement for a lost table. That is
		// suspected if up.json marks the table as lost, or has no entry for the shop. A suspect
		// table counts as lost until a file is imported into it.
		if had.Lost && initial.importedFile && !slices.Contains(initial.files, had.Rows) {
			j.warn(j.refilledTableWarning(s))
		}
		had.Lost = (had.Lost || !listed) && !initial.importedFile
		if had.Schema == "" && had.Rows == "" && (initial.importedRows || had.Lost) {
			had.Rows = unknownRows
		}
	case damaged >= 0:
		return had, usererr.WithHint(errors.New(tables[damaged].Damaged), fmt.Sprintf(
			"run choir data repair --node %s%s, then restart choir up. If the repair suggests other "+
				"commands, run them with the same --node", s.Name, j.folderSuffix()))
	case had.Lost, had.Schema == schema, len(tables) == 0 && (had.Schema != "" || !listed):
		had.Schema, had.Rows, had.Lost = "", cmp.Or(had.Rows, unknownRows), true
	// A job file that was just added may create a table. Otherwise, the schema has been renamed.
	case len(tables) > 0 && tableimport.CountRows(tables[0]) > 0 &&
		(had.Schema != "" || len(j.jobs) == 1):
		return had, usererr.WithHint(fmt.Errorf("the node's table is named %s, but the schema is "+
			"named %s",
			tables[0].Name, j.schema.Name), fmt.Sprintf("set name: %s in %s; to create a second table, "+
			"see docs/how-to/up.md#run-several-jobs", tables[0].Name, j.job.SchemaFile))
	default:
		had = importState{}
	}
	if had == recorded {
		return had, nil
	}
	return had, j.saveImportState(s, had)
}

// lostTableWarning returns the warning that a shop's table no longer exists.
func (j *folderJob) lostTableWarning(s *shop) error {
	err := fmt.Errorf("shop %s: the table was lost or dropped. choir did not rebuild it from %s, "+
		"because that file may lack later rows and corrections", j.subject(s), s.File)
	return usererr.WithHint(err, fmt.Sprintf("in the directory of choir up, run choir data restore "+
		"--node %s BACKUP. If you have no backup, restart choir up with --reimport %[1]s", j.target(s)))
}

// refilledTableWarning returns the warning for a shop whose table was lost and has since received
// other files, but not the shop's original data file. The warning is shown only once.
func (j *folderJob) refilledTableWarning(s *shop) error {
	err := fmt.Errorf("shop %s: the table was lost. Other files have been imported since then, but "+
		"%s has not been imported again. Unless you have restored a backup, the earlier rows are "+
		"still missing",
		j.subject(s), s.File)
	return usererr.WithHint(err,
		"see docs/how-to/up.md#recover-lost-data-or-keys; this warning is not repeated")
}

// unknownFileWarning returns the warning about a file that the node may have imported before
// up.json was lost.
func (j *folderJob) unknownFileWarning(s *shop) error {
	err := fmt.Errorf("shop %s: %s was not imported, because the node's rows may be newer than the "+
		"file; choir cannot check this, because %s was lost", j.subject(s), s.File, stateFile)
	return usererr.WithHint(err, fmt.Sprintf("if the file has new rows, restart with: choir up %s "+
		"--reimport %s", cli.ShellQuote(j.dir()), j.target(s)))
}
