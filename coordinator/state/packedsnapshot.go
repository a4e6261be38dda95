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

// packedHeader starts a packed snapshot. The compressed rest has the number of audit records; each
// record after its length; the state as JSON, without records and jobs; and one JSON object for
// each job. It is written and read job by job, because after years a coordinator has no memory for
// everything at once.
const packedHeader = "choir state 2\n"

// maxRecord is the maximum size of an audit record. It is generous: commands are smaller, and a
// record describes one command.
const maxRecord = 1 << 20

// Write writes a snapshot for a replica. It is packed if all coordinators can read that, and in the
// format of Encode otherwise.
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
	// w remembers its first error, and Flush returns it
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

// Read reads a snapshot that Write or Encode wrote. It refuses the same snapshots as Decode.
func Read(r io.Reader) (*State, error) {
	in := bufio.NewReader(r)
	if start, _ := in.Peek(len(packedHeader)); string(start) != packedHeader {
		b, err := io.ReadAll(in)
		if err != nil {
			return nil, err
		}
		return Decode(b)
	}
	_, _ = in.Discard(len(packedHeader)) // cannot fail after Peek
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
		return nil, fmt.Errorf("protocol %d, this program speaks %d: %w",
			s.Protocol, protocol.Current, ErrNewer)
	}
	if s.Jobs == nil {
		return nil, errors.New("a table is missing")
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
			return audit.Log{}, fmt.Errorf("an audit record of %d bytes", size)
		}
		record := make([]byte, size)
		if _, err := io.ReadFull(r, record); err != nil {
			return audit.Log{}, unexpectedEnd(err)
		}
		log.Add(record)
	}
	return log.Log(), nil
}

// unexpectedEnd turns io.EOF into io.ErrUnexpectedEOF, for places where a complete snapshot goes
// on.
func unexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// decodeStrict decodes the next JSON value. If the value has keys that this program does not know,
// the error is ErrNewer.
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
