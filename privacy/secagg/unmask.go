package secagg

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
)

// Total is the sum of the survivors' inputs, without masks. It is safe for concurrent use.
type Total struct {
	layout   Layout
	sections [][]byte // packed
}

// Layout returns the layout of the inputs.
func (t *Total) Layout() Layout { return Layout{t.layout.Cipher, slices.Clone(t.layout.Sections)} }

// Read fills dst with the numbers of a section from an offset on. Like a slice, it panics if they
// lie outside the section.
func (t *Total) Read(section, offset int, dst []int64) {
	s := t.layout.Sections[section]
	if offset < 0 || len(dst) > s.Length-offset {
		panic(fmt.Sprintf("secagg: read %d numbers at %d of %d", len(dst), offset, s.Length))
	}
	s.unpack(dst, t.sections[section], offset)
}

// Unmask removes the masks from the sum of all survivors. It needs the shares of all sharers, and
// answers that have passed CheckAnswer. It changes none of them, so groups can be unmasked in
// parallel.
//
// A wrong share is replaced by another member's. If too few remain, the error wraps ErrTooFew, and
// a call with more answers may succeed; little work was lost. After a wrong dealer, a wrong mask or
// a wrap, it wraps ErrBadSum, but see ErrWrapped. Faults are returned with or without an error.
func (v *View) Unmask(
	ctx context.Context, sum *Sum, shares, answers Messages,
) (*Total, []Fault, error) {
	if err := v.checkUnmask(sum, shares, answers); err != nil {
		return nil, nil, err
	}
	r := recovery{View: v, survivors: sum.members, shares: shares, answers: answers}
	masks, err := r.masks()
	if err != nil {
		return nil, r.faults(), err
	}
	total, err := v.remove(ctx, sum, masks)
	return total, r.faults(), err
}

func (v *View) checkUnmask(sum *Sum, shares, answers Messages) error {
	if err := v.group.checkQuorum("survivors", sum.members, v.sharers); err != nil {
		return err
	}
	if sharers, err := v.group.sharers(shares); err != nil || sharers != v.sharers {
		return errors.New("the shares are not those of the view's sharers")
	}
	if !sum.isOf(v.digest, v.layout) {
		return errors.New("the masked sum is of another group, sharers or layout")
	}
	for i := range answers.Senders().All() {
		if len(answers[i]) != v.sharers.Len()*shareSize+ed25519.SignatureSize {
			return fmt.Errorf("malformed answer of member %d", i)
		}
	}
	return v.group.checkQuorum("answers", answers.Senders(), sum.members)
}

// remove applies masks to a copy of the sum, and compares the check word.
func (v *View) remove(ctx context.Context, sum *Sum, masks []mask) (*Total, error) {
	data := make([]byte, len(sum.data))
	m, checker, buffer := newMasker(masks), v.newChecker(), make([]int64, chunkLength)
	for c := range v.layout.chunks() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		numbers := buffer[:c.Length]
		c.unpack(numbers, sum.data[c.from:c.to], 0)
		m.apply(numbers, c.Bits)
		for i, x := range numbers {
			numbers[i] = c.signExtend(uint64(x))
		}
		checker.add(numbers, c.Signed)
		c.pack(data[c.from:c.to], numbers)
	}
	if checker.word != addCheck(sum.check, m.check, false) {
		if slices.ContainsFunc(v.layout.Sections, func(s Section) bool { return s.Modular }) {
			return nil, ErrWrapped
		}
		return nil, fmt.Errorf("%w: its check word differs, so a node masked wrongly or the sum "+
			"wrapped", ErrBadSum)
	}
	total := &Total{layout: v.layout}
	for _, s := range v.layout.Sections {
		total.sections, data = append(total.sections, data[:s.size()]), data[s.size():]
	}
	return total, nil
}

// recovery recovers one seed of each sharer, and notes who is at fault.
type recovery struct {
	*View
	survivors       Set
	shares, answers Messages

	wrongShares, wrongDealers Set
	holders                   Set // whose shares gave the last seed: nearly always the same
	factors                   []scalar
}

// masks returns what cancels the masks that remain in the sum: the survivors' own masks, and their
// pairwise masks with the lost.
func (r *recovery) masks() ([]mask, error) {
	var seeds [MaxGroup][]byte
	defer eraseAll(&seeds)
	var short error
	for dealer := range r.sharers.All() {
		var err error
		if seeds[dealer], err = r.seed(dealer); err != nil {
			short = err
		}
	}
	if r.wrongDealers != 0 {
		return nil, fmt.Errorf("%w: a node %v", ErrBadSum, WrongDealer)
	}
	if short != nil {
		return nil, short
	}
	var masks []mask
	for i := range r.survivors.All() {
		masks = append(masks, r.ownMask(seeds[i], i, true))
	}
	for lost := range (r.sharers &^ r.survivors).All() {
		key := maskKey(seeds[lost])
		for i := range r.survivors.All() {
			secret, err := sharedSecret(key, r.group.Members[i].mask)
			if err != nil {
				return nil, fmt.Errorf("%w: member %d: %w", ErrBadSum, i, err)
			}
			masks = append(masks, r.pairMask(secret, lost, i)) // as the lost node would have
		}
	}
	return masks, nil
}

// seed recovers a dealer's seed from the first shares that fit their hashes.
func (r *recovery) seed(dealer int) ([]byte, error) {
	g, which := r.group, revealed(r.survivors, dealer)
	var holders Set
	var shares [][]byte
	for holder := range r.answers.Senders().All() {
		share := r.answers[holder][r.sharers.rank(dealer)*shareSize:][:shareSize]
		if !g.matchesHash(entryOf(r.shares[dealer], holder), dealer, holder, which, share) {
			r.wrongShares = r.wrongShares.With(holder)
		} else if len(shares) < g.Threshold() {
			holders, shares = holders.With(holder), append(shares, share)
		}
	}
	if err := g.checkQuorum("right shares", holders, r.survivors); err != nil {
		return nil, err
	}
	if holders != r.holders {
		r.holders, r.factors = holders, lagrange(holders)
	}
	seed := interpolate(r.factors, shares)
	if seed == nil || !g.Members[dealer].committedTo(which, seed) {
		r.wrongDealers = r.wrongDealers.With(dealer)
	}
	return seed, nil
}

// committedTo reports whether a seed is the one that the member's keys committed it to.
func (m *Member) committedTo(which int, seed []byte) bool {
	if which == ownSeed {
		return digest("seed", seed) == m.seedHash
	}
	return [32]byte(maskKey(seed).PublicKey().Bytes()) == m.mask
}

func (r *recovery) faults() (faults []Fault) {
	for i := range r.wrongShares.All() {
		faults = append(faults, Fault{WrongShare, i})
	}
	for i := range r.wrongDealers.All() {
		faults = append(faults, Fault{WrongDealer, i})
	}
	return faults
}
