package updatecodec_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
)

var usualMasks = mechanism.MasksOf(fedavg.Privacy{Updates: mechanism.Masked})

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func ok(t testing.TB, err error) {
	t.Helper()
	must(0, err)(t)
}

func nameOf(i int) string { return fmt.Sprintf("n%02d", i) }

// group is a masked group whose members have all shared their secrets. Node i is member i.
type group struct {
	testing.TB
	*secagg.Group
	round  updatecodec.Round
	adder  *updatecodec.Masked
	held   []*updatecodec.PendingUpdate
	nodes  []*secagg.Node
	shares secagg.Messages
}

func newGroup(t testing.TB, r updatecodec.Round, updates ...*fedavg.Update) *group {
	t.Helper()
	g := &group{TB: t, round: r}
	var announced []*secagg.Announcement
	for i, u := range updates {
		h, seed := must(r.NewPending(u, uint64(i)))(t), [32]byte{byte(i)}
		key := ed25519.NewKeyFromSeed(seed[:])
		n := must(secagg.NewNode(secagg.Config{Key: key, Weight: h.Weight(), Evaluated: h.Evaluated(),
			Job: updatecodec.Terms(r.Masks)}, rand.NewChaCha8(seed)))(t)
		g.held, g.nodes = append(g.held, h), append(g.nodes, n)
		announced = append(announced,
			must(secagg.ReadKeys([32]byte{}, nameOf(i), key.Public().(ed25519.PublicKey), n.Keys()))(t))
	}
	roster, _ := secagg.Arrange("job", [32]byte{}, updatecodec.Terms(r.Masks), announced, nil)
	g.Group = roster.Groups[0]
	for _, n := range g.nodes {
		g.shares = append(g.shares, must(n.Share(g.Message()))(t))
	}
	g.adder = must(r.Masked(roster, []secagg.Set{g.shares.Senders()}))(t)
	return g
}

// open makes node i decrypt the shares sent to it, and returns the sharers.
func (g *group) open(i int) secagg.Set {
	return must(g.nodes[i].Open(must(g.Boxes(i, g.shares))(g)))(g)
}

func (g *group) payload(i int) []byte {
	g.Helper()
	return must(g.held[i].Encode(fedavg.Header{Job: "job", Node: nameOf(i)}, g.nodes[i], g.open(i)))(g)
}

// payloads returns the payloads of the first n nodes.
func (g *group) payloads(n int) (all [][]byte) {
	for i := range n {
		all = append(all, g.payload(i))
	}
	return all
}

// stream returns b in the form in which a coordinator reads it.
func stream(b []byte) (io.Reader, int64) {
	return iotest.HalfReader(bytes.NewReader(b)), int64(len(b))
}

func encoded(s updatecodec.Sum) []byte {
	var b bytes.Buffer
	_, _ = s.WriteTo(&b) // writing to a buffer cannot fail
	return b.Bytes()
}

// batch returns the sum of the payloads, which must be valid.
func (g *group) batch(payloads ...[]byte) updatecodec.Sum {
	g.Helper()
	sum := g.adder.NewSum()
	for _, payload := range payloads {
		if int64(len(payload)) > g.adder.Limit() {
			g.Fatalf("%d bytes, above the limit of %d", len(payload), g.adder.Limit())
		}
		must(g.adder.Scan(stream(payload)))(g)
		must(sum.AddFrom(stream(payload)))(g)
	}
	return sum
}

// unmask sums and unmasks the payloads of the first nodes. Each payload is a batch that is stored
// and read back.
func (g *group) unmask(payloads [][]byte) (*fedavg.Sum, error) {
	g.Helper()
	all, survivors := g.adder.NewSum(), secagg.Set(1)<<len(payloads)-1
	confirmations, answers := make(secagg.Messages, len(g.nodes)), make(secagg.Messages, len(g.nodes))
	var prepared []*secagg.Prepared
	for i, payload := range payloads {
		ok(g, all.MergeFrom(stream(encoded(g.batch(payload)))))
		prepared = append(prepared, must(g.nodes[i].Confirm(survivors))(g))
		confirmations[i] = prepared[i].Confirmation()
	}
	for i, p := range prepared {
		answers[i] = must(p.Unmask(must(g.Certificate(confirmations))(g)))(g)
	}
	sum, _, err := g.adder.Unmask(g.Context(), 0, all, g.shares, answers)
	if err == nil && (sum.Weight != all.Weight() || sum.Count != all.Count()) {
		g.Errorf("weight and count are %d, %d masked and %d, %d unmasked", all.Weight(), all.Count(),
			sum.Weight, sum.Count)
	}
	return sum, err
}

// sum returns the sum of the first n nodes' updates, and checks that it is bit-identical to the
// unmasked sum.
func (g *group) sum(n int) *fedavg.Sum {
	g.Helper()
	got := must(g.unmask(g.payloads(n)))(g)
	evaluates := g.Evaluates(g.shares.Senders())
	want := must(g.round.ForRosterGroup(g.Group).Unmasked(g.Unit, evaluates, g.held[:n]...))(g)
	if got.Digest() != want.Digest() {
		g.Fatal("the sum under masks is not the sum without them")
	}
	return got
}

func plainSum(t testing.TB, shape fedavg.Shape, updates ...*fedavg.Update) *fedavg.Sum {
	sum := fedavg.NewSum(shape)
	for _, u := range updates {
		ok(t, sum.Add(u))
	}
	return sum
}
