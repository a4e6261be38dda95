package table

import (
	"context"
	"encoding/binary"
)

// IsCatchingUp reports whether a key that seems new may have been seen before; see catchUpName.
func (t *Table) IsCatchingUp() bool {
	sn := t.Pin()
	defer sn.Close()
	b, err := sn.Value(catchUpName)
	if len(b) == 8 {
		return t.Now().Unix() < int64(binary.BigEndian.Uint64(b))
	}
	return err != nil || len(sn.State().ValueNames(catchUpName)) > 0
}

// EndCatchUp declares that the key index lacks no key.
func (t *Table) EndCatchUp(ctx context.Context) error {
	tx, err := t.Edit(ctx)
	if err != nil {
		return err
	}
	tx.RemoveValue(catchUpName)
	return tx.Commit()
}
