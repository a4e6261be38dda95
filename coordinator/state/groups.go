package state

import (
	"errors"
	"math/bits"
	"slices"

	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// Masks is what a masked round has beyond a plain one. The round's Phase is open during the first
// three steps.
type Masks struct {
	Step choirv1.Step // stays when the round is over
	// weight that one step of the masked integers stands for
	Unit int64 `json:",omitempty"`
	// blobs of the members' signed keys, their sealed shares, and the survivors' signatures
	Keys, Shares, Confirmations Digest  `json:",omitzero"`
	Groups                      []Group `json:",omitempty"`

	// the job's when the round opened. Unless it is 0, each group is a fixed set if Whole, and
	// otherwise holds Sets.
	Grouping uint64 `json:",omitempty"`
	Whole    bool   `json:",omitempty"`
	// it closed without an evaluation because too few of the job's sets gave one
	Blind bool `json:",omitempty"`

	// another round would sum the same numbers, so this one cannot be void
	Repeats bool `json:",omitempty"`
	// it was abandoned and its number is used up; Skipped: by an unmasking that a restore lost
	Void, Skipped bool `json:",omitempty"`
	// it is void because a group's sum outgrew its ring
	Wrapped bool `json:",omitempty"`
	// the leader's clock when it opened, in Unix milliseconds
	Time int64 `json:",omitempty"`

	// blob of the keys that the cohort has prepared for the next round, and the leader's clock then
	Ahead   Digest `json:",omitzero"`
	AheadAt int64  `json:",omitempty"`
	// Keys is the Ahead of the round before
	Adopted bool `json:",omitempty"`
}

// Group is a set of nodes whose masks cancel in their sum.
type Group struct {
	Members []string `json:",omitempty"` // sorted; dropped with the round's details
	Size    uint32   // number of members

	Threshold, HideAmong, Colluders uint32 // see audit.GroupTerms
	// sets in which bit i stands for Members[i]: who shared its seeds, and whose update is accepted
	Sharers, Survivors uint64
	// fixed sets within the group; from the step input on, those whose members are all sharers
	Sets []uint64 `json:",omitempty"`

	// the member that can be the largest part of the sum, and that part; only for people
	Heaviest string `json:",omitempty"`
	SharePPM uint32 `json:",omitempty"`
	// the place of Heaviest in Members, which outlasts them
	HeaviestAt int `json:",omitempty"`

	Viable    bool `json:",omitempty"` // its survivors reach the threshold, and are Whole
	Confirmed bool `json:",omitempty"` // it was charged, and may be unmasked
	Counted   bool `json:",omitempty"` // it is in the sum of the closed round
	Failed    bool `json:",omitempty"` // its sum failed its check
}

// Names returns the members in a set, sorted.
func (g *Group) Names(set uint64) (names []string) {
	for i, name := range g.Members {
		if set>>i&1 == 1 {
			names = append(names, name)
		}
	}
	return names
}

// Place returns the index of a node's group, and its index in that group. m may be nil.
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

// Totals counts the groups of a masked round, and the nodes that came as far as each step.
type Totals struct {
	Groups, GroupsCounted       uint32
	Members, Sharers, Survivors uint32
	Viable, Confirmed, Counted  uint32 // survivors of such groups
}

// Totals needs no details of the round. m may be nil.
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

// Bitmap encodes a flag for each group, as Charge and CloseRound have them.
func Bitmap(flags []bool) []byte {
	b := make([]byte, (len(flags)+7)/8)
	for i, set := range flags {
		if set {
			b[i/8] |= 1 << (i % 8)
		}
	}
	return b
}

// isBitmap reports whether b has exactly the bytes of n bits, and no further bit set.
func isBitmap(b []byte, n int) bool {
	return len(b) == (n+7)/8 && (n%8 == 0 || b[len(b)-1]>>(n%8) == 0)
}

func bit(b []byte, i int) bool { return b[i/8]>>(i%8)&1 == 1 }

// Counts reports whether the round is closed with the node's update in its sum. A masked round may
// accept an update and leave its group out. It is false once the round has lost its details.
func (r *Round) Counts(node string) bool {
	if _, accepted := r.Accepted[node]; !accepted || r.Phase != PhaseClosed {
		return false
	}
	g, _, grouped := r.Masks.Place(node)
	return !grouped || r.Masks.Groups[g].Counted
}

// Wants reports whether the round is open, invites the node, and has not gone on without it.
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

// edit returns a copy whose groups may be changed. m may be nil.
func (m *Masks) edit() *Masks {
	if m == nil {
		return nil
	}
	own := *m
	own.Groups = slices.Clone(m.Groups)
	return &own
}

// compact returns a copy without names and blobs. The counts stay. m may be nil.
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

// checkGroups refuses a snapshot's round, with details, whose groups Apply could not have made.
func (r *Round) checkGroups() error {
	if r.Masks == nil {
		return nil
	}
	grouped, survivors := map[string]bool{}, 0
	for _, g := range r.Masks.Groups {
		if n := len(g.Members); n != int(g.Size) || n > secagg.MaxGroup ||
			!slices.IsSorted(g.Members) || bits.Len64(g.Sharers) > n || g.Survivors&^g.Sharers != 0 {
			return errors.New("a group is not a sorted list that holds its sharers and survivors")
		}
		if slices.ContainsFunc(g.Sets, func(set uint64) bool { return bits.Len64(set) > int(g.Size) }) {
			return errors.New("a set has nodes outside its group")
		}
		for i, name := range g.Members {
			_, accepted := r.Accepted[name]
			if grouped[name] || !r.Invites(name) || accepted != (g.Survivors>>i&1 == 1) {
				return errors.New("its groups overlap, leave its cohort, or have other survivors")
			}
			grouped[name] = true
		}
		survivors += int(popcount(g.Survivors))
	}
	if survivors != len(r.Accepted) {
		return errors.New("it holds updates of nodes without a group")
	}
	return nil
}
