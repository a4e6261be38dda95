package store

import (
	"errors"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/table"

	"go.etcd.io/bbolt"
)

func TestDeleteRemovesOneImport(t *testing.T) {
	s := toyStore(t, t.TempDir(), 5)
	importCSV(t, s, Train, nodetest.CSV(7))
	importCSV(t, s, Validation, nodetest.CSV(2))
	before := s.Revision()
	gone, err := s.Delete(s.List()[0].ID)
	if err != nil || gone.Rows != 5 || gone.File != "good.csv" {
		t.Errorf("%+v, %v", gone, err)
	}
	if s.Revision() == before {
		t.Error("who keeps rows in memory is not told")
	}
	wantCount(t, s, Train, 7)
	wantNothing(t, s, 2)
	s = reopen(t, s)
	wantCount(t, s, Train, 7)
	wantCount(t, s, Validation, 2)
	wantNothing(t, s, 2)
	if _, err := s.Delete(gone.ID); !errors.Is(err, table.ErrNoImport) {
		t.Errorf("deleted twice: %v", err)
	}
	_, err = s.Delete("feedback")
	nodetest.WantError(t, err, "feedback", "no such import")
	importCSV(t, s, Train, nodetest.CSV(5)) // the file can be imported again
	wantCount(t, s, Train, 12)
}

func empty(btx *bbolt.Tx, name []byte) error {
	if err := btx.DeleteBucket(name); err != nil {
		return err
	}
	_, err := btx.CreateBucket(name)
	return err
}
