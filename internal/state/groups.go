package state

import (
	"errors"
	"math/bits"
	"slices"

	"choir.example/internal/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// Masks holds the secure aggregation state of a masked round. In the round's first three steps,
// nodes send their keys, their secret shares and their masked updates. Round.Phase is PhaseOpen
// throughout these steps.
type Masks struct {
	// Step is the current step of the secure aggregation protocol. It keeps its last value after
	// the round has ended.
	Step choirv1.Step
	// Unit is an upper bound on the aggregation weight of each node in the round. It is a power of
	// two. See secagg.Group.
	Unit int64 `json:",omitempty"`
	// Keys is the blob of the group members' signed public keys. Shares is the blob of their
	// encrypted secret shares. Confirmations is the blob of the signatures that the survivors sent
	// before unmasking.
	Keys, Shares, Confirmations Digest  `json:",omitzero"`
	Groups                      []Group `json:",omitempty"`

	// Grouping identifies the round's fixed sets of nodes. It is the value that Job.Grouping had
	// when the round opened, or 0 if the round uses no fixed sets.
	//
	// The `Whole` field is true if each secure aggregation group is exactly one fixed set. If it is
	// false, Group.Sets lists the fixed sets within each group.
	Grouping uint64 `json:",omitempty"`
	Whole    bool   `json:",omitempty"`
	// Blind is true if the round closed without any metrics for the model, because too few fixed
	// sets of nodes sent an evaluation.
	Blind bool `json:",omitempty"`

	// Repeats is true if nodes would send exactly the same values in another round, as in a
	// statistics round. If such a round is void, the run fails instead of opening a new round.
	// Otherwise, subtracting the two rounds' sums could expose a node that is in only one of them.
	Repeats bool `json:",omitempty"`
	// Void is true if the round was abandoned after nodes may have unmasked its sum. The round's
	// number must not be used again.
	//
	// The `Skipped` field is true if the round is void because nodes had already helped to unmask a
	// round with the same number; see Job.MaySkip.
	Void, Skipped bool `json:",omitempty"`
	// Partial is true if the attempt closed without a result; see Job.Subtotal.
	Partial bool `json:",omitempty"`
	// Wrapped is true if the round is void because a group's sum overflowed its modulus.
	Wrapped bool `json:",omitempty"`
	// Time is the leader's clock when the round opened, in Unix milliseconds.
	Time int64 `json:",omitempty"`

	// Ahead is the blob of the public keys that the nodes have announced in advance for the next
	// round, which can then skip its key exchange. AheadAt is the leader's clock when these keys
	// were prepared.
	Ahead   Digest `json:",omitzero"`
	AheadAt int64  `json:",omitempty"`
	// Adopted is true if this round uses keys that were prepared during the previous round (see
	// Ahead).
	Adopted bool `json:",omitempty"`
}

// Group is a set of nodes whose masks cancel in their sum.
type Group struct {
	// Members holds the sorted node names. It is cleared once the round is more than KeepRounds
	// rounds old.
	Members []string `json:",omitempty"`
	Size    uint32   // number of members

	// Threshold is the number of members needed to unmask the sum. HideAmong is the minimum number
	// of honest nodes in the sum. Colluders is the number of members that may collude with
	// malicious coordinators.
	Threshold, HideAmong, Colluders uint32
	// Sharers is the set of members that have distributed their secret shares. Survivors is the set
	// of members whose update was accepted. Both are bitmasks in which bit i stands for Members[i].
	Sharers, Survivors uint64
	// Sets holds the fixed sets within the group. Each is a bitmask in which bit i stands for
	// Members[i]. A set is removed if one of its members fails to distribute its secret shares.
	Sets []uint64 `json:",omitempty"`

	// Heaviest is the member that can contribute the largest fraction of the sum, and SharePPM is
	// that fraction in millionths. Both are for display only.
	Heaviest string `json:",omitempty"`
	SharePPM uint32 `json:",omitempty"`
	// HeaviestAt is the index in Members of the node named by Heaviest. It is kept when the member
	// names of an old round are removed from the state.
	HeaviestAt int `json:",omitempty"`

	// Viable is true if the group's sum can be unmasked: at least Threshold updates were accepted.
	// If the group is a fixed set, all its members' updates are needed.
	Viable bool `json:",omitempty"`
	// Confirmed is true once the group's sum may be unmasked. From then on, the round counts
	// against the budgets of the group's survivors.
	Confirmed bool `json:",omitempty"`
	// Counted is true if the round has closed and its result includes this group's sum.
	Counted bool `json:",omitempty"`
	// Failed is true if the group's unmasked sum failed the integrity check.
	Failed bool `json:",omitempty"`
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
	// These fields count accepted updates. Each covers only the groups in which the corresponding
	// flag is set: Group.Viable, Group.Confirmed or Group.Counted.
	Viable, Confirmed, Counted uint32
}

// Totals returns the round's counts of groups and nodes. It also works for an old round whose
// member names have been removed from the state. m may be nil.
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

// Counts reports whether the round is closed and its sum includes the node's update. An accepted
// update is not always included, because a masked round may exclude the node's whole group. Counts
// always returns false for an old round whose list of accepted updates has been removed from the
// state.
func (r *Round) Counts(node string) bool {
	if _, accepted := r.Accepted[node]; !accepted || r.Phase != PhaseClosed {
		return false
	}
	g, _, grouped := r.Masks.Place(node)
	return !grouped || r.Masks.Groups[g].Counted
}

// Wants reports whether a node is still a participant in an open round. The node must have been
// invited. In a masked round, it must also have completed all earlier steps of secure aggregation.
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

// compact returns a smaller copy of m for storing with an old round. The copy keeps the counts but
// omits the node names and blob digests. m may be nil.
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

// checkGroups validates the secure aggregation groups of a round that was read from a snapshot. It
// must not be called for an old round whose node lists have been removed.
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
