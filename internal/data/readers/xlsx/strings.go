package xlsx

import (
	"encoding/binary"
	"io"
	"strconv"

	"choir.example/internal/data/readers/grid"
)

// sharedStrings is the workbook's shared string table, to which cells refer by index.
type sharedStrings struct {
	texts  *grid.Spool
	starts *grid.Spool // the 8-byte start offset of each string, then the end offset of the last
}

func newSharedStrings(room grid.Room) sharedStrings {
	return sharedStrings{grid.NewSpool(room, room.Bytes()/3), grid.NewSpool(room, room.Bytes()/6)}
}

func (s sharedStrings) close() {
	s.texts.Close()
	s.starts.Close()
}

func (r *Reader) readStrings(name string) error {
	// A workbook has no shared string table if all of its texts are stored in the cells themselves.
	if r.parts[name] == nil {
		return nil
	}
	p, err := r.open(name)
	if err == nil {
		// Adding an empty string records offset 0, at which the first real string starts.
		err = r.shared.add("")
	}
	for err == nil {
		err = p.next()
		if p.start != "si" {
			continue
		}
		var text string
		if text, _, err = p.content(); err == nil {
			err = r.shared.add(text)
		}
	}
	return ended(err)
}

func (s sharedStrings) add(text string) error {
	if _, err := io.WriteString(s.texts, text); err != nil {
		return err
	}
	_, err := s.starts.Write(binary.LittleEndian.AppendUint64(nil, uint64(s.texts.Size())))
	return err
}

func (s sharedStrings) get(index string) (string, error) {
	var span [16]byte
	i, err := strconv.ParseUint(index, 10, 32)
	if err != nil || int64(8*i)+int64(len(span)) > s.starts.Size() {
		return "", grid.ErrDamaged
	}
	if _, err := s.starts.ReadAt(span[:], int64(8*i)); err != nil {
		return "", err
	}
	start, end := binary.LittleEndian.Uint64(span[:]), binary.LittleEndian.Uint64(span[8:])
	if end-start > grid.MaxRow {
		return "", grid.ErrLongRow
	}
	text := make([]byte, end-start)
	_, err = s.texts.ReadAt(text, int64(start))
	return string(text), err
}
