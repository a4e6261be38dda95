package table

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
)

// DialectValue is the name of the value that says how the table's files are written.
const DialectValue = "dialect"

// tokenIndexName is the name of the index of the idempotency tokens of recent batches.
const tokenIndexName = engine.LocalPrefix + "tokens"

// OpenTokenIndex opens the index of idempotency tokens. The transaction must hold the lock.
func (tx *Tx) OpenTokenIndex() (*keyindex.Index, error) {
	return keyindex.Open(indexValues{tx}, tokenIndexName)
}

// DescribeValue names a value for the report of a repair.
func DescribeValue(name string) string {
	switch {
	case strings.HasPrefix(name, tokenIndexName):
		return "the list of recent batches"
	case strings.HasPrefix(name, VectorsPrefix) || name == encodingsName:
		return "the cached vectors of its texts"
	case name == DialectValue:
		return "the memory of how its files are written"
	case strings.HasPrefix(name, keyIndexName) || name == keyGapsName:
		return "the index of keys"
	}
	return fmt.Sprintf("its part %q", name)
}

// RepairValue restores a damaged value in which one bit has flipped, and removes any other.
func (tx *Tx) RepairValue(name string) error {
	sn := tx.table.Pin()
	defer sn.Close()
	plain, err := sn.RecoverValue(name)
	switch {
	case err == nil:
		return tx.PutValue(name, plain)
	case !errors.Is(err, engine.ErrDamaged) || tx.table.Broken():
		return err
	case name == keyGapsName:
		return tx.PutJSON(name, []keyindex.Gap{{To: math.MaxUint64}})
	}
	tx.RemoveValue(name)
	return nil
}
