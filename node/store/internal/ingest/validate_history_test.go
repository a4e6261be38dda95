package ingest

import (
	"errors"
	"testing"

	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
)

func TestStoredOwnersShowTheirSpelling(t *testing.T) {
	const header = "kind,n,y,customer\n"
	s := growingTable(t, orderOwner)
	importCSV(t, s, engine.Train, header+"shoes,1,1,77.0\n")

	// Imports of earlier releases have no source, and no note on the spelling.
	tx, err := s.Edit(t.Context())
	must(t, err)
	defer tx.Abort()
	first := tx.EditImport(tx.Imports()[0].ID)
	first.Notes = nil
	first.Sourced = false
	must(t, tx.Commit())

	_, err = importAs(t, s, engine.Train, header+"shoes,2,1,78.0\n", "strangers.csv")
	if !errors.Is(err, validate.ErrRejected) {
		t.Fatalf("a file without a stored customer: %v", err)
	}
	_, err = importAs(t, s, engine.Train, header+"shoes,2,1,77\n", "integers.csv")
	if !errors.Is(err, validate.ErrRejected) {
		t.Fatalf("a stored customer in another spelling: %v", err)
	}
	importCSV(t, s, engine.Train, header+"shoes,2,1,78.0\nshoes,3,0,77.0\n")
	importCSV(t, s, engine.Train, header+"shoes,4,1,79.0\n")
}
