package grid

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strconv"

	"choir.example/internal/platform/osfile"
)

// Room limits the memory and temporary disk space used while reading Parquet files and workbooks.
// The zero value is valid.
type Room struct {
	// Dir is the directory for temporary files. If it is empty, the system's default is used. The
	// files are encrypted, have no name, and disappear when the process exits.
	Dir string
	// Reserve, if not nil, is called before the given number of additional bytes is written to
	// disk. It can return an error to prevent the write.
	Reserve func(bytes int) error
	// Memory is the maximum number of bytes to hold in memory. 0 means a third of the Go runtime's
	// memory limit, capped at 1 GiB (256 MiB on a 32-bit processor).
	Memory int64
}

// Bytes returns the memory limit in bytes: r.Memory if it is set, and a default otherwise.
func (r Room) Bytes() int64 {
	if r.Memory > 0 {
		return r.Memory
	}
	limit := int64(1 << 30)
	if strconv.IntSize == 32 {
		limit /= 4
	}
	return min(debug.SetMemoryLimit(-1)/3, limit)
}

// File provides random access to a whole file, together with the limits for reading it.
type File struct {
	*io.SectionReader
	Allowance Allowance
	Room      Room
}

// Spool buffers a stream to provide random access to it. The first bytes stay in memory, and the
// rest is written to a temporary file. Because the data consists of private rows, the file is
// encrypted with a key that exists only in the Spool.
type Spool struct {
	room   Room
	keep   int      // maximum number of blocks to keep in memory
	blocks [][]byte // the blocks kept in memory
	stored int64    // number of blocks in the file
	tail   []byte   // the last block, which is not full
	file   *os.File
	cipher cipher.Block
}

const spoolBlock = 1 << 16

// NewSpool returns an empty Spool. The memory argument is the maximum number of bytes to keep in
// memory. The caller must close the Spool.
func NewSpool(room Room, memory int64) *Spool {
	return &Spool{room: room, keep: int(memory / spoolBlock)}
}

// Size returns the number of bytes written so far.
func (s *Spool) Size() int64 {
	return (int64(len(s.blocks))+s.stored)*spoolBlock + int64(len(s.tail))
}

// Write appends b. After an error, the only valid operation is Close.
func (s *Spool) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		n := min(len(rest), spoolBlock-len(s.tail))
		if s.tail, rest = append(s.tail, rest[:n]...), rest[n:]; len(s.tail) < spoolBlock {
			break
		}
		if len(s.blocks) < s.keep {
			s.blocks, s.tail = append(s.blocks, s.tail), make([]byte, 0, spoolBlock)
		} else if err := s.store(); err != nil {
			return 0, fmt.Errorf("write a temporary file: %w", err)
		}
	}
	return len(b), nil
}

// store encrypts the last block and appends it to the temporary file.
func (s *Spool) store() error {
	const step = 16 // number of blocks of disk space to reserve at a time
	if s.room.Reserve != nil && s.stored%step == 0 {
		if err := s.room.Reserve(step * spoolBlock); err != nil {
			return err
		}
	}
	if s.file == nil {
		if err := s.create(); err != nil {
			return err
		}
	}
	s.crypt(s.tail, s.stored*spoolBlock)
	_, err := s.file.Write(s.tail)
	s.stored, s.tail = s.stored+1, s.tail[:0]
	return err
}

func (s *Spool) create() (err error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	if s.cipher, err = aes.NewCipher(key); err != nil {
		return err
	}
	s.file, err = osfile.Scratch(s.room.Dir, ".choir-spool-")
	return err
}

// crypt encrypts or decrypts b in place for the given file offset. CTR mode is safe here because
// each offset is written only once.
func (s *Spool) crypt(b []byte, at int64) {
	var counter, skipped [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], uint64(at/aes.BlockSize))
	stream := cipher.NewCTR(s.cipher, counter[:])
	stream.XORKeyStream(skipped[:], skipped[:at%aes.BlockSize])
	stream.XORKeyStream(b, b)
}

// ReadAt implements io.ReaderAt.
func (s *Spool) ReadAt(b []byte, at int64) (n int, err error) {
	if at < 0 {
		return 0, errors.New("read temporary data: negative offset")
	}
	kept := int64(len(s.blocks)) * spoolBlock
	for tail := kept + s.stored*spoolBlock; n < len(b); {
		switch place := at + int64(n); {
		case place < kept:
			n += copy(b[n:], s.blocks[place/spoolBlock][place%spoolBlock:])
		case place < tail:
			part := b[n:][:min(int64(len(b)-n), tail-place)]
			if _, err := s.file.ReadAt(part, place-kept); err != nil {
				return n, fmt.Errorf("read a temporary file: %w", err)
			}
			s.crypt(part, place-kept)
			n += len(part)
		case place < s.Size():
			n += copy(b[n:], s.tail[place-tail:])
		default:
			return n, io.EOF
		}
	}
	return n, nil
}

// Close releases the temporary file, if there is one.
func (s *Spool) Close() {
	if s.file != nil {
		_ = s.file.Close() // the contents are no longer needed
	}
}
