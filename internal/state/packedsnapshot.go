package state

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
)

// packedHeader is the first line of a packed snapshot. The rest is compressed with gzip and
// contains, in order:
//
//   - the number of audit records;
//   - each record, preceded by its length;
//   - the state as JSON, without the records and jobs;
//   - one JSON object per job.
//
// Jobs are written and read one at a time, because after years of operation the whole encoded state
// may not fit in memory.
const packedHeader = "choir state 2\n"

// maxRecord is the maximum size of an audit record in bytes. The largest record is the privacy
// charge after a restore, which takes 36 bytes for each device.
const maxRecord = 1 << 28

// Write writes a snapshot of the state. It uses the compressed format if all coordinators can read
// it, and the format of [State.Encode] otherwise.
func (s *State) Write(w io.Writer) error {
	if !protocol.CompactState.In(s.Speaks()) {
		b, err := s.Encode()
		if err == nil {
			_, err = w.Write(b)
		}
		return err
	}
	if _, err := io.WriteString(w, packedHeader); err != nil {
		return err
	}
	z, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
	if err != nil {
		return err
	}
	b := bufio.NewWriter(z)
	if err := s.pack(b); err != nil {
		return fmt.Errorf("encode state: %w", err)
	}
	return errors.Join(b.Flush(), z.Close())
}

func (s *State) pack(w *bufio.Writer) error {
	// Write errors can be ignored here: w keeps the first one, and Flush returns it.
	length := func(n uint64) { _, _ = w.Write(binary.AppendUvarint(w.AvailableBuffer(), n)) }
	length(s.Log.Size())
	for i := range s.Log.Size() {
		record := s.Log.Record(i)
		length(uint64(len(record)))
		_, _ = w.Write(record)
	}
	rest := *s
	rest.Log, rest.Jobs = audit.Log{}, map[string]*Job{}
	out := json.NewEncoder(w)
	if err := out.Encode(&rest); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		if err := out.Encode(s.Jobs[name]); err != nil {
			return err
		}
	}
	return nil
}

// Read reads a snapshot written by [State.Write] or [State.Encode]. It performs the same checks as
// [Decode].
func Read(r io.Reader) (*State, error) {
	in := bufio.NewReader(r)
	if start, _ := in.Peek(len(packedHeader)); string(start) != packedHeader {
		b, err := io.ReadAll(in)
		if err != nil {
			return nil, err
		}
		return Decode(b)
	}
	// This cannot fail, because Peek has already buffered the header.
	_, _ = in.Discard(len(packedHeader))
	z, err := gzip.NewReader(in)
	if err != nil {
		return nil, fmt.Errorf("decode state: %w", err)
	}
	s, err := unpack(bufio.NewReader(z))
	if err == nil {
		err = s.check()
	}
	if err != nil {
		return nil, fmt.Errorf("decode state: %w", err)
	}
	return s, nil
}

func unpack(r *bufio.Reader) (*State, error) {
	log, err := readLog(r)
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(r)
	s, err := decodeStrict[State](d)
	if err != nil {
		return nil, unexpectedEnd(err)
	}
	if s.Protocol > protocol.Current {
		return nil, fmt.Errorf("the snapshot uses protocol version %d, but this version of choir "+
			"supports only up to %d: %w",
			s.Protocol, protocol.Current, ErrNewer)
	}
	if s.Jobs == nil {
		return nil, errors.New("the snapshot is incomplete: its Jobs field is missing")
	}
	for {
		j, err := decodeStrict[Job](d)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		s.Jobs[j.Name] = j
	}
	s.Log = log
	return s, nil
}

func readLog(r *bufio.Reader) (audit.Log, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return audit.Log{}, err
	}
	var log audit.Builder
	for range n {
		size, err := binary.ReadUvarint(r)
		if err != nil {
			return audit.Log{}, unexpectedEnd(err)
		}
		if size > maxRecord {
			return audit.Log{}, fmt.Errorf("an audit record is too large: %d bytes", size)
		}
		record := make([]byte, size)
		if _, err := io.ReadFull(r, record); err != nil {
			return audit.Log{}, unexpectedEnd(err)
		}
		log.Add(record)
	}
	return log.Log(), nil
}

// unexpectedEnd converts io.EOF to io.ErrUnexpectedEOF. It is used where more data must follow, so
// that the end of the file means a truncated snapshot.
func unexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// decodeStrict decodes the next JSON value. If the value has unknown keys, the error wraps
// ErrNewer.
func decodeStrict[T any](d *json.Decoder) (*T, error) {
	var b json.RawMessage
	if err := d.Decode(&b); err != nil {
		return nil, err
	}
	strict, value := json.NewDecoder(bytes.NewReader(b)), new(T)
	strict.DisallowUnknownFields()
	err := strict.Decode(value)
	if err != nil && hasNewKeys(b, new(T)) {
		err = fmt.Errorf("%w: %w", err, ErrNewer)
	}
	return value, err
}
