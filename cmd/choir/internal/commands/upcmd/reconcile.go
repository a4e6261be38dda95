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

// nodeContents is what a node has before a start. A start compares it with up.json, because either
// may have been lost.
type nodeContents struct {
	tables  []store.Table
	trained bool // the node has sent updates

	// of the job's table
	files        []string // digests of its imports
	importedFile bool     // also if the rows have since been deleted, erased or expired
	importedRows bool     // the same for files, batches and feedback
}

func contentsOf(n *node.Node, status *node.Status, table string) nodeContents {
	s := nodeContents{tables: status.Tables, trained: len(status.Sent) > 0}
	held, err := n.Tables().Find(table)
	if err != nil { // it is missing or damaged, as tables shows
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

// reconcile corrects a shop's entry in up.json by what its node has, and returns it. schema is the
// digest of the schema's file.
func (d *deployment) reconcile(s *shop, schema string) (importState, error) {
	recorded, listed := d.state.Shops[s.Name]
	had, tables := recorded, s.initial.tables
	damaged := slices.IndexFunc(tables, func(t store.Table) bool { return t.Damaged != "" })
	switch {
	case slices.ContainsFunc(tables, func(t store.Table) bool { return t.Name == d.schema.Name }):
		// Without an entry, a table that has had no file may be one that replaces a lost table.
		if had.Lost && s.initial.importedFile && !slices.Contains(s.initial.files, had.Rows) {
			d.warn(d.refilledTableWarning(s))
		}
		had.Lost = (had.Lost || !listed) && !s.initial.importedFile
		if had.Schema == "" && had.Rows == "" && (s.initial.importedRows || had.Lost) {
			had.Rows = unknownRows
		}
	case damaged >= 0:
		return had, usererr.WithHint(errors.New(tables[damaged].Damaged), fmt.Sprintf("run choir data "+
			"repair --node %s%s, and give the same --node to commands that it advises; then restart "+
			"choir up", s.Name, d.folderSuffix()))
	case had.Lost, had.Schema == schema, len(tables) == 0 && (had.Schema != "" || !listed):
		had.Schema, had.Rows, had.Lost = "", cmp.Or(had.Rows, unknownRows), true
	case len(tables) > 0 && tableimport.CountRows(tables[0]) > 0:
		return had, usererr.WithHint(fmt.Errorf("its table is %s, and the schema's name is %s",
			tables[0].Name, d.schema.Name), fmt.Sprintf("write name: %s in %s; choir data "+
			"import --schema makes a second table", tables[0].Name, d.job.SchemaFile))
	default:
		had = importState{}
	}
	if had == recorded {
		return had, nil
	}
	return had, d.saveImportState(s, had)
}

// lostTableWarning is the warning about a table that is gone.
func (d *deployment) lostTableWarning(s *shop) error {
	err := fmt.Errorf("shop %s: its table was lost or dropped; %s is not imported in its place, "+
		"because it may lack later rows and corrections", s.Name, s.File)
	return usererr.WithHint(err, fmt.Sprintf("in the folder of choir up, run choir data restore --node "+
		"%s BACKUP. Without a backup, restart choir up with --reimport %[1]s", s.Name))
}

// refilledTableWarning is the last warning about a lost table, when it has rows of other files.
func (d *deployment) refilledTableWarning(s *shop) error {
	err := fmt.Errorf("shop %s: its table was lost, and has had imports since, but not that of %s; "+
		"unless you have restored a backup, its earlier rows are still missing", s.Name, s.File)
	return usererr.WithHint(err, "see docs/how-to/recover-up.md; this warning is not repeated")
}

// unknownFileWarning is the warning about a file that the node may have had before up.json was
// lost.
func (d *deployment) unknownFileWarning(s *shop) error {
	err := fmt.Errorf("shop %s: %s is not imported, because %s was lost, and the node's rows may be "+
		"newer", s.Name, s.File, stateFile)
	return usererr.WithHint(err, fmt.Sprintf("if the file has new rows, restart with: choir up %s "+
		"--reimport %s", cli.ShellQuote(d.dir()), s.Name))
}
