package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
)

func DescribeValue(name string) string {
	switch {
	case strings.HasPrefix(name, tokenIndexName):
		return "the list of recent batches"
	case strings.HasPrefix(name, vectorsPrefix) || name == encodingsName:
		return "the cached vectors of its texts"
	case name == DialectValue:
		return "the memory of how its files are written"
	case strings.HasPrefix(name, keyIndexName) || name == keyGapsName:
		return "the index of keys"
	}
	return fmt.Sprintf("its part %q", name)
}

// RepairValue restores a damaged value in which one bit has flipped, and removes any other.
func (tx *change) RepairValue(name string) error {
	sn := tx.s.Pin()
	defer sn.Close()
	plain, err := sn.RecoverValue(name)
	switch {
	case err == nil:
		return tx.PutValue(name, plain)
	case !errors.Is(err, engine.ErrDamaged) || tx.s.Broken():
		return err
	case name == keyGapsName:
		return tx.PutJSON(name, []keyindex.Gap{{To: math.MaxUint64}})
	}
	tx.RemoveValue(name)
	return nil
}

// dropValue removes a value, in a change of its own.
func (t *Store) dropValue(ctx context.Context, name string) error {
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	defer tx.Abort()
	tx.RemoveValue(name)
	return tx.Commit()
}
