package infer

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
)

// The support that a value needs to be listed in a schema that leaves its owner, and in a proposal.
const (
	MinDraftOwners    = 3
	MinProposalOwners = 10
)

// support counts who has a value, up to MinProposalOwners.
type support struct{ owners, groups []uint64 }

// origin identifies a row's owner and group by hashes, which are 0 if missing.
type origin struct{ owner, group uint64 }

// orRow makes a row without a group its own group, unless the table has owners. Any number of such
// rows could then belong to one guest.
func (o origin) orRow(row int, hasOwners bool) origin {
	if o.group == 0 && !hasOwners {
		o.group = uint64(row) + 1
	}
	return o
}

func (s *support) add(o origin) {
	ids, id := &s.owners, o.owner
	if id == 0 {
		ids, id = &s.groups, o.group
	}
	if id != 0 && len(*ids) < MinProposalOwners && !slices.Contains(*ids, id) {
		*ids = append(*ids, id)
	}
}

// count does not add guests' groups to the owners, because a guest may be one of those owners.
func (s support) count() int { return max(len(s.owners), len(s.groups)) }

// signIns maps the sessions of an event log to their customers. It is nil for other tables.
type signIns map[uint64]uint64

func (m signIns) add(o origin) {
	if m != nil && o.owner != 0 && o.group != 0 {
		m[o.group] = o.owner
	}
}

// count is like support.count. In an event log, where the groups are sessions, it counts each
// customer once, including their events before sign-in, and each session of a guest once.
func (m signIns) count(s support) int {
	if m == nil {
		return s.count()
	}
	visitors := slices.Clone(s.owners)
	for _, session := range s.groups {
		if id := cmp.Or(m[session], session); !slices.Contains(visitors, id) {
			visitors = append(visitors, id)
		}
	}
	return len(visitors)
}

// mayDisclose decides whether a value from rows may be listed in a schema or proposal that leaves
// its owner. `codes` admits values that look like generated ids, as classes and items often do.
func (p *profile) mayDisclose(value string, supporters, needed int, codes bool) bool {
	if supporters < needed || schemas.IsPlaceholder(value) {
		return false
	}
	return p.looksImpersonal(value) ||
		codes && p.personalValue(value) == "" && !coltype.FullName(value)
}

// MayDiscloseClass reports whether a draft may list a class of rows that have no owners or groups.
func MayDiscloseClass(class string, rows int) bool {
	return new(profile).mayDisclose(class, rows, MinDraftOwners, true)
}

// SplitMarkers divides the value of --missing into the markers that may leave their owner, and the
// words that a draft may have taken from a single cell.
func SplitMarkers(missing string) (common, own string) {
	var commons, owns []string
	for word := range strings.SplitSeq(missing, ",") {
		if isMarker(word) || !strings.ContainsFunc(word, unicode.IsLetter) {
			commons = append(commons, word)
		} else {
			owns = append(owns, word)
		}
	}
	return strings.Join(commons, ","), strings.Join(owns, ",")
}

// isMarker reports whether a word is a well-known way to write a missing value.
func isMarker(word string) bool {
	return isGap(word) || schemas.IsMissingWord(word) || strings.EqualFold(word, "tbd") ||
		word == notSet
}
