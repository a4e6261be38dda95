package ingest

import (
	"fmt"

	"choir.example/internal/present/format"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// countWaiting adds the state of the table's labels to the result of an import, which has been
// merged but not committed. It warns of rows that this file should have made mature.
func (f *fileWriter) countWaiting(done *Imported) {
	report, tx := f.file.to.Report, f.tx
	if report == nil {
		return
	}
	read := func(b *engine.Block, rows *engine.Rows) error { return tx.Read(b.Place, rows) }
	w, _ := table.CountWaiting(tx.Schema(), tx.Blocks(), read, report.AsOf)
	done.Matured, done.TableWaiting = report.Matured(), w.Rows
	if w.Unreported > 0 {
		done.Skipped.Warnings = append(done.Skipped.Warnings,
			fmt.Sprintf("%s lacks %s whose label delay has ended; %s", f.src.Name,
				format.Count(w.Unreported, "waiting row"), table.MaturityHint()))
	}
}

// waitingText describes the effects of the label delay, as a suffix for the import summary.
func waitingText(matured, waiting int) (text string) {
	if matured > 0 {
		text += fmt.Sprintf("; %s matured", format.Count(matured, "stored row"))
	}
	if waiting > 0 {
		text += fmt.Sprintf("; the table has %s waiting for an outcome", format.Count(waiting, "row"))
	}
	return text
}
