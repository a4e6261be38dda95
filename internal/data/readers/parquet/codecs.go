package parquet

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/data/readers/grid"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go/format"
	"github.com/pierrec/lz4/v4"
)

// decompress decompresses the packed bytes into the page buffer. It never produces more than
// len(page) bytes, whatever size the compressed data declares.
func (r *reader) decompress(codec format.CompressionCodec, packed, page []byte) (err error) {
	if len(page) == 0 {
		return nil
	}
	var n int
	switch codec {
	case format.Uncompressed:
		n = copy(page, packed)
	case format.Snappy:
		if n, err = snappy.DecodedLen(packed); err == nil && n == len(page) {
			_, err = snappy.Decode(page, packed)
		}
	case format.Lz4Raw:
		n, err = lz4.UncompressBlock(packed, page)
	case format.Lz4:
		n, err = oldLZ4(packed, page)
	case format.Gzip:
		n, err = gunzip(packed, page)
	case format.Zstd:
		n, err = r.unzstd(packed, page)
	default:
		return fmt.Errorf("%s compression is not supported; write the file with snappy, zstd or gzip",
			codec)
	}
	if err != nil || n != len(page) {
		return grid.ErrDamaged
	}
	return nil
}

// oldLZ4 decodes the deprecated LZ4 codec, which LZ4_RAW replaced. Hadoop writes length-prefixed
// blocks, whereas fastparquet writes a single raw block. The two can only be distinguished by
// trying both, as Arrow's reader does.
func oldLZ4(packed, page []byte) (int, error) {
	if hadoopLZ4(packed, page) {
		return len(page), nil
	}
	return lz4.UncompressBlock(packed, page)
}

// hadoopLZ4 decodes Hadoop's LZ4 framing and reports whether it filled page exactly. Each frame
// consists of its uncompressed length and one or more blocks, each prefixed with its compressed
// length.
func hadoopLZ4(packed, page []byte) bool {
	for len(packed) >= 4 {
		stretch, rest, err := cut(page, int64(binary.BigEndian.Uint32(packed)))
		for packed = packed[4:]; err == nil && len(stretch) > 0 && len(packed) >= 4; {
			var block []byte
			var n int
			if block, packed, err = cut(packed[4:], int64(binary.BigEndian.Uint32(packed))); err == nil {
				n, err = lz4.UncompressBlock(block, slices.Clip(stretch))
			}
			stretch = stretch[max(n, 0):]
		}
		page = rest
		if err != nil || len(stretch) > 0 {
			return false
		}
	}
	return len(packed) == 0 && len(page) == 0
}

func gunzip(packed, page []byte) (int, error) {
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return 0, err
	}
	n, err := io.ReadFull(z, page)
	// Read past the end of the page, because the decompressor verifies the checksum only when it
	// reaches EOF.
	if more, end := z.Read(make([]byte, 1)); more > 0 || !errors.Is(end, io.EOF) {
		return 0, grid.ErrDamaged
	}
	return n, err
}

func (r *reader) unzstd(packed, page []byte) (n int, err error) {
	// Create the decoder on first use. It has no input stream, so it starts no goroutine and never
	// needs to be closed.
	if r.zstd == nil {
		r.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1),
			zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return 0, err
		}
	}
	out, err := r.zstd.DecodeAll(packed, page[:0:len(page)])
	copy(page, out) // DecodeAll may have written to a newly allocated buffer rather than to page.
	return len(out), err
}
