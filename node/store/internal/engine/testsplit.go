package engine

import (
	"encoding/hex"

	"choir.example/internal/data/schemas"
)

// SharesFor returns the default percentages of a table with the given schema, which may be nil. A
// test split takes half of the validation rows, so that no training row is lost.
//
// A table with histories gets no test rows, because they would be inputs of its training rows.
// Package basket reserves some of the newest baskets instead.
func SharesFor(s *schemas.Schema) Shares {
	if s == nil || !s.TestSplit || s.Gathers() || s.History != nil {
		return DefaultShares()
	}
	return Shares{Train: 80, Validation: 10, Held: 10}
}

const saltValue = "split salt"

// splitSalt returns ImportRecord.Salt for a new import. The table keeps its salt, so that a file
// that is deleted and imported again gets the same test rows.
func (tx *Tx) splitSalt(shares Shares) (string, error) {
	if !tx.schema.TestSplit || shares.Held == 0 {
		return "", nil
	}
	// A damaged value is replaced.
	if stored, _ := tx.Value(saltValue); stored != nil {
		return string(stored), nil
	}
	salt := hex.EncodeToString(tx.db.box.NewKey()[:16])
	return salt, tx.PutValue(saltValue, []byte(salt))
}
