package tableimport

import (
	"errors"
	"strings"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
)

// SourceFlags say how a file meets the stored rows.
type SourceFlags struct {
	rowsfile.ExportsFlag
	Source  string `help:"The till or other system that the file comes from, if the table has several. Rows of different sources never replace each other." placeholder:"NAME" group:"Later exports:"`
	Replace bool   `help:"The file corrects whole days: import it even if it is older or contradicts the table. Unless the exports are declared as orders or rows, stored rows of those days that it lacks are removed." group:"Later exports:"`
}

func (f SourceFlags) applyTo(src *node.Source) error {
	if err := records.CheckSourceName(f.Source); err != nil {
		return usererr.Usage("--source: "+err.Error(), "")
	}
	src.System = strings.TrimSpace(f.Source)
	src.Exports = store.Exports(f.Exports)
	src.Replace = f.Replace
	return nil
}

// IsConflict reports whether a table refused a file because of the rows that it already has.
func IsConflict(err error) bool {
	return errors.Is(err, store.ErrUndeclared) || errors.Is(err, store.ErrOtherSource) ||
		errors.Is(err, store.ErrOlderFile)
}

// conflictHint names the flags that settle a conflict.
func (f SourceFlags) conflictHint(err error, schema *schemas.Schema) string {
	switch {
	case errors.Is(err, store.ErrOtherSource) && f.Source != "":
		return "check the name after --source; if the stored rows are another till's and were " +
			"posted or predate version 7, first import that till's complete export, which claims " +
			"them; if the file corrects whole days, pass --replace"
	case errors.Is(err, store.ErrOtherSource):
		return "if the file is from another till or system, pass --source NAME; if it corrects " +
			"whole days, --replace; if it holds only a part of its days, declare that (see " +
			"docs/how-to/keys.md)"
	case errors.Is(err, store.ErrOlderFile):
		return "import a newer export; if this file corrects whole days, pass --replace"
	}
	partial := "if it holds only new and changed rows, --exports rows"
	switch records.KindOf(schema) {
	case records.Order:
		partial = "if it holds only new and changed orders, --exports orders; if it holds single " +
			"lines, --exports rows"
	case records.Day:
		partial = "if it holds only rows that no earlier export had, --exports rows"
	}
	return "if each export holds everything in its period, so that missing rows were cancelled, " +
		"pass --exports complete (private jobs then refuse the table); " + partial +
		"; if the file is from another till or system, --source NAME"
}
