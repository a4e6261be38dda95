package engine

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"choir.example/internal/encoding/canon"
)

// value is some bytes that the store keeps under a name, beside its rows. A transaction writes
// values and rows together. Backups carry all values, also those that this version does not know,
// except those whose name starts with LocalPrefix.
type value struct {
	name   string
	id     uint64 // of its slot, which must not show the name
	inline []byte // a small value; others have a body
	body   blob
}

const (
	LocalPrefix = "~"
	inlineBytes = 128
	maxValue    = 32 << 20 // fits a frame of a backup
)

func (v *value) slot() string  { return numberedSlot(slotValue, v.id) }
func (v *value) content() blob { return v.body }

func (v *value) encode() []byte {
	var w canon.Writer
	w.String(v.name)
	w.Bool(v.body.id != 0)
	if v.body.id != 0 {
		v.body.encode(&w)
	} else {
		w.Bytes(v.inline)
	}
	return w.Buf
}

func decodeValue(id uint64, plain []byte) (*value, error) {
	r := canon.NewReader(plain)
	v := &value{name: r.String(), id: id}
	if r.Bool() {
		v.body = decodeBlob(r)
	} else {
		v.inline = bytes.Clone(r.Bytes())
	}
	return v, r.Close()
}

// read returns a copy of the bytes. It is nil only if v is.
func (v *value) read(dst []byte, from blobReader) ([]byte, error) {
	switch {
	case v == nil:
		return nil, nil
	case v.body.id == 0:
		return append([]byte{}, v.inline...), nil
	}
	b, err := from(dst, v.body)
	if isCorrupt(err) {
		return nil, withRepairHint(damagef("its part %q: %v", v.name, err))
	}
	return b, err
}

// Value returns the value of a name, nil if there is none.
func (db *DB) Value(name string) ([]byte, error) {
	sn := db.Pin()
	defer sn.Close()
	return sn.Value(name)
}

// Value returns the value of a name, nil if there is none.
func (sn *Snapshot) Value(name string) ([]byte, error) {
	return sn.state.value(name).read(nil, sn.readBlob)
}

// RecoverValue is Value, but corrects a single flipped bit.
func (sn *Snapshot) RecoverValue(name string) ([]byte, error) {
	return sn.state.value(name).read(nil, sn.db.readFlipped)
}

// Value returns the value of a name as the transaction has left it, nil if there is none.
func (tx *Tx) Value(name string) ([]byte, error) { return tx.ValueInto(nil, name) }

// ValueInto is Value with a buffer that it may use for the result.
func (tx *Tx) ValueInto(buffer []byte, name string) ([]byte, error) {
	return tx.findValue(name).read(buffer[:0], tx.readBlob)
}

// ValueChanged reports whether the transaction has set or removed a value.
func (tx *Tx) ValueChanged(name string) bool {
	_, changed := tx.values[name]
	return changed
}

func (tx *Tx) findValue(name string) *value {
	if v, changed := tx.values[name]; changed {
		return v
	}
	return tx.base.state.value(name)
}

// PutValue sets a value to a copy of b.
func (tx *Tx) PutValue(name string, b []byte) (err error) {
	if len(b) > maxValue {
		return fmt.Errorf("part %q of the store has %d bytes, want at most %d", name, len(b),
			maxValue)
	}
	v := &value{name: name, id: tx.db.lastBlob.Add(1)}
	if len(b) <= inlineBytes || strings.HasPrefix(name, shapePrefix) { // reading rows needs shapes
		v.inline = bytes.Clone(b)
	} else if v.body, err = tx.stage(b); err != nil {
		return err
	}
	tx.RemoveValue(name)
	tx.values[name] = v
	return nil
}

// RemoveValue removes a value, if there is one.
func (tx *Tx) RemoveValue(name string) {
	if v := tx.values[name]; v != nil {
		tx.unstage(v.body)
	}
	tx.values[name] = nil
}

// PutJSON sets a value to the JSON of v.
func (tx *Tx) PutJSON(name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return tx.PutValue(name, b)
}

// InBackups reports whether backups include the value of a name.
func InBackups(name string) bool {
	return !strings.HasPrefix(name, LocalPrefix) && !strings.HasPrefix(name, shapePrefix)
}
