package secagg

import "fmt"

// Roster holds the groups of nodes for one attempt at a masked round. (It is unrelated to the
// roster of coordinators.) It must not be modified, and is safe for concurrent use.
type Roster struct {
	// Unit is the smallest power of two that is at least every member's aggregation weight.
	Unit   uint64
	Groups []*Group

	work   [32]byte
	places map[string][2]int
}

// newRoster returns a Roster of the given groups. Each group's Terms and Members must be set, and
// newRoster fills in the group's other fields.
func newRoster(work [32]byte, groups []*Group) *Roster {
	r := &Roster{Unit: 1, Groups: groups, work: work, places: map[string][2]int{}}
	for i, g := range groups {
		for j, m := range g.Members {
			r.places[m.Name] = [2]int{i, j}
			for r.Unit < m.Weight {
				r.Unit *= 2
			}
		}
	}
	for _, g := range groups {
		g.Unit = r.Unit
		g.bind(work)
	}
	return r
}

// Find returns the index of a node's group in Groups, and the node's index in that group's Members.
func (r *Roster) Find(name string) (group, member int, ok bool) {
	p, ok := r.places[name]
	return p[0], p[1], ok
}

// Encode serialises the roster for the coordinators to store. The result contains no secrets and no
// lists of pinned peers.
func (r *Roster) Encode() []byte {
	b := le.AppendUint32(append([]byte{version}, r.work[:]...), uint32(len(r.Groups)))
	for _, g := range r.Groups {
		b = append(b, g.Message()...)
		for _, m := range g.Members {
			b = append(le.AppendUint16(b, uint16(len(m.Name))), m.Name...)
		}
	}
	return b
}

// DecodeRoster decodes the result of Roster.Encode. It does not verify the members' signatures
// again.
func DecodeRoster(b []byte) (*Roster, error) {
	r := reader{rest: b}
	r.require(r.byte() == version)
	work := r.hash()
	groups := make([]*Group, r.count(4, MinGroup*memberSize))
	members := 0
	for i := 0; i < len(groups) && !r.bad; i++ {
		g := r.group()
		for j := range g.Members {
			g.Members[j].Name = string(r.take(int(r.uint(2))))
		}
		r.require(!r.bad && g.check() == nil)
		groups[i], members = g, members+len(g.Members)
	}
	if err := r.end("roster"); err != nil {
		return nil, err
	}
	roster := newRoster(work, groups)
	if len(roster.places) != members {
		return nil, fmt.Errorf("the roster has duplicate names: %d members but only %d distinct names",
			members, len(roster.places))
	}
	return roster, nil
}
