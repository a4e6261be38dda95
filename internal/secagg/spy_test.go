package secagg

import "crypto/ed25519"

// A spy is a malicious coordinator. It collects shares, and unmasks an individual input if it has
// enough of them.
type spy struct {
	*round
	colluders Set
	got       [MaxGroup][2][MaxGroup][]byte // shares, indexed by dealer, seed and holder
	secrets   [MaxGroup][2][]byte           // seeds obtained without shares
	told      [MaxGroup]Set                 // the list of sharers that was sent to each node
}

// newSpy makes all members share their secrets, and gives the spy everything that the colluders
// hold.
func newSpy(r *round, colluders Set) *spy {
	r.Helper()
	s := &spy{round: r.share(r.all()), colluders: colluders}
	for i := range colluders.All() {
		r.open(setOf(i))
		for seed := range 2 {
			s.secrets[i][seed] = r.nodes[i].seeds[seed].Bytes()
			for dealer := range r.nodes {
				s.got[dealer][seed][i] = r.nodes[i].held[dealer].share(seed)
			}
		}
	}
	return s
}

// collect sends a list of sharers to honest nodes, and collects their masked inputs.
func (s *spy) collect(who, sharers Set) {
	s.Helper()
	for i := range (who &^ s.colluders).All() {
		_, err := s.nodes[i].Open(s.boxes(i, sharers))
		ok(s, err)
		s.inputs[i], err = s.nodes[i].Mask(nil, s.layout, s.input(i))
		ok(s, err)
		s.told[i] = sharers
	}
}

// tell sends a list of survivors to honest nodes, and keeps their confirmations.
func (s *spy) tell(who, survivors Set) {
	for i := range (who &^ s.colluders).All() {
		if p, err := s.nodes[i].Confirm(survivors); err == nil {
			s.prepared[i] = p
		}
	}
}

// press requests shares from each node that confirmed, trying two certificates. The first is signed
// by all nodes that confirmed the same survivors. The second is signed by all of the node's
// survivors, whichever list they confirmed. Colluders sign anything. press returns the nodes that
// responded.
func (s *spy) press() (answered Set) {
	for i, p := range s.prepared {
		for _, alike := range []bool{true, false} {
			if p == nil || answered.Has(i) {
				continue
			}
			answer, err := p.Unmask(s.certificate(p, alike))
			if err != nil {
				continue
			}
			answered = answered.With(i)
			for dealer := range s.told[i].All() {
				share := answer[s.told[i].rank(dealer)*shareSize:][:shareSize]
				s.got[dealer][revealed(p.survivors, dealer)][i] = share
			}
		}
	}
	return answered
}

func (s *spy) certificate(p *Prepared, alike bool) []byte {
	var signers Set
	var signatures []byte
	for i := range p.survivors.All() {
		var signature []byte
		q := s.prepared[i]
		if s.colluders.Has(i) {
			signature = sign(identity(i), "confirmation", outcome(p.view, p.survivors), nil)
		} else if q != nil && (!alike || q.survivors == p.survivors) {
			signature = q.Confirmation()
		}
		if len(signature) == ed25519.SignatureSize {
			signers, signatures = signers.With(i), append(signatures, signature...)
		}
	}
	return append(le.AppendUint64(nil, uint64(signers)), signatures...)
}

// seed returns a node's seed, or nil if the spy has too few shares.
func (s *spy) seed(dealer, which int) []byte {
	if known := s.secrets[dealer][which]; known != nil {
		return known
	}
	var holders Set
	var shares [][]byte
	for holder, share := range s.got[dealer][which] {
		if share != nil {
			holders, shares = holders.With(holder), append(shares, share)
		}
	}
	seed := interpolate(lagrange(holders), shares)
	if s.group.Members[dealer].committedTo(which, seed) {
		return seed
	}
	return nil
}

// reads removes every mask that the spy can compute from a node's input, and reports whether that
// reveals the node's values.
func (s *spy) reads(victim int) bool {
	s.Helper()
	v := s.nodes[victim].view
	var masks []mask
	if seed := s.seed(victim, ownSeed); seed != nil {
		masks = append(masks, v.ownMask(seed, victim, true))
	}
	own := s.seed(victim, pairSeed)
	for peer := range v.sharers.without(victim).All() {
		seed, other := own, peer
		if seed == nil {
			seed, other = s.seed(peer, pairSeed), victim
		}
		if seed != nil {
			secret := must(sharedSecret(maskKey(seed), s.group.Members[other].mask))
			masks = append(masks, v.pairMask(secret, peer, victim))
		}
	}
	total, err := v.remove(s.Context(), must(DecodeSum(s.inputs[victim])), masks)
	return err == nil && s.holds(total, setOf(victim))
}
