package federation

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/encoding/entropy"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
)

// Real nodes send as many bits per coordinate as the job's quantisation grid specifies, and the
// coordinator sums what they sent.
func TestFourBitsCostHalfOfEight(t *testing.T) {
	var sizes sync.Map // payload size in round 1, by job
	observe := func(_ *shops, cfg *FederationConfig) {
		cfg.Node = func(string) node.Observer {
			return node.Observer{Sending: func(job string, round uint64, _ uint32, payload []byte) {
				if round == 1 {
					sizes.Store(job, len(payload))
				}
			}}
		}
	}
	withShops(t, 1, 1, 2, func(s *shops) {
		sent := func(c fedavg.Compression) int {
			name := fmt.Sprintf("job-%d-%t", c.Bits, c.Sparse)
			s.submit(name, 0, func(spec *choirv1.JobSpec) {
				settings := &fedavg.Settings{Compression: c,
					Architecture: model.Architecture{Name: "mlp", Hidden: []int{300, 300}}}
				var err error
				spec.Algorithm, err = jobspec.Encode(settings)
				s.must(err)
				spec.Protocol = protocol.Floor
				noRelease(spec)
			})
			s.finish(name, 2)
			size, _ := sizes.Load(name)
			return size.(int)
		}
		const parameters = 3*300 + 301*300 + 301
		eight := sent(fedavg.Compression{Bits: 8, Range: .01})
		four := sent(fedavg.Compression{Bits: 4, Range: .01})
		sparse := sent(fedavg.Compression{Bits: 4, Range: .01, Sparse: true})
		s.t.Logf("%d bytes with 8 bits, %d with 4, and %d without zeros", eight, four, sparse)
		// Histograms and the header take the same 2 kB in each payload.
		if rest := eight - parameters; rest > 2500 || four-rest > parameters/2+3 || sparse >= four {
			s.t.Errorf("want half as many for %d parameters", parameters)
		}
	}, observe)
}

// With the codec, the updates of a count-based recommender are compressed and padded in every
// round. They give the same model in fewer bytes.
func TestCodecKeepsCounts(t *testing.T) {
	var mu sync.Mutex
	sent := map[string]map[uint64][]byte{"plain": {}, "coded": {}} // the last payload of each round
	observe := func(_ *shops, cfg *FederationConfig) {
		cfg.Node = func(string) node.Observer {
			return node.Observer{Sending: func(job string, round uint64, _ uint32, payload []byte) {
				mu.Lock()
				defer mu.Unlock()
				sent[job][round] = bytes.Clone(payload)
			}}
		}
	}
	withShops(t, 1, 1, 2, func(s *shops) {
		run := func(name, codec string) []*choirv1.RoundStatus {
			s.submit(name, 0, func(spec *choirv1.JobSpec) {
				settings := &fedavg.Settings{Architecture: model.Architecture{Name: "next-item"}}
				settings.Recommend, settings.Compression.Codec = model.RecommendCounts, codec
				var err error
				spec.Algorithm, err = jobspec.Encode(settings)
				s.must(err)
				spec.Protocol = protocol.Floor
			})
			return s.finish(name, 2).Rounds
		}
		plain, coded := run("plain", ""), run("coded", fedavg.CodecAdaptive)
		if len(coded) != 3 || len(coded[1].Model) == 0 || !bytes.Equal(plain[1].Model, coded[1].Model) {
			s.t.Errorf("rounds with the codec: %v\nwithout: %v", coded, plain)
		}
		mu.Lock()
		defer mu.Unlock()
		for round := range uint64(3) {
			b, without := sent["coded"][round], len(sent["plain"][round])
			s.t.Logf("round %d: %d bytes in place of %d", round, len(b), without)
			p, err := fedavg.DecodePayload(b)
			if err != nil || !p.Coded || len(b) != entropy.PaddedSize(len(b)) || round == 1 &&
				len(b) >= without {
				s.t.Errorf("round %d is not coded, not padded or not shorter: %v", round, err)
			}
		}
	}, observe, withPurchases)
}
