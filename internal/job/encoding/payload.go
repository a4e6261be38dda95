package encoding

import (
	"fmt"
	"math"

	"choir.example/fedavg"
	"choir.example/internal/leaf/canon"
)

// versionMasked begins a masked payload or sum. Those of package fedavg begin with 3 to 6.
const versionMasked = 7

// appendHead appends what a masked payload has before its input. docs/wire.md has the format.
func appendHead(dst []byte, h fedavg.Header, weight int64) []byte {
	w := canon.Writer{Buf: dst}
	w.Uint(versionMasked)
	w.String(h.Cluster)
	w.String(h.Job)
	w.Uint(h.Round)
	w.Uint(uint64(h.Attempt))
	w.String(h.Node)
	w.Fixed(h.Plan[:])
	w.Fixed(h.Model[:])
	w.Int(weight)
	return w.Buf
}

// decodeMasked reads the head of a masked payload. The result keeps the rest.
func decodeMasked(payload []byte) (*Payload, error) {
	r, p := canon.NewReader(payload), &Payload{}
	if version := r.Uint(); version != versionMasked {
		r.Fail("version %d is not that of a masked update", version)
	}
	p.Cluster, p.Job, p.Round = r.String(), r.String(), r.Uint()
	attempt := r.Uint()
	if attempt > math.MaxUint32 {
		r.Fail("attempt %d does not fit 32 bits", attempt)
	}
	p.Attempt, p.Node = uint32(attempt), r.String()
	copy(p.Plan[:], r.Fixed(32))
	copy(p.Model[:], r.Fixed(32))
	if p.Weight = r.Int(); r.Err() != nil {
		return nil, fmt.Errorf("decode update: %w", r.Err())
	}
	p.masked = payload[len(appendHead(nil, p.Header, p.Weight)):]
	return p, nil
}

// ReadHeader returns the header and the weight of any payload, without knowing its round.
func ReadHeader(payload []byte) (h fedavg.Header, weight int64, err error) {
	if len(payload) > 0 && payload[0] == versionMasked {
		p, err := decodeMasked(payload)
		if err != nil {
			return h, 0, err
		}
		return p.Header, p.Weight, nil
	}
	p, err := fedavg.DecodePayload(payload)
	if err != nil {
		return h, 0, err
	}
	return p.Header, p.Weight, nil
}
