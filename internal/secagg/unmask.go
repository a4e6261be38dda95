package secagg

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
)

// Total is the unmasked sum of the survivors' inputs. It is safe for concurrent use.
type Total struct {
	layout   Layout
	sections [][]byte // the packed values of each section
}

// Layout returns the layout of the inputs.
func (t *Total) Layout() Layout { return Layout{t.layout.Cipher, slices.Clone(t.layout.Sections)} }

// Read fills dst with the values of a section, starting at offset. It panics if the range is
// outside the section.
func (t *Total) Read(section, offset int, dst []int64) {
	s := t.layout.Sections[section]
	if offset < 0 || len(dst) > s.Length-offset {
		panic(fmt.Sprintf("secagg: reading %d values at offset %d is out of range for a section of %d",
			len(dst), offset, s.Length))
	}
	s.unpack(dst, t.sections[section], offset)
}

// Unmask removes the masks from the sum of all survivors. `shares` holds every sharer's message
// from Node.Share. `answers` holds the survivors' replies from Prepared.Unmask, which must have
// passed CheckAnswer. Unmask modifies none of its arguments, so groups can be unmasked in parallel.
//
// If a member revealed a wrong secret share, Unmask uses another member's share instead. The
// returned faults identify the members that violated the protocol, whether or not there is an
// error. The possible errors include:
//
//   - ErrTooFew: too few valid shares remain. Unmask detects this cheaply, and a call with more
//     replies may succeed.
//   - ErrBadSum: a member distributed invalid shares, a mask was wrong, or the sum overflowed.
//   - ErrWrapped: a mask was wrong or the sum overflowed, in a layout with a Modular section. It
//     replaces ErrBadSum in that case.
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
		return errors.New("the members that sent the shares differ from the expected set of sharers")
	}
	if !sum.isOf(v.digest, v.layout) {
		return errors.New("the masked sum has a different group, set of sharers or layout")
	}
	for i := range answers.Senders().All() {
		if len(answers[i]) != v.sharers.Len()*shareSize+ed25519.SignatureSize {
			return fmt.Errorf("malformed unmask reply from member %d", i)
		}
	}
	return v.group.checkQuorum("unmask replies", answers.Senders(), sum.members)
}

// remove unmasks a copy of the sum and verifies its checksum. It applies the given masks, which
// must be the opposites of the masks that are still in the sum.
func (v *View) remove(ctx context.Context, sum *Sum, masks []mask) (*Total, error) {
	data := make([]byte, len(sum.data))
	m, checker, buffer := newMasker(masks), v.newChecker(), make([]int64, chunkLength)
	var err error
	if checker.word, err = v.unmaskTiles(ctx, data, sum.data, masks); err != nil {
		return nil, err
	}
	for c := range v.layout.chunks() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if c.Tile {
			continue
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
		return nil, fmt.Errorf("%w: its checksum does not match, so a node computed a wrong mask or "+
			"the sum overflowed", ErrBadSum)
	}
	total := &Total{layout: v.layout}
	for _, s := range v.layout.Sections {
		total.sections, data = append(total.sections, data[:s.size()]), data[s.size():]
	}
	return total, nil
}

// recovery holds the coordinator's state while it reconstructs the members' mask seeds from the
// revealed secret shares. It also records which members sent wrong shares.
type recovery struct {
	*View
	survivors       Set
	shares, answers Messages

	wrongShares, wrongDealers Set
	// `holders` is the set of members whose secret shares were used to reconstruct the last mask
	// seed. `factors` caches their Lagrange coefficients, because the next seed usually uses the
	// same members.
	holders Set
	factors []scalar
}

// masks returns the masks that must be applied to unmask the survivors' sum. They cancel the two
// kinds of mask that are still in the sum: each survivor's own mask, and the pairwise masks between
// survivors and members that dropped out.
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
			// Apply the pairwise mask that the dropped-out member would have applied. It cancels
			// the opposite mask in survivor i's input.
			masks = append(masks, r.pairMask(secret, lost, i))
		}
	}
	return masks, nil
}

// seed reconstructs one of a member's mask seeds from the secret shares that the survivors
// revealed. `dealer` is the member's index. Shares that do not match their hashes are skipped. Only
// as many valid shares as the threshold requires are used.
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
	if err := g.checkQuorum("valid shares", holders, r.survivors); err != nil {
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

// committedTo reports whether a reconstructed seed is the one that the member announced at the
// start of the round. The seed of the member's own mask must match the announced hash. The seed of
// its pairwise masks must produce the announced public key.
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
