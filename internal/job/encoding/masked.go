package encoding

import (
	"context"
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/leaf/canon"
	"choir.example/privacy/secagg"
)

// Masked is the Adder of a masked round whose sharers are fixed. It also unmasks the groups' sums.
type Masked struct {
	round  Round
	roster *secagg.Roster
	groups []maskedGroup
	limit  int64
}

// maskedGroup is zero for a group that has too few sharers.
type maskedGroup struct {
	sharers secagg.Set
	view    *secagg.View
	frame   *frame
}

// headBytes is room for a payload's header.
const headBytes = 2 << 10

// Masked returns the adder of the round. sharers has a set for each group of the roster.
func (r Round) Masked(roster *secagg.Roster, sharers []secagg.Set) (*Masked, error) {
	if len(sharers) != len(roster.Groups) {
		return nil, fmt.Errorf("sharers of %d groups, want %d", len(sharers), len(roster.Groups))
	}
	m := &Masked{round: r, roster: roster, groups: make([]maskedGroup, len(sharers))}
	for i, g := range roster.Groups {
		if sharers[i].Len() < g.Threshold() {
			continue
		}
		f, err := r.In(g).frame(g.Unit, g.Weights(sharers[i]), g.Evaluates(sharers[i]))
		if err == nil {
			m.groups[i].view, err = g.View(sharers[i], f.layout)
		}
		if err != nil {
			return nil, fmt.Errorf("group %d: %w", i+1, err)
		}
		m.groups[i].sharers, m.groups[i].frame = sharers[i], f
		m.limit = max(m.limit, int64(f.layout.Size()))
	}
	return m, nil
}

// View returns what the sharers of a group agree on, or nil if they are too few.
func (m *Masked) View(group int) *secagg.View { return m.groups[group].view }

// Limit implements Adder.
func (m *Masked) Limit() int64 { return headBytes + m.limit }

// Decode implements Adder. The result keeps payload, which must not change.
func (m *Masked) Decode(payload []byte) (*Payload, error) { return decodeMasked(payload) }

// Group implements Adder.
func (m *Masked) Group(node string) int {
	if group, _, ok := m.roster.Find(node); ok {
		return group
	}
	return -1
}

// Check implements Adder. Masks hide the numbers, so only Unmask can judge those.
func (m *Masked) Check(p *Payload) (err error) {
	group, member, ok := m.roster.Find(p.Node)
	if !ok || m.View(group) == nil {
		return fmt.Errorf("node %s is in no group that masks updates", p.Node)
	}
	if want := m.round.weight(m.roster.Groups[group].Members[member].Weight); p.Weight != want {
		return fmt.Errorf("weight %d, but the node announced %d", p.Weight, want)
	}
	if p.input == nil {
		p.input, err = m.View(group).ReadInput(member, p.masked)
	}
	return err
}

// NewSum implements Adder. The sum belongs to the group of the first update in it.
func (m *Masked) NewSum() Sum { return &maskedSum{of: m} }

// DecodeSum implements Adder. The sum keeps b. Merge and Unmask compare its view.
func (m *Masked) DecodeSum(b []byte) (Sum, error) {
	r := canon.NewReader(b)
	version, group := r.Uint(), r.Uint()
	if r.Err() != nil || version != versionMasked || group >= uint64(len(m.groups)) ||
		m.groups[group].view == nil {
		return nil, errors.New("decode sum: it is not the masked sum of a group of this round")
	}
	s, g := &maskedSum{of: m, group: int(group)}, m.groups[group]
	b = b[len(s.head()):]
	sum, err := secagg.DecodeSum(b)
	if err != nil {
		return nil, fmt.Errorf("decode sum: %w", err)
	}
	if len(b) != g.frame.layout.Size() || sum.Members()&^g.sharers != 0 {
		return nil, fmt.Errorf("decode sum: it is not of the sharers of group %d", group+1)
	}
	s.sum = *sum
	return s, nil
}

// Unmask returns the sum of a group's survivors, which are the nodes in s. For shares, answers, the
// faults and the errors see secagg.View.Unmask. A sum that no checked updates have is an ErrBadSum,
// too.
func (m *Masked) Unmask(
	ctx context.Context, group int, s Sum, shares, answers secagg.Messages,
) (*fedavg.Sum, []secagg.Fault, error) {
	masked, ok := s.(*maskedSum)
	if !ok || masked.Count() == 0 || masked.group != group || m.View(group) == nil {
		return nil, nil, fmt.Errorf("unmask group %d: the sum is not of that group", group+1)
	}
	total, faults, err := m.View(group).Unmask(ctx, &masked.sum, shares, answers)
	if err != nil {
		return nil, faults, err
	}
	sum, err := m.groups[group].frame.sum(m.roster.Groups[group].Weights(masked.sum.Members()),
		func(section, offset int, dst []int64) error {
			total.Read(section, offset, dst)
			return nil
		})
	if err != nil {
		return nil, faults, fmt.Errorf("%w: %w", secagg.ErrBadSum, err)
	}
	return sum, faults, nil
}

// maskedSum is a sum of masked updates of one group.
type maskedSum struct {
	of    *Masked
	group int // if the sum is not empty
	sum   secagg.Sum
}

var errUnchecked = errors.New("the update is not masked, or was not checked")

func (s *maskedSum) Add(p *Payload) error {
	if p.input == nil {
		return errUnchecked
	}
	return s.add(s.of.Group(p.Node), p.input)
}

func (s *maskedSum) Merge(o Sum) error {
	other, ok := o.(*maskedSum)
	if !ok {
		return errMixed
	}
	if other.Count() == 0 {
		return nil
	}
	return s.add(other.group, &other.sum)
}

func (s *maskedSum) add(group int, o *secagg.Sum) error {
	if err := s.sum.Add(o); err != nil { // it refuses another group's view
		return err
	}
	s.group = group
	return nil
}

func (s *maskedSum) Sub(p *Payload) error {
	if p.input == nil {
		return errUnchecked
	}
	return s.sum.Sub(p.input)
}

func (s *maskedSum) head() []byte {
	var w canon.Writer
	w.Uint(versionMasked)
	w.Uint(uint64(s.group))
	return w.Buf
}

func (s *maskedSum) Encode() []byte { return s.sum.Encode(s.head()) }
func (s *maskedSum) Count() int64   { return int64(s.sum.Members().Len()) }
func (s *maskedSum) Size() int      { return int(s.of.limit) }

func (s *maskedSum) Weight() (sum int64) {
	for member := range s.sum.Members().All() {
		sum += s.of.round.weight(s.of.roster.Groups[s.group].Members[member].Weight)
	}
	return sum
}
