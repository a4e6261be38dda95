package engine

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/encoding/canon"

	"go.etcd.io/bbolt"
)

// entry is an item in the table's directory. It describes a block, an import or a named value. Each
// entry is encrypted and stored in the bbolt database, under a database key called its slot. The
// encryption uses the table's wrapping key.
type entry interface {
	slot() string
	encode() []byte
	// content returns the blob that holds the entry's data. It returns the zero blob if the entry
	// itself holds all of the data.
	content() blob
}

// Each directory entry is stored under a bbolt key (its slot). The first byte of that key
// identifies the kind of entry.
const (
	slotBlock  = 'b'
	slotImport = 'i'
	slotValue  = 'v'
)

func numberedSlot(kind byte, n uint64) string {
	return string(binary.BigEndian.AppendUint64([]byte{kind}, n))
}

// entryPlace returns the associated data for the authenticated encryption of a directory entry. It
// contains the entry's bbolt key (its slot), so the entry cannot be decrypted in any other slot.
func entryPlace(slot string) []byte { return []byte("entry|" + slot) }

// entrySum returns a hash of one directory entry. The sum of these hashes over all entries is the
// directory's checksum, root.sum.
func entrySum(e entry) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64([]byte(e.slot()), e.content().id))
	return binary.BigEndian.Uint64(sum[:])
}

// entriesSum computes the checksum of all entries, which must equal root.sum.
func (st *State) entriesSum() (sum uint64) {
	for e := range st.entries() {
		sum += entrySum(e)
	}
	return sum
}

// root is the table's root record. It identifies the wrapping key that decrypts the directory, and
// holds the directory's checksum. The record is encrypted with the node's data key.
type root struct {
	key                 keyName
	sum                 uint64 // sum of entrySum over all entries; detects missing entries
	lastBlob, lastPlace uint64 // highest blob id and Block.Place allocated so far
}

var (
	metaLayout = []byte("layout")
	metaRoot   = []byte("root")
	metaSchema = []byte("schema")
)

// metaPlace returns the associated data for the authenticated encryption of a value in the meta
// bucket. It contains the value's bbolt key, so the value cannot be decrypted under any other bbolt
// key.
func metaPlace(key []byte) []byte { return append([]byte("meta|"), key...) }

func (db *DB) sealRoot(r root) []byte {
	var w canon.Writer
	w.String(r.key.store)
	for _, n := range []uint64{r.key.generation, r.sum, r.lastBlob, r.lastPlace} {
		w.Uint(n)
	}
	return db.box.Seal(metaPlace(metaRoot), w.Buf)
}

func (db *DB) loadRoot(btx *bbolt.Tx) (root, error) {
	plain, err := db.box.Open(metaPlace(metaRoot), btx.Bucket(bucketMeta).Get(metaRoot))
	if err != nil {
		return root{}, damagef("cannot decrypt the root record: %v", err)
	}
	return decodeRoot(plain)
}

func decodeRoot(plain []byte) (root, error) {
	r := canon.NewReader(plain)
	loaded := root{keyName{r.String(), r.Uint()}, r.Uint(), r.Uint(), r.Uint()}
	return loaded, r.Close()
}

// loadDirectory reads the directory entries into st, and checks that none is missing. The root and
// schema of st must already be loaded.
func (db *DB) loadDirectory(btx *bbolt.Tx, st *State) error {
	wrap, err := db.keys.open(st.key.String())
	if wrap == nil {
		return cmp.Or(err, damagef("the root record refers to an unknown encryption key"))
	}
	var plain []byte
	err = btx.Bucket(bucketDirectory).ForEach(func(k, sealed []byte) (err error) {
		slot := string(k)
		if plain, err = wrap.AppendOpen(plain[:0], entryPlace(slot), sealed); err == nil {
			err = st.load(slot, plain)
		}
		if err != nil {
			return damagef("cannot read an index entry: %v", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	switch {
	case st.entriesSum() != st.sum:
		return damagef("checksum mismatch: the store has missing or unexpected imports or rows")
	case st.Schema == nil && len(st.Imports) > 0:
		return damagef("the schema is missing")
	}
	st.sort()
	return nil
}

// sort orders the imports of st by age and its values by name. It modifies st, so st must not be
// visible to readers yet.
func (st *State) sort() {
	slices.SortFunc(st.Imports,
		func(a, b *ImportRecord) int { return cmp.Compare(a.Order, b.Order) })
	slices.SortFunc(st.values, func(a, b *value) int { return compareName(a, b.name) })
}

// load decodes a directory entry and adds it to st. It modifies st, so st must not be visible to
// readers yet. Blocks must be loaded in order of Block.Place.
func (st *State) load(slot string, plain []byte) error {
	if slot[0] == slotImport {
		r := &ImportRecord{}
		st.Imports = append(st.Imports, r)
		return json.Unmarshal(plain, r)
	}
	n := binary.BigEndian.Uint64([]byte(slot[1:]))
	switch slot[0] {
	case slotBlock:
		b, err := decodeBlock(n, plain)
		st.Blocks = append(st.Blocks, b)
		return err
	case slotValue:
		v, err := decodeValue(n, plain)
		st.values = append(st.values, v)
		return err
	}
	return fmt.Errorf("unknown entry kind %q", slot[0])
}
