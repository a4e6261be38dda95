package secagg

import (
	"bytes"
	"math/bits"
	"testing"
)

// Equal tiles of zeros must look unrelated, or a coordinator could subtract them.
func TestEachTileHasItsOwnMask(t *testing.T) {
	for _, cipher := range []Cipher{AES, ChaCha20} {
		tile := Section{Length: 8192, Bits: 9, Signed: true, Tile: true}
		plain := Section{Length: 2304, Bits: 32}
		v := &View{layout: Layout{cipher, []Section{plain, tile, tile}}}
		b, err := v.maskInput(nil, 0, []mask{v.ownMask([]byte("seed"), 0, false)},
			func(int, int, []int64) error { return nil })
		ok(t, err)
		data := b[v.layout.headerSize():]
		size := tile.size()
		for _, other := range [][]byte{data[:size], data[size : 2*size], make([]byte, size)} {
			differing := 0
			for i, x := range data[2*size:] {
				differing += bits.OnesCount8(x ^ other[i])
			}
			if share := float64(differing) / float64(8*size); share < 0.49 || share > 0.51 {
				t.Errorf("cipher %d: %.3f of the bits differ", cipher, share)
			}
		}
	}
}

// All tiles share their coefficients, so errors at the same place in two tiles must not cancel.
func TestOppositeErrorsInTwoTilesAreDetected(t *testing.T) {
	tile := Section{Length: 100, Bits: 9, Signed: true, Modular: true, Tile: true}
	v := &View{layout: Layout{AES, []Section{tile, tile}}}
	for excess, wraps := range map[int64]bool{0: false, 512: true} {
		b, err := v.maskInput(nil, 0, nil, func(section, _ int, dst []int64) error {
			dst[7] = 3 + excess*int64(1-2*section)
			return nil
		})
		ok(t, err)
		sum, err := DecodeSum(b)
		ok(t, err)
		_, err = v.remove(t.Context(), sum, nil)
		if (err == ErrWrapped) != wraps || !bytes.Equal(sum.Encode(nil), b) {
			t.Errorf("an excess of %d gives %v", excess, err)
		}
	}
}
