package jobfile

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/protocol"
)

// A job with the codec needs protocol 3, and does not give the codec up for older nodes.
func TestCodecNeedsProtocolThree(t *testing.T) {
	for _, keys := range []string{"", "architecture: {name: logistic}\n"} {
		s, settings, note := submitted(t, keys+"compression: {codec: adaptive}\n",
			federation{protocol: protocol.V2})
		if s.Spec.Protocol != protocol.V3 ||
			settings.Compression != (fedavg.Compression{Codec: fedavg.CodecAdaptive}) {
			t.Errorf("%q: protocol %d, %+v: %s", keys, s.Spec.Protocol, settings.Compression, note)
		}
	}
}
