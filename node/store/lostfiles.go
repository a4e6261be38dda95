package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"choir.example/internal/sealedfile"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/forget"
)

// LostTombstones returns an error if neither the file of tombstones nor its spare is sound. Any new
// row may then be an erased customer's, so the tables take none, and make no backup.
func (t *Tables) LostTombstones() error { return t.forgetting.lostStones }

func tombstonesLost(err error, file sealedfile.Mirrored) error {
	return usererr.WithKind(fmt.Errorf("%w, so the node does not know who was erased: it takes no rows and "+
		"does not train; stop the node, remove %s, run choir data erase for each customer who was "+
		"erased here, and start it", err, file.Paths()), ErrNotStored)
}

// mendExpiry replaces a lost confirmed time by that of the oldest import. Starting anew would
// confirm the machine's clock, even if it has just jumped.
func (t *Tables) mendExpiry() {
	f := t.forgetting
	if !f.lostExpiry {
		return
	}
	var oldest forget.Clock
	tables, _ := t.All() // the others have no rows to destroy now
	for _, s := range tables {
		for _, i := range s.List() {
			at := forget.Clock{}.Confirm(i.Time.Unix())
			if at.Since != 0 && (oldest.Since == 0 || at.Since < oldest.Since) {
				oldest = at
			}
		}
	}
	if f.saveExpiry(&expiryState{Clock: oldest}) == nil { // otherwise the next sweep saves it
		sealedfile.RecordRepair(f.dir, expiryFileName, "set back to the oldest import; expired rows stay hidden "+
			"until running time or choir data expire --yes confirms the clock")
	}
}

// noteMissingFirst tells the owner if the first table is about to start empty, although its keys
// show that there was one.
func noteMissingFirst(dir string) {
	_, rows := os.Lstat(filepath.Join(dir, FileName))
	_, keys := os.Lstat(filepath.Join(dir, KeysFileName))
	if errors.Is(rows, fs.ErrNotExist) && keys == nil {
		sealedfile.RecordRepair(dir, FileName, "was missing, so its table is gone; restore a backup, or import again")
	}
}
