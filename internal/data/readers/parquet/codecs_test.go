package parquet

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/pierrec/lz4/v4"
)

// hadoop compresses groups of blocks as Hadoop's BlockCompressorStream does.
func hadoop(t testing.TB, stretches ...[][]byte) (packed []byte) {
	for _, blocks := range stretches {
		packed = binary.BigEndian.AppendUint32(packed, uint32(len(bytes.Join(blocks, nil))))
		for _, block := range blocks {
			out := make([]byte, lz4.CompressBlockBound(len(block)))
			n, err := lz4.CompressBlock(block, out, nil)
			if err != nil {
				t.Fatal(err)
			}
			packed = append(binary.BigEndian.AppendUint32(packed, uint32(n)), out[:n]...)
		}
	}
	return packed
}

func TestLZ4OfHadoop(t *testing.T) {
	a, b := bytes.Repeat([]byte("Ulm "), 50), []byte("Jena")
	packed, want := hadoop(t, [][]byte{a, b}, [][]byte{a}), bytes.Join([][]byte{a, b, a}, nil)
	page := make([]byte, len(want))
	if n, err := oldLZ4(packed, page); err != nil || !bytes.Equal(page[:n], want) {
		t.Errorf("%q, %v", page, err)
	}
	for cut := range packed {
		if hadoopLZ4(packed[:cut], page) {
			t.Errorf("%d of %d bytes fill the page", cut, len(packed))
		}
	}
}

func FuzzOldLZ4(f *testing.F) {
	f.Add(hadoop(f, [][]byte{[]byte("Ulm"), []byte("Jena")}), uint8(7))
	f.Fuzz(func(t *testing.T, packed []byte, size uint8) {
		if n, err := oldLZ4(packed, make([]byte, size)); err == nil && n > int(size) {
			t.Errorf("%d bytes in a page of %d", n, size)
		}
	})
}
