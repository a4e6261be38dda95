package secagg

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
)

func TestSelfTestNoticesAWrongStream(t *testing.T) {
	for _, c := range []Cipher{AES, ChaCha20} {
		ok(t, SelfTest(c))
		zeros[100] = 1
		err := SelfTest(c)
		zeros[100] = 0
		if err == nil {
			t.Errorf("cipher %d: a wrong stream passed", c)
		}
	}
	if SelfTest(2) == nil {
		t.Error("an unknown cipher passed")
	}
}

// Nodes and coordinators of different releases must agree on every byte.
func TestTheBytesOfARoundStayTheSame(t *testing.T) {
	r := newRound(t, 4, usual, func(_ int, c *Config) { c.Owner = Demand{usual, pins(0, 1, 2, 3)} })
	r.share(r.all()).finish(setOf(0, 1, 3))
	all := slices.Concat(r.nodes[1].Keys(), r.group.Message(), r.shares[1],
		must(r.group.Boxes(1, r.shares)), r.inputs[1], must(r.group.Certificate(r.confirmations)),
		r.answers[1], r.prepared[1].Encode())
	const want = "b91b68d2f9091f768e37a12cfe298522b6fc1ad0b500172160c3bec70014379f"
	if got := fmt.Sprintf("%x", sha256.Sum256(all)); got != want {
		t.Errorf("digest %s", got)
	}
}
