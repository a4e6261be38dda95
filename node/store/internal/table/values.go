package table

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"choir.example/internal/data/predictionlog"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
)

// DialectValue is the name of the value that holds the table's saved format options.
const DialectValue = "dialect"

// CataloguePrefix starts the names of the values that hold the table's catalogue.
const CataloguePrefix = "catalogue/"

// UnavailableValue is the name of the value that holds the owner's list of unavailable items.
const UnavailableValue = "unavailable"

// tokenIndexName is the name of the index of the idempotency tokens of recent batches.
const tokenIndexName = engine.LocalPrefix + "tokens"

// OpenTokenIndex opens the index of idempotency tokens. The transaction must hold the lock.
func (tx *Tx) OpenTokenIndex() (*keyindex.Index, error) {
	return keyindex.Open(indexValues{tx}, tokenIndexName)
}

// RemoveTokenIndex forgets all idempotency tokens.
func (tx *Tx) RemoveTokenIndex() {
	for _, name := range tx.ValueNames(tokenIndexName) {
		tx.RemoveValue(name)
	}
}

// InBackups reports whether backups include the named value. They include the index of idempotency
// tokens, although stores keep it under a local name.
func InBackups(name string) bool {
	return engine.InBackups(name) || strings.HasPrefix(name, tokenIndexName)
}

// RestoreValue sets a value from a backup. A backup's catalogue replaces the table's whole one.
func (tx *Tx) RestoreValue(name string, b []byte) error {
	if strings.HasPrefix(name, CataloguePrefix) {
		for _, own := range tx.Base().ValueNames(CataloguePrefix) {
			if !tx.ValueChanged(own) {
				tx.RemoveValue(own)
			}
		}
	}
	return tx.PutValue(name, b)
}

// DescribeValue returns a readable description of the named value, for a repair report.
func DescribeValue(name string) string {
	switch {
	case strings.HasPrefix(name, tokenIndexName):
		return "the list of recent batches"
	case strings.HasPrefix(name, VectorsPrefix) || name == encodingsName:
		return "the cached text vectors"
	case strings.HasPrefix(name, predictionlog.ChunkPrefix),
		strings.HasPrefix(name, predictionlog.SchemaPrefix):
		return "the prediction log"
	case strings.HasPrefix(name, CataloguePrefix):
		return "a part of the catalogue, including which of its items are unavailable"
	case name == UnavailableValue:
		return "the list of unavailable items"
	case name == unitsName:
		return "the confirmation of the units"
	case name == DialectValue:
		return "the saved format options"
	case strings.HasPrefix(name, keyIndexName) || name == keyGapsName:
		return "the key index"
	}
	return fmt.Sprintf("the internal value %q", name)
}

// RepairValue repairs one of the table's named metadata values. If only one bit has flipped, it
// corrects that bit. Otherwise it removes the value.
//
// The list of key ranges in which the key index lost entries (keyGapsName) is never removed. If
// that list cannot be corrected, it is replaced with one range that covers all keys.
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
