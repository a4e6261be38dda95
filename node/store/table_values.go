package store

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"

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

// RepairValue puts back a value in which a bit has flipped, and removes any other damaged one.
func (tx *change) RepairValue(v *value) error {
	plain, err := tx.db.readFlipped(nil, v.body)
	switch {
	case err == nil:
		return tx.PutValue(v.name, plain)
	case !isCorrupt(err):
		return err
	case v.name == keyGapsName:
		all, _ := json.Marshal([]keyindex.Gap{{To: math.MaxUint64}}) // numbers always encode
		return tx.PutValue(v.name, all)
	}
	tx.RemoveValue(v.name)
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
