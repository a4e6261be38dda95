package updatecodec

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/intcodec"
)

// versionMasked is the format version with which every masked payload or sum starts. The unmasked
// formats in package fedavg use other numbers, so this number identifies masked data.
const versionMasked = 7

// appendMaskedHeader appends the header of a masked payload, which precedes the masked values.
// proto/wire.md describes the format.
func appendMaskedHeader(dst []byte, h fedavg.Header, weight int64) []byte {
	w := canon.Writer{Buf: dst}
	w.Uint(versionMasked)
	intcodec.WriteHeader(&w, intcodec.Header(h), weight)
	return w.Buf
}

// readMaskedHeader reads what appendMaskedHeader wrote.
func readMaskedHeader(r *canon.Reader) (*fedavg.Payload, error) {
	p := &fedavg.Payload{}
	if version := r.Uint(); version != versionMasked {
		r.Fail("the payload has format version %d; expected the format of a masked update", version)
	}
	h, weight := intcodec.ReadHeader(r)
	if r.Err() != nil {
		return nil, fmt.Errorf("decode update: %w", r.Err())
	}
	p.Header, p.Weight = fedavg.Header(h), weight
	return p, nil
}

// ReadHeader returns the header and the weight of a masked or unmasked payload. It needs no
// information about the round.
func ReadHeader(payload []byte) (h fedavg.Header, weight int64, err error) {
	if len(payload) > 0 && payload[0] == versionMasked {
		p, err := readMaskedHeader(canon.NewReader(payload))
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
