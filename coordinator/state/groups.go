package state

import (
	"errors"
	"math/bits"
	"slices"

	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// Masks holds the secure aggregation state of a masked round. The round's Phase is open during the
// first three steps: keys, shares and input.
type Masks struct {
	Step choirv1.Step // current step; kept after the round has ended
	// Unit is a power of two that no node's weight in the round exceeds. See secagg.Group.
	Unit int64 `json:",omitempty"`
	// Keys, Shares and Confirmations are the blobs that hold the members' signed keys, their
	// encrypted shares and the survivors' signatures.
	Keys, Shares, Confirmations Digest  `json:",omitzero"`
	Groups                      []Group `json:",omitempty"`

	// Grouping is the value of Job.Grouping when the round opened. It is 0 if the round uses no
	// fixed sets. In a round that uses them, Whole is true if each group is exactly one fixed set,
	// and false if each group lists its fixed sets in Group.Sets.
	Grouping uint64 `json:",omitempty"`
	Whole    bool   `json:",omitempty"`
	// Blind is true if the round closed without an evaluation because too few fixed sets provided
	// one.
	Blind bool `json:",omitempty"`

	// Repeats is true if the nodes would send the same values again in another round. If such a
	// round is void, the run fails instead of continuing with a new round.
	Repeats bool `json:",omitempty"`
	// Void is true if the round was abandoned and its number cannot be used again. Skipped is true
	// if the round is void because the federation was restored from a backup, and nodes had already
	// unmasked a round with this number.
	Void, Skipped bool `json:",omitempty"`
	// Wrapped is true if the round is void because a group's sum overflowed its modulus.
	Wrapped bool `json:",omitempty"`
	// Time is the leader's clock when the round opened, in Unix milliseconds.
	Time int64 `json:",omitempty"`

	// Ahead is the blob of the keys that the cohort has prepared for the next round. AheadAt is the
	// leader's clock at that time.
	Ahead   Digest `json:",omitzero"`
	AheadAt int64  `json:",omitempty"`
	// Adopted is true if this round uses keys that were prepared during the previous round (see
	// Ahead).
	Adopted bool `json:",omitempty"`
}

// Group is a set of nodes whose masks cancel in their sum.
type Group struct {
	Members []string `json:",omitempty"` // sorted; dropped after KeepRounds
	Size    uint32   // number of members

	Threshold, HideAmong, Colluders uint32 // see audit.GroupTerms
	// Sharers is the set of members that have shared their secrets, and Survivors the set of
	// members whose update was accepted. Both are bitmasks in which bit i is Members[i].
	Sharers, Survivors uint64
	// Sets holds the fixed sets within the group, as bitmasks. From the input step on, it holds
	// only the sets in which every member is a sharer.
	Sets []uint64 `json:",omitempty"`

	// Heaviest is the member that can contribute the largest fraction of the sum, and SharePPM is
	// that fraction in millionths. Both are for display only.
	Heaviest string `json:",omitempty"`
	SharePPM uint32 `json:",omitempty"`
	// HeaviestAt is the index of Heaviest in Members. It is kept after Members is dropped.
	HeaviestAt int `json:",omitempty"`

	Viable    bool `json:",omitempty"` // has enough survivors, and they satisfy Job.Whole
	Confirmed bool `json:",omitempty"` // was charged, and may be unmasked
	Counted   bool `json:",omitempty"` // is included in the sum of the closed round
	Failed    bool `json:",omitempty"` // its sum failed the integrity check
}

// Names returns the sorted names of the members whose bits are in set.
func (g *Group) Names(set uint64) (names []string) {
	for i, name := range g.Members {
		if set>>i&1 == 1 {
			names = append(names, name)
		}
	}
	return names
}

// Place returns the index of a node's group and the node's index within that group. ok is false if
// the node is in no group. m may be nil.
func (m *Masks) Place(node string) (group, member int, ok bool) {
	if m == nil {
		return 0, 0, false
	}
	for g := range m.Groups {
		if i, ok := slices.BinarySearch(m.Groups[g].Members, node); ok {
			return g, i, true
		}
	}
	return 0, 0, false
}

// Totals counts the groups of a masked round and the nodes that reached each step.
type Totals struct {
	Groups, GroupsCounted       uint32
	Members, Sharers, Survivors uint32
	Viable, Confirmed, Counted  uint32 // survivors in the groups whose flag of this name is set
}

// Totals returns the round's counts of groups and nodes. It works even after the round's details
// have been dropped. m may be nil.
func (m *Masks) Totals() (t Totals) {
	if m == nil {
		return t
	}
	for _, g := range m.Groups {
		n := popcount(g.Survivors)
		t.Groups, t.Members = t.Groups+1, t.Members+g.Size
		t.Sharers, t.Survivors = t.Sharers+popcount(g.Sharers), t.Survivors+n
		if g.Viable {
			t.Viable += n
		}
		if g.Confirmed {
			t.Confirmed += n
		}
		if g.Counted {
			t.GroupsCounted, t.Counted = t.GroupsCounted+1, t.Counted+n
		}
	}
	return t
}

func popcount(set uint64) uint32 { return uint32(bits.OnesCount64(set)) }

// Bitmap packs one flag per group into the bitmap format of the Charge and CloseRound commands.
func Bitmap(flags []bool) []byte {
	b := make([]byte, (len(flags)+7)/8)
	for i, set := range flags {
		if set {
			b[i/8] |= 1 << (i % 8)
		}
	}
	return b
}

// isBitmap reports whether b has exactly the length needed for n bits, and all padding bits are
// zero.
func isBitmap(b []byte, n int) bool {
	return len(b) == (n+7)/8 && (n%8 == 0 || b[len(b)-1]>>(n%8) == 0)
}

func bit(b []byte, i int) bool { return b[i/8]>>(i%8)&1 == 1 }

// Counts reports whether the round is closed and the node's update is included in its sum. A masked
// round may accept an update but exclude its group from the sum. Counts returns false once the
// round's details have been dropped.
func (r *Round) Counts(node string) bool {
	if _, accepted := r.Accepted[node]; !accepted || r.Phase != PhaseClosed {
		return false
	}
	g, _, grouped := r.Masks.Place(node)
	return !grouped || r.Masks.Groups[g].Counted
}

// Wants reports whether an open round still includes the node. The node must be invited and, in a
// masked round, must not have dropped out at an earlier step.
func (r *Round) Wants(node string) bool {
	if r.Phase != PhaseOpen {
		return false
	}
	if r.Masks == nil || r.Masks.Step == choirv1.Step_STEP_KEYS {
		return r.Invites(node)
	}
	g, i, ok := r.Masks.Place(node)
	return ok && (r.Masks.Step == choirv1.Step_STEP_SHARES || r.Masks.Groups[g].Sharers>>i&1 == 1)
}

// edit returns a copy of m whose groups may be modified. m may be nil.
func (m *Masks) edit() *Masks {
	if m == nil {
		return nil
	}
	own := *m
	own.Groups = slices.Clone(m.Groups)
	return &own
}

// compact returns a copy of m without node names and blobs, but with the counts. m may be nil.
func (m *Masks) compact() *Masks {
	if m = m.edit(); m != nil {
		m.Keys, m.Shares, m.Confirmations, m.Time = Digest{}, Digest{}, Digest{}, 0
		m.Ahead, m.AheadAt = Digest{}, 0
		for i := range m.Groups {
			m.Groups[i].Members, m.Groups[i].Sets = nil, nil
		}
	}
	return m
}

// checkGroups rejects a round in a snapshot if Apply could not have produced its groups. The round
// must still have its details.
func (r *Round) checkGroups() error {
	if r.Masks == nil {
		return nil
	}
	grouped, survivors := map[string]bool{}, 0
	for _, g := range r.Masks.Groups {
		if n := len(g.Members); n != int(g.Size) || n > secagg.MaxGroup ||
			!slices.IsSorted(g.Members) || bits.Len64(g.Sharers) > n || g.Survivors&^g.Sharers != 0 {
			return errors.New("invalid masking group: the members are not sorted, or the size, sharers or " +
				"survivors are inconsistent with the member list")
		}
		if slices.ContainsFunc(g.Sets, func(set uint64) bool { return bits.Len64(set) > int(g.Size) }) {
			return errors.New("a fixed set contains nodes outside its group")
		}
		for i, name := range g.Members {
			_, accepted := r.Accepted[name]
			if grouped[name] || !r.Invites(name) || accepted != (g.Survivors>>i&1 == 1) {
				return errors.New("the groups overlap, contain nodes outside the cohort, or do not match the " +
					"accepted updates")
			}
			grouped[name] = true
		}
		survivors += int(popcount(g.Survivors))
	}
	if survivors != len(r.Accepted) {
		return errors.New("the round has updates from nodes that are in no group")
	}
	return nil
}
