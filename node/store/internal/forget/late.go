package forget

// A late erasure destroys rows that an import or a post has linked to an erased customer. The node
// must then destroy what it has derived from them, even after a crash. A reserved tombstone, which
// blocks nothing, records that this is due: it is unswept until then.

// lateErasure is the owner hash of that tombstone. Like everyone, it is higher than any id's.
const lateErasure = 3 << 61

// NoteLateErasure returns a copy of ts that records a late erasure.
func (ts Tombstones) NoteLateErasure() Tombstones {
	next := ts.clone()
	for s, stones := range ts {
		m := newMarker(s).of(lateErasure)
		next.put(s, m, Tombstone{State: Lifted, Orders: stones[m].Orders + 1, Unswept: true})
	}
	return next
}

// LateErasures returns the record of the late erasures that were not passed to Finish yet.
func (ts Tombstones) LateErasures() Tombstones {
	return ts.where(func(s secret, m mark, t Tombstone) bool {
		return t.Unswept && isLateErasure(s, m, t)
	})
}

func isLateErasure(s secret, m mark, t Tombstone) bool {
	return t.State == Lifted && m == newMarker(s).of(lateErasure)
}

// Lookup returns a test for the values that have a tombstone. It is not safe for concurrent use.
func (ts Tombstones) Lookup() func(value float64) bool {
	sets := ts.markedSets()
	return func(value float64) bool {
		_, has := sets.find(value)
		return has
	}
}
