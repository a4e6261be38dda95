package engine

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/encoding/canon"
)

// value is a named byte string that the store keeps alongside its rows. A transaction writes values
// and rows atomically. Backups include every value for which InBackups returns true, even if this
// version of choir does not recognise the value's name.
type value struct {
	name string
	// `id` forms the bbolt key under which the value is stored. The value's name is not used as the
	// key, because bbolt keys are not encrypted.
	id uint64
	// `inline` holds the data of a small value. The data of a larger value is in a separate blob,
	// which `body` refers to.
	inline []byte
	body   blob
}

const (
	LocalPrefix = "~"
	inlineBytes = 128
	// maxValue is the maximum size of a value in bytes. A value must fit in one frame of a backup
	// file.
	maxValue = 32 << 20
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

// read returns a copy of the value's data. The result is nil only if v is nil.
func (v *value) read(dst []byte, from blobReader) ([]byte, error) {
	switch {
	case v == nil:
		return nil, nil
	case v.body.id == 0:
		return append([]byte{}, v.inline...), nil
	}
	b, err := from(dst, v.body)
	if isCorrupt(err) {
		return nil, withRepairHint(damagef("cannot read the record %q: %v", v.name, err))
	}
	return b, err
}

// Value returns the named value, or nil if there is none.
func (db *DB) Value(name string) ([]byte, error) {
	sn := db.Pin()
	defer sn.Close()
	return sn.Value(name)
}

// Value returns the named value, or nil if there is none.
func (sn *Snapshot) Value(name string) ([]byte, error) { return sn.ValueInto(nil, name) }

// ValueInto is like Value but may reuse buffer for the result.
func (sn *Snapshot) ValueInto(buffer []byte, name string) ([]byte, error) {
	return sn.state.value(name).read(buffer[:0], sn.readBlob)
}

// RecoverValue is like Value but corrects a single-bit error.
func (sn *Snapshot) RecoverValue(name string) ([]byte, error) {
	return sn.state.value(name).read(nil, sn.db.readFlipped)
}

// Value returns the named value, including the transaction's changes. It returns nil if there is no
// such value.
func (tx *Tx) Value(name string) ([]byte, error) { return tx.ValueInto(nil, name) }

// ValueInto is like Value but may reuse buffer for the result.
func (tx *Tx) ValueInto(buffer []byte, name string) ([]byte, error) {
	return tx.findValue(name).read(buffer[:0], tx.readBlob)
}

// ValueNames is like State.ValueNames, but includes the transaction's changes.
func (tx *Tx) ValueNames(prefix string) []string {
	names := slices.DeleteFunc(tx.base.state.ValueNames(prefix), tx.ValueChanged)
	for name, v := range tx.values {
		if v != nil && strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// ValueChanged reports whether the transaction has set or removed the named value.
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

// PutValue sets the named value to a copy of b.
func (tx *Tx) PutValue(name string, b []byte) (err error) {
	if len(b) > maxValue {
		return fmt.Errorf("record %q of the store has %d bytes; the maximum is %d", name, len(b),
			maxValue)
	}
	v := &value{name: name, id: tx.db.lastBlob.Add(1)}
	// Store a small value inline instead of in a separate blob. A value that describes a row layout
	// is stored inline whatever its size, because decoding any block of rows may require it.
	if len(b) <= inlineBytes || strings.HasPrefix(name, shapePrefix) {
		v.inline = bytes.Clone(b)
	} else if v.body, err = tx.stage(b); err != nil {
		return err
	}
	tx.RemoveValue(name)
	tx.values[name] = v
	return nil
}

// RemoveValue removes the named value, if it exists.
func (tx *Tx) RemoveValue(name string) {
	if v := tx.values[name]; v != nil {
		tx.unstage(v.body)
	}
	tx.values[name] = nil
}

// PutJSON sets the named value to the JSON encoding of v.
func (tx *Tx) PutJSON(name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return tx.PutValue(name, b)
}

// InBackups reports whether backups include the named value.
func InBackups(name string) bool {
	return !strings.HasPrefix(name, LocalPrefix) && !strings.HasPrefix(name, shapePrefix)
}
