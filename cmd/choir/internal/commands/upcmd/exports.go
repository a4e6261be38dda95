package upcmd

import (
	"errors"
	"fmt"

	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/records"
	"choir.example/internal/usererr"
	"choir.example/node/store"
)

// newExports returns a shop's `exports` setting unless its table has already received it. The table
// remembers the declaration, and repeating it would undo a later one by choir data import.
func (had importState) newExports(s *shop) records.Exports {
	if s.Exports == had.Exports && !had.ExportsPending && !had.Lost {
		return ""
	}
	return s.Exports
}

// checkExports returns an error if importing the shops' files would make their tables unusable for
// a private job. Only deleting the imports could undo that.
func (j *folderJob) checkExports() error {
	for _, s := range j.shopsFile.Shops {
		if s.Exports == records.Complete && j.privacy.Protects() {
			return usererr.WithHint(
				fmt.Errorf("shop %s has exports: complete, but %s is private: %w",
					s.Name, j.file, errCompleteExports),
				"set exports to orders or rows in "+j.folder.Path(shopsfile.Name))
		}
	}
	return nil
}

var errCompleteExports = errors.New("whether a complete export removes a row depends on its " +
	"other rows, which differential privacy does not allow")

// conflictHint replaces the hint of choir data import, whose flags choir up does not have.
func (j *folderJob) conflictHint(s *shop, err error) error {
	hint := fmt.Sprintf("if the file corrects whole days, run choir data import --node %s "+
		"--replace FILE%s; if it is from another till or system, pass --source NAME instead",
		j.target(s), j.folderSuffix())
	if errors.Is(err, store.ErrUndeclared) {
		hint = fmt.Sprintf("say what each export holds in the shop's entry in %s, and restart "+
			"choir up: exports: complete (everything in its period, so missing rows are removed), "+
			"orders (whole orders) or rows (single rows); see docs/how-to/keys.md",
			j.folder.Path(shopsfile.Name))
	}
	return usererr.WithHint(err, "nothing was imported; "+hint)
}

// pendingExportsWarning says that an edited `exports` setting has not reached the table, because
// only an import declares it.
func (j *folderJob) pendingExportsWarning(s *shop) error {
	err := fmt.Errorf("shop %s: exports: %s in %s takes effect when choir up next imports %s",
		j.subject(s), s.Exports, shopsfile.Name, s.File)
	return usererr.WithHint(err,
		fmt.Sprintf("for other files, pass --exports %s to choir data import",
			s.Exports))
}
