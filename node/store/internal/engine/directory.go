package engine

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/usererr"

	"go.etcd.io/bbolt"
)

// entry is a block, an import's record or a value. The directory has each in a slot, sealed under
// the wrapping key.
type entry interface {
	slot() string
	encode() []byte
	content() blob // zero if the entry holds all itself
}

// The first byte of a slot says what it holds.
const (
	slotBlock  = 'b'
	slotImport = 'i'
	slotValue  = 'v'
)

func numberedSlot(kind byte, n uint64) string {
	return string(binary.BigEndian.AppendUint64([]byte{kind}, n))
}

// entryPlace binds a sealed entry to its slot.
func entryPlace(slot string) []byte { return []byte("entry|" + slot) }

// entrySum is an entry's share of root.sum.
func entrySum(e entry) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64([]byte(e.slot()), e.content().id))
	return binary.BigEndian.Uint64(sum[:])
}

// entriesSum returns what root.sum must be.
func (st *State) entriesSum() (sum uint64) {
	for e := range st.entries() {
		sum += entrySum(e)
	}
	return sum
}

// root says which key opens the directory, and what the directory must hold. It is sealed under the
// data key.
type root struct {
	key                 keyName
	sum                 uint64 // of entrySum over all entries, so that a missing one is noticed
	lastBlob, lastPlace uint64 // the highest numbers given out
}

var (
	metaLayout = []byte("layout")
	metaRoot   = []byte("root")
	metaSchema = []byte("schema")
)

// metaPlace binds a sealed value of the bucket meta to its key.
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
		return root{}, damagef("the root of its directory: %v", err)
	}
	return decodeRoot(plain)
}

func decodeRoot(plain []byte) (root, error) {
	r := canon.NewReader(plain)
	loaded := root{keyName{r.String(), r.Uint()}, r.Uint(), r.Uint(), r.Uint()}
	return loaded, r.Close()
}

func (db *DB) loadSchema(btx *bbolt.Tx, st *State) error {
	sealed := btx.Bucket(bucketMeta).Get(metaSchema)
	if sealed == nil {
		return nil
	}
	b, err := db.box.Open(metaPlace(metaSchema), sealed)
	if err != nil {
		return usererr.WithKind(fmt.Errorf("schema: %w: it is damaged, or was sealed under other "+
			"keys than those beside the store", err), ErrDamaged)
	}
	if st.Schema, err = schemas.ParseSchema(b); err != nil {
		return err
	}
	st.Shape = ShapeOf(st.Schema)
	return nil
}

// loadDirectory reads the entries into a state that has its root and schema, and checks that
// nothing is missing.
func (db *DB) loadDirectory(btx *bbolt.Tx, st *State) error {
	wrap, err := db.keys.open(st.key.String())
	if wrap == nil {
		return cmp.Or(err, damagef("its directory names an unknown key"))
	}
	var plain []byte
	err = btx.Bucket(bucketDirectory).ForEach(func(k, sealed []byte) (err error) {
		slot := string(k)
		if plain, err = wrap.AppendOpen(plain[:0], entryPlace(slot), sealed); err == nil {
			err = st.load(slot, plain)
		}
		if err != nil {
			return damagef("an entry of its directory: %v", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	switch {
	case st.entriesSum() != st.sum:
		return damagef("an import or some of its rows are missing, or there are extra ones")
	case st.Schema == nil && len(st.Imports) > 0:
		return damagef("its schema is missing")
	}
	st.sort()
	return nil
}

// sort orders the imports and values of a state that is not yet in use.
func (st *State) sort() {
	slices.SortFunc(st.Imports,
		func(a, b *ImportRecord) int { return cmp.Compare(a.Order, b.Order) })
	slices.SortFunc(st.values, func(a, b *value) int { return compareName(a, b.name) })
}

// load adds an entry to a state that is not yet in use. Blocks come in the order of their places.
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
	return fmt.Errorf("unknown kind %q", slot[0])
}
