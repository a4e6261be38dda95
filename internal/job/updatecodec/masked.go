package updatecodec

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"

	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/secagg"
)

// Masked is the Adder for a masked round. It sums the updates of each secure aggregation group, and
// unmasks those sums. It can be created only after the nodes have distributed their secret shares.
type Masked struct {
	round  Round
	roster *secagg.Roster
	groups []maskedGroup
	limit  int64
	// Evaluations can be masked separately from the rest of an update (see sets.go). setInput is
	// the maximum size in bytes of one node's masked evaluations. setSums is the maximum total size
	// of a group's evaluation sums, one for each fixed set of nodes.
	setInput, setSums int64
}

// maskedGroup holds what a coordinator needs to sum and unmask the updates of one secure
// aggregation group. It is the zero value if too few members distributed their secret shares for
// the group to continue.
type maskedGroup struct {
	sharers secagg.Set
	view    *secagg.View
	frame   *frame
	sets    []maskedSet
}

// maxHeaderBytes is the maximum size of a payload's header.
const maxHeaderBytes = 2 << 10

// Masked returns the Adder that sums the round's masked updates. The roster argument lists the
// attempt's secure aggregation groups. For each of those groups, sharers lists the members that
// distributed their secret shares.
func (r Round) Masked(roster *secagg.Roster, sharers []secagg.Set) (*Masked, error) {
	if len(sharers) != len(roster.Groups) {
		return nil, fmt.Errorf("got lists of secret-sharing nodes for %d groups; expected %d groups",
			len(sharers), len(roster.Groups))
	}
	m := &Masked{round: r, roster: roster, groups: make([]maskedGroup, len(sharers))}
	for i, g := range roster.Groups {
		if sharers[i].Len() < g.Threshold() {
			continue
		}
		f, err := r.ForRosterGroup(g).frame(g.Unit, g.Weights(sharers[i]), g.Evaluates(sharers[i]))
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

// View returns the parameters on which a group's members must agree for their masks to cancel. It
// returns nil if too few members distributed their secret shares.
func (m *Masked) View(group int) *secagg.View { return m.groups[group].view }

// Limit implements Adder.
func (m *Masked) Limit() int64 { return maxHeaderBytes + m.limit + m.setInput }

// Group implements Adder.
func (m *Masked) Group(node string) int {
	if group, _, ok := m.roster.Find(node); ok {
		return group
	}
	return -1
}

// Scan implements Adder. The values are masked, so they cannot be validated until Unmask.
func (m *Masked) Scan(r io.Reader, size int64) (*fedavg.Payload, error) {
	return m.scan(r, size, nil)
}

// scan reads a masked payload. It also adds the payload's values to the given sum (`into`), unless
// that sum is nil.
func (m *Masked) scan(from io.Reader, size int64, into *maskedSum) (*fedavg.Payload, error) {
	r := canon.NewStream(from, size, maxHeaderBytes)
	p, err := readMaskedHeader(r)
	if err != nil {
		return nil, err
	}
	group, member, ok := m.roster.Find(p.Node)
	if !ok || m.View(group) == nil {
		return p, fmt.Errorf("node %s is not in an active masking group", p.Node)
	}
	if want := m.round.weight(m.roster.Groups[group].Members[member].Weight); p.Weight != want {
		return p, fmt.Errorf("the update has weight %d, but the node announced %d", p.Weight, want)
	}
	var sum *secagg.Sum
	if into != nil {
		sum = &into.sum
		subtle.XORBytes(into.salt[:], into.salt[:], p.Salt[:])
	}
	err = m.View(group).ScanInput(member, r, sum)
	if err == nil && r.More() {
		err = m.groups[group].scanSecond(member, r, into)
	}
	if err != nil {
		return p, err
	}
	return p, r.Close()
}

// NewSum implements Adder. The first update that is added determines the sum's group.
func (m *Masked) NewSum() Sum { return &maskedSum{adder: m} }

// SumBytes implements Adder.
func (m *Masked) SumBytes() int { return int(m.limit + m.setSums) }

// Unmask removes the masks from s, which is the sum of a group's accepted updates. See
// secagg.View.Unmask for the other arguments, the returned faults and the errors. Unmask also
// returns secagg.ErrBadSum if valid updates could not have produced the sum.
func (m *Masked) Unmask(
	ctx context.Context, group int, s Sum, shares, answers secagg.Messages,
) (*fedavg.Sum, []secagg.Fault, error) {
	masked, ok := s.(*maskedSum)
	if !ok || masked.Count() == 0 || masked.group != group || m.View(group) == nil {
		return nil, nil, fmt.Errorf("unmask group %d: the sum does not belong to this group", group+1)
	}
	total, invalid, err := m.View(group).Unmask(ctx, &masked.sum, shares, answers)
	if err != nil {
		return nil, invalid, err
	}
	sum, err := m.groups[group].frame.sum(m.roster.Groups[group].Weights(masked.sum.Members()),
		inputOf(total))
	if errors.Is(err, secagg.ErrWrapped) {
		return nil, invalid, err
	} else if err != nil {
		return nil, invalid, fmt.Errorf("%w: %w", secagg.ErrBadSum, err)
	}
	sum.Salt = masked.salt
	return sum, invalid, nil
}

func inputOf(total *secagg.Total) secagg.Input {
	return func(section, offset int, dst []int64) error {
		total.Read(section, offset, dst)
		return nil
	}
}

// maskedSum is a sum of masked updates of one group.
type maskedSum struct {
	// salt is that of the unmasked sum. Only AddFrom changes it, because the batches of devices are
	// never stored or cached as sums.
	salt  [32]byte
	adder *Masked
	group int // index of the updates' group; valid only if the sum is not empty
	sum   secagg.Sum
	// `sets` holds one sum of masked evaluations for each fixed set in the group. Access it through
	// setSum, which extends the slice as needed.
	sets []*secagg.Sum
}

func (s *maskedSum) AddFrom(r io.Reader, size int64) (*fedavg.Payload, error) {
	// All updates in s must come from the same secure aggregation group. The call below returns an
	// error for an update from another group.
	p, err := s.adder.scan(r, size, s)
	if err == nil {
		s.group = s.adder.Group(p.Node)
	}
	return p, err
}

func (s *maskedSum) Merge(o Sum) error {
	other, ok := o.(*maskedSum)
	if !ok {
		return errMixedSums
	}
	err := s.sum.Add(&other.sum)
	for i := 0; err == nil && i < len(other.sets); i++ {
		err = s.setSum(i).Add(other.sets[i])
	}
	if err == nil && other.Count() > 0 {
		s.group = other.group
	}
	return err
}

func (s *maskedSum) MergeFrom(from io.Reader, size int64) error {
	r := canon.NewStream(from, size, 0)
	version, group := r.Uint(), r.Uint()
	if r.Err() != nil || version != versionMasked || group >= uint64(len(s.adder.groups)) ||
		s.adder.groups[group].view == nil {
		return errors.New("decode sum: expected a masked sum from one of this round's active groups")
	}
	if err := s.adder.groups[group].view.ScanSum(r, &s.sum); err != nil {
		return fmt.Errorf("decode sum: %w", err)
	}
	s.group = int(group)
	if err := s.mergeSets(r); err != nil {
		return fmt.Errorf("decode sum: %w", err)
	}
	return r.Close()
}

func (s *maskedSum) WriteTo(w io.Writer) (int64, error) {
	var head canon.Writer
	head.Uint(versionMasked)
	head.Uint(uint64(s.group))
	n, err := w.Write(head.Buf)
	if err != nil {
		return int64(n), err
	}
	rest, err := s.sum.WriteTo(w)
	if err != nil {
		return int64(n) + rest, err
	}
	sets, err := s.writeSets(w)
	return int64(n) + rest + sets, err
}

func (s *maskedSum) Clear() {
	s.sum.Reset()
	s.sets, s.salt = nil, [32]byte{}
}

func (s *maskedSum) Count() int64 { return int64(s.sum.Members().Len()) }

func (s *maskedSum) Weight() (sum int64) {
	for member := range s.sum.Members().All() {
		sum += s.adder.round.weight(s.adder.roster.Groups[s.group].Members[member].Weight)
	}
	return sum
}
