package parquet

import (
	"encoding/binary"
	"errors"
	"io"

	"choir.example/internal/data/readers/grid"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// footer is the subset of format.FileMetaData that the reader needs. The full struct would use ten
// times as much memory.
type footer struct {
	Schema []format.SchemaElement `thrift:"2,required"`
	Rows   int64                  `thrift:"3,required"`
	Groups []rowGroup             `thrift:"4,required"`
	Notes  []note                 `thrift:"5,optional"`
}

type note struct {
	Key   string `thrift:"1,required"`
	Value string `thrift:"2,optional"`
}

type rowGroup struct {
	Columns []columnChunk `thrift:"1,required"`
	Rows    int64         `thrift:"3,required"`
}

type columnChunk struct {
	Path string `thrift:"1,optional"`
	Meta struct {
		Codec      format.CompressionCodec `thrift:"4,required"`
		Values     int64                   `thrift:"5,required"`
		Unpacked   int64                   `thrift:"6,required"`
		Data       int64                   `thrift:"9,required"`
		Dictionary int64                   `thrift:"11,optional"`
	} `thrift:"3,optional"`
}

// readFooter reads the metadata at the end of the file.
func (r *reader) readFooter() error {
	var end [8]byte // footer length and magic number
	if err := readAt(r.file, end[:], r.file.Size()-8); err != nil {
		return err
	}
	at := r.file.Size() - 8 - int64(binary.LittleEndian.Uint32(end[:]))
	switch mark := string(end[4:]); {
	case mark == "PARE":
		return errors.New("the file is encrypted; export it without encryption")
	case mark != "PAR1" || at < 4:
		return grid.ErrDamaged
	}
	_, err := r.decode(at, &r.footer)
	return err
}

// decode decodes the Thrift structure at the given offset and returns its encoded length. Its
// allocations are deducted from r.memory.
func (r *reader) decode(at int64, into any) (length int64, err error) {
	rest := io.NewSectionReader(r.file, at, r.file.Size()-at)
	r.headers.Reset(rest)
	in := &bounded{new(thrift.CompactProtocol).NewReader(r.headers), r, rest.Size(), []int32{1}}
	if err := thrift.NewDecoder(in).Decode(into); errors.Is(err, errMemory) {
		// The Thrift decoder has added a field path to our out-of-memory error. Request more memory
		// than remains, to get a fresh error without the path.
		return 0, r.take(r.memory + 1)
	} else if err != nil {
		return 0, grid.ErrDamaged
	}
	read, err := rest.Seek(0, io.SeekCurrent)
	return read - int64(r.headers.Buffered()), err
}

// maxDepth limits the nesting of Thrift structures and columns. No real writer nests this deeply.
const maxDepth = 64

// bounded wraps a Thrift reader and rejects input that is nested too deeply, or that declares a
// length beyond the file size or the memory limit. Without these checks, the decoder would allocate
// as much memory as the file declares.
type bounded struct {
	thriftReader
	r       *reader
	bytes   int64   // number of bytes from the start of the structure to the end of the file
	structs []int32 // number of unfinished structs at each open nesting level
}

// thriftReader is an alias that lets the bounded struct embed thrift.Reader under another field
// name. A field named Reader would hide the interface's Reader method.
type thriftReader = thrift.Reader

func (b *bounded) ReadField() (thrift.Field, error) {
	f, err := b.thriftReader.ReadField()
	switch last := len(b.structs) - 1; {
	case err != nil:
	case last < 0, last > maxDepth, f.Type == thrift.MAP, f.Type == thrift.SET:
		err = grid.ErrDamaged
	case f.Type == thrift.STRUCT:
		b.structs = append(b.structs, 1)
	case f.Type == thrift.STOP:
		if b.structs[last]--; b.structs[last] == 0 {
			b.structs = b.structs[:last]
		}
	}
	return f, err
}

func (b *bounded) ReadList() (thrift.List, error) {
	// Each struct in a list is charged this many bytes against the memory budget. This is the size
	// of the largest such struct.
	const element = 128
	l, err := b.thriftReader.ReadList()
	switch {
	case err != nil, l.Size == 0:
	case int64(l.Size) > b.bytes, l.Type == thrift.LIST, l.Type == thrift.MAP, l.Type == thrift.SET:
		err = grid.ErrDamaged
	case l.Type == thrift.STRUCT:
		b.structs, err = append(b.structs, l.Size), b.r.take(element*int64(l.Size))
	}
	return l, err
}

func (b *bounded) ReadBytes() ([]byte, error) {
	n, err := b.ReadLength()
	if err != nil || int64(n) > b.bytes {
		return nil, grid.ErrDamaged
	}
	if err := b.r.take(int64(n)); err != nil {
		return nil, err
	}
	text := make([]byte, n)
	_, err = io.ReadFull(b.Reader(), text)
	return text, err
}

func (b *bounded) ReadString() (string, error) {
	text, err := b.ReadBytes()
	return string(text), err
}
