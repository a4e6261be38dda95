//go:build unix

package secagg

import (
	"fmt"
	"syscall"
	"testing"
	"time"
)

// These benchmarks report CPU time, which is barely affected by other load on the machine. A round
// of 100 nodes has two groups of 50.

var ciphers = []string{AES: "aes", ChaCha20: "chacha20"}

func cpu() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkNode measures all protocol steps of one node in a group of 50.
func BenchmarkNode(b *testing.B) {
	r := newRound(b, 50, usual)
	config := r.nodes[0].config
	r.share(r.all())
	for _, c := range []struct {
		cipher Cipher
		length int
	}{{AES, 4096}, {AES, 1e6}, {AES, 13e6}, {ChaCha20, 1e6}} {
		b.Run(fmt.Sprint(ciphers[c.cipher], "/", c.length), func(b *testing.B) {
			layout := Layout{c.cipher, []Section{{c.length, 31, true, false, false}}}
			signed := outcome(must(r.group.View(r.all(), layout)).digest, r.all())
			for i := range r.nodes {
				r.confirmations[i] = sign(identity(i), "confirmation", signed, nil)
			}
			certificate, boxes := must(r.group.Certificate(r.confirmations)), r.boxes(0, r.all())
			b.ReportAllocs()
			start := cpu()
			for b.Loop() {
				ok(b, SelfTest(c.cipher))
				n := must(NewNode(config, source(config))) // the same keys, so that the boxes can be decrypted
				must(n.Share(r.group.Message()))
				must(n.Open(boxes))
				must(n.Mask(nil, layout, ramp))
				must(must(n.Confirm(r.all())).Unmask(certificate))
			}
			b.ReportMetric((cpu()-start).Seconds()/float64(b.N), "cpu-s/op")
		})
	}
}

func ramp(_, offset int, dst []int64) error {
	for i := range dst {
		dst[i] = int64(offset+i)&0xffff - 0x8000
	}
	return nil
}

// BenchmarkLeader measures all of the coordinators' work for 100 nodes with a million numbers each.
// Some nodes drop out at the worst time, just after sending their shares.
func BenchmarkLeader(b *testing.B) {
	for _, lost := range []int{0, 10, 30} {
		b.Run(fmt.Sprint("lost=", lost), func(b *testing.B) {
			r := newRound(b, 50, usual)
			r.layout = Layout{AES, []Section{{1e6, 31, true, false, false}}}
			survivors := fullSet(50 - lost/2)
			r.share(r.all()).finish(survivors)
			start := cpu()
			for b.Loop() {
				lead(r, survivors)
				lead(r, survivors)
			}
			b.ReportMetric((cpu()-start).Seconds()/float64(b.N), "cpu-s/op")
		})
	}
}

// BenchmarkArrange forms the groups of the largest possible round. A quarter of the nodes are in
// cliques of eight that pin each other.
func BenchmarkArrange(b *testing.B) {
	f := make(fleet, 16384)
	for i := 0; i < len(f)/4; i += 8 {
		f.circle(i, i+8)
	}
	nodes, start := f.announce(), cpu()
	for b.Loop() {
		Arrange("job", someWork, usual, nodes, nil)
	}
	b.ReportMetric((cpu()-start).Seconds()/float64(b.N), "cpu-s/op")
}

func lead(r *round, survivors Set) {
	for i, n := range r.nodes {
		must(ReadKeys(someWork, name(i), r.group.Members[i].Key, n.Keys()))
		ok(r, r.group.CheckShares(i, r.shares[i]))
		must(r.group.Boxes(i, r.shares))
	}
	for i := range survivors.All() {
		ok(r, r.view.CheckConfirmation(i, survivors, r.confirmations[i]))
		ok(r, r.view.CheckAnswer(i, survivors, r.answers[i]))
	}
	total, _, err := r.unmask(survivors)
	ok(r, err)
	buffer := make([]int64, 1000)
	for offset := 0; offset < r.layout.Sections[0].Length; offset += len(buffer) {
		total.Read(0, offset, buffer)
	}
}
