package secagg

import "testing"

func TestTheSumIsExactWhenNodesAreLostInEveryStep(t *testing.T) {
	for _, cipher := range []Cipher{AES, ChaCha20} {
		r := newRound(t, 10, usual) // t = 6
		r.layout = Layout{cipher, append([]Section{{2*chunkLength + 5, 31, true}}, small.Sections...)}
		sharers := r.all().without(4)
		survivors := sharers.without(0).without(7)
		signers := survivors.without(2)
		r.share(sharers).mask(survivors).confirm(signers, survivors).answer(signers)
		r.wantSum(survivors)
		ok(t, SelfTest(cipher))
	}
}
