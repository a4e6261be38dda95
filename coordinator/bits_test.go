package coordinator

import (
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/fedavg"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
)

// A node may have stored its payload in the byte-aligned format before an upgrade. That payload can
// be summed with a bit-packed one. In both formats, a coordinate that exceeds the job's bit width
// is rejected.
func TestPackedAndWholeBytesAddUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		nodes := f.enrol("a", "b")
		for _, n := range nodes {
			n.speaks = protocol.Floor
		}
		f.submit(algorithmJob(t, 1, fedavg.Settings{Compression: fedavg.Compression{Bits: 4}}))
		f.statistics(nodes)
		for i, task := range f.tasks(nodes) {
			n, bits := nodes[i], 4*i
			beyond, within := n.payload(task, -8), n.payload(task, -7)
			beyond.Bits, within.Bits = bits, bits
			envelope, digest := n.sealed(task, beyond)
			if _, err := n.upload(f.ctx(), f.leader(), task.Key, envelope, digest); err == nil ||
				!strings.Contains(err.Error(), "-8 is outside ±7") {
				t.Errorf("bits %d: %v", bits, err)
			}
			n.deliver(f.leader(), task, within)
		}
		f.round(f.leader(), 1, state.PhaseClosed)
	})
}
