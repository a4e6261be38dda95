package forget

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"maps"
	"slices"

	"choir.example/internal/encoding/canon"
)

// State is the state of a tombstone, which determines the rows that it blocks.
type State uint8

// States of a tombstone.
const (
	Ordered State = iota // the erasure is still in progress; blocks all rows of the owner
	Blocks               // blocks the owner's undated rows and rows dated before the erasure
	Dated                // blocks only the owner's rows that are dated before the erasure
	// A tombstone in the state Lifted blocks no rows. It is kept so that restoring an older backup
	// does not block the owner's rows again.
	Lifted
)

// Tombstone records that a row owner was erased.
type Tombstone struct {
	State  State
	Erased int64 // when the erasure was ordered
	// Until is a cutoff time. Rows with a timestamp at or before it are treated as older than the
	// erasure.
	Until int64
	// Orders is the number of times that this row owner has been erased. After Tombstones.Lift has
	// relaxed a tombstone, only a new erasure can make it stricter again.
	Orders uint64
	// Unswept is true for a session or record that was linked to a customer after the erasure, until
	// every table has destroyed the rows that it covers. Timing then stands in for the timing of
	// those rows, which the store does not record.
	Unswept bool
	Timing  Timing
}

// UntilZoneless returns the value to use instead of Until for a row whose timestamp has no time
// zone. Such a timestamp may be a local time, which can be up to 14 hours ahead of UTC.
func (t Tombstone) UntilZoneless() int64 { return max(t.Until, t.Erased+eastmost) }

// blocks reports whether t blocks a row of its owner, given the row's time and how reliable that
// time is.
func (t Tombstone) blocks(at int64, timing Timing) bool {
	switch {
	case t.State == Ordered || t.State == Lifted:
		return t.State == Ordered
	case timing == Undated:
		return t.State == Blocks
	case timing == Zoneless:
		return at <= t.UntilZoneless()
	}
	return at <= t.Until
}

type (
	secret [32]byte
	mark   [16]byte // identifies a row owner: the HMAC of the hash of the owner's id
)

// Tombstones holds all tombstones of a node. It maps an HMAC secret to the tombstones made with
// that secret, which are keyed by the HMAC of the row owner's hashed id. A node has its own secret,
// plus those of any backups that it has restored. Methods return modified copies, so readers need
// no lock.
type Tombstones map[secret]map[mark]Tombstone

// marker computes the HMACs that identify row owners in Tombstones, using one secret. It is not
// safe for concurrent use.
type marker struct {
	mac hash.Hash
	buf [sha256.Size]byte
}

func newMarker(s secret) *marker { return &marker{mac: hmac.New(sha256.New, s[:])} }

func (m *marker) of(hash float64) mark {
	m.mac.Reset()
	m.mac.Write(binary.BigEndian.AppendUint64(m.buf[:0], uint64(int64(hash))))
	return mark(m.mac.Sum(m.buf[:0]))
}

// markedSet holds the tombstones of one secret.
type markedSet struct {
	marks  *marker
	stones map[mark]Tombstone
}

// markedSets looks up many values in Tombstones. It is not safe for concurrent use.
type markedSets []markedSet

// markedSets omits the secrets whose tombstones block nothing.
func (ts Tombstones) markedSets() (sets markedSets) {
	for key, stones := range ts {
		for _, t := range stones {
			if t.State != Lifted {
				sets = append(sets, markedSet{newMarker(key), stones})
				break
			}
		}
	}
	return sets
}

// find returns the tombstone of a value that is in the strictest state.
func (sets markedSets) find(value float64) (found Tombstone, ok bool) {
	for _, set := range sets {
		if t, has := set.stones[set.marks.of(value)]; has && (!ok || t.State < found.State) {
			found = t
			ok = true
		}
	}
	return found, ok
}

// Lacking returns the values that have no tombstone.
func (ts Tombstones) Lacking(values Person) Person {
	sets := ts.markedSets()
	return slices.DeleteFunc(slices.Clone(values), func(value float64) bool {
		_, has := sets.find(value)
		return has
	})
}

// Blocking returns unswept tombstones for the records of a customer whom ts has erased already.
// The result is to be merged into ts. It has no time of erasure, because a record is blocked at any
// time.
func (ts Tombstones) Blocking(values Person) Tombstones {
	added := Tombstones{}
	for s := range ts {
		marks := newMarker(s)
		for _, value := range values {
			added.put(s, marks.of(value), Tombstone{State: Blocks, Orders: 1, Unswept: true})
		}
	}
	return added
}

func (ts Tombstones) clone() Tombstones {
	next := Tombstones{}
	for s, stones := range ts {
		next[s] = maps.Clone(stones)
	}
	return next
}

func (ts Tombstones) put(s secret, m mark, t Tombstone) {
	if ts[s] == nil {
		ts[s] = map[mark]Tombstone{}
	}
	ts[s][m] = t
}

// Find returns the strictest tombstone for the given person. It returns false if there is none.
func (ts Tombstones) Find(who Person) (found Tombstone, ok bool) {
	for s, stones := range ts {
		marks := newMarker(s)
		for _, hash := range who {
			t, has := stones[marks.of(hash)]
			if has && (!ok || t.State < found.State || t.State == found.State && t.Until > found.Until) {
				found, ok = t, true
			}
		}
	}
	return found, ok
}

// Order starts an erasure. It returns a copy of ts in which the given person has a tombstone in the
// state Ordered. `latest` is the newest timestamp among that person's rows. `random` must hold 32
// random bytes, which become the HMAC secret if ts has none yet.
func (ts Tombstones) Order(who Person, now, latest int64, random []byte) Tombstones {
	next := ts.clone()
	if len(next) == 0 {
		next[secret(random)] = nil
	}
	for s := range next {
		marks := newMarker(s)
		for _, hash := range who {
			m := marks.of(hash)
			old := next[s][m]
			next.put(s, m, Tombstone{State: Ordered, Erased: now, Until: max(now, latest, old.Until),
				Orders: old.Orders + 1})
		}
	}
	return next
}

// everyone is the owner hash of a tombstone that applies to all rows. No id has such a high hash.
const everyone = 1 << 62

// BlockEveryone is like Order followed by Finish, for a tombstone that applies to all rows.
func (ts Tombstones) BlockEveryone(now, latest int64, random []byte) Tombstones {
	next := ts.Order(Person{everyone}, now, latest, random)
	return next.Finish(next.where(func(s secret, m mark, t Tombstone) bool { return t != ts[s][m] }))
}

// Lift allows rows of an erased person to be imported again. It returns a copy of ts in which that
// person's tombstones are relaxed to the state `to`, which must be [Dated] or [Lifted]. Tombstones
// of unfinished erasures are not changed.
func (ts Tombstones) Lift(who Person, to State) Tombstones {
	next := ts.clone()
	for s, stones := range next {
		marks := newMarker(s)
		for _, hash := range who {
			m := marks.of(hash)
			if t, has := stones[m]; has && t.State != Ordered && t.State < to {
				t.State = to
				stones[m] = t
			}
		}
	}
	return next
}

// where returns the tombstones that satisfy the predicate.
func (ts Tombstones) where(want func(secret, mark, Tombstone) bool) Tombstones {
	some := Tombstones{}
	for s, stones := range ts {
		for m, t := range stones {
			if want(s, m, t) {
				some.put(s, m, t)
			}
		}
	}
	return some
}

// Orders returns the tombstones of unfinished erasures.
func (ts Tombstones) Orders() Tombstones {
	return ts.where(func(_ secret, _ mark, t Tombstone) bool { return t.State == Ordered })
}

// Unswept returns the tombstones whose rows may still be stored; see Tombstone.Unswept.
func (ts Tombstones) Unswept() Tombstones {
	return ts.where(func(s secret, m mark, t Tombstone) bool {
		return t.Unswept && !isLateErasure(s, m, t)
	})
}

// Finish returns a copy of ts in which the given erasures are marked as complete. `orders` must
// come from an earlier call to [Tombstones.Orders] or [Tombstones.Unswept]. If a person has been
// erased again since that call, the new erasure stays unfinished.
func (ts Tombstones) Finish(orders Tombstones) Tombstones {
	next := ts.clone()
	for s, stones := range orders {
		for m, t := range stones {
			if next[s][m] == t {
				t.State = max(t.State, Blocks)
				t.Unswept = false
				t.Timing = Exact
				next.put(s, m, t)
			}
		}
	}
	return next
}

// Merge returns the union of ts and the tombstones of a backup. If a tombstone is in both, the
// newer version is kept. It is unswept if either version is.
func (ts Tombstones) Merge(backup Tombstones) Tombstones {
	next := ts.clone()
	for s, stones := range backup {
		for m, t := range stones {
			own := next[s][m]
			newer := own
			if t.Orders > own.Orders || t.Orders == own.Orders && t.State > own.State {
				newer = t
			}
			newer.Unswept = own.Unswept || t.Unswept
			newer.Timing = max(own.Timing, t.Timing)
			next.put(s, m, newer)
		}
	}
	return next
}

// NotAppliedTo returns the tombstones in ts for erased rows that a backup may still contain. A
// tombstone is included if its erasure had not been completed when the backup was made. The
// argument holds the tombstones that were saved in the backup.
func (ts Tombstones) NotAppliedTo(backup Tombstones) Tombstones {
	return ts.where(func(s secret, m mark, t Tombstone) bool {
		then := backup[s][m]
		return then.State == Ordered || t.Orders > then.Orders
	})
}

// Encode serialises the tombstones deterministically.
func (ts Tombstones) Encode() []byte {
	var w canon.Writer
	w.Uint(version)
	w.Uint(uint64(len(ts)))
	for _, s := range slices.SortedFunc(maps.Keys(ts),
		func(a, b secret) int { return slices.Compare(a[:], b[:]) }) {
		w.Fixed(s[:])
		w.Uint(uint64(len(ts[s])))
		for _, m := range slices.SortedFunc(maps.Keys(ts[s]),
			func(a, b mark) int { return slices.Compare(a[:], b[:]) }) {
			t := ts[s][m]
			w.Fixed(m[:])
			for _, n := range []uint64{t.storedState(), uint64(t.Erased), uint64(t.Until), t.Orders} {
				w.Uint(n)
			}
		}
	}
	return w.Buf
}

const version = 1

// storedState returns State, or for an unswept tombstone a number above all states, which includes
// the timing.
func (t Tombstone) storedState() uint64 {
	if !t.Unswept {
		return uint64(t.State)
	}
	return uint64(t.State) + stateCount*(1+uint64(t.Timing))
}

const stateCount = uint64(Lifted) + 1

// Decode parses the output of Encode. Empty input yields an empty set.
func Decode(b []byte) (Tombstones, error) {
	ts := Tombstones{}
	if len(b) == 0 {
		return ts, nil
	}
	r := canon.NewReader(b)
	if v := r.Uint(); r.Err() == nil && v != version {
		return nil, fmt.Errorf("the tombstones have format version %d, and were written by a newer "+
			"version of choir", v)
	}
	for range r.Len(len(secret{})) {
		var s secret
		copy(s[:], r.Fixed(len(s)))
		for range r.Len(len(mark{})) {
			var m mark
			copy(m[:], r.Fixed(len(m)))
			state := r.Uint()
			if state/stateCount > 1+uint64(Undated) {
				return nil, fmt.Errorf("a tombstone has the unknown state %d", state)
			}
			t := Tombstone{State: State(state % stateCount), Erased: int64(r.Uint()),
				Until: int64(r.Uint()), Orders: r.Uint(), Unswept: state >= stateCount}
			if t.Unswept {
				t.Timing = Timing(state/stateCount - 1)
			}
			ts.put(s, m, t)
		}
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("tombstones: %w", err)
	}
	return ts, nil
}
