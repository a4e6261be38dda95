package engine

import "errors"

// BlockData is the portable representation of a block that is used in backups.
type BlockData struct {
	Place uint64
	Marks []byte // rows hidden by expiry, erasure and so on; see marksOf for the encoding
	// Origins says which imports contained each row; see originsOf for the encoding.
	Origins []byte
	Plain   []byte // the encoded rows, in the row layout of the table's current schema
}

// ExportBlock reads a block and returns its portable representation. The result shares memory with
// `buffer`, and is valid until `buffer` is used again.
func (sn *Snapshot) ExportBlock(b *Block, buffer *Rows) (BlockData, error) {
	if err := sn.ReadBlock(b, buffer); err != nil {
		return BlockData{}, err
	}
	if b.ShapeID != sn.state.Shape.ID {
		buffer.encode(sn.state.Shape)
	}
	return BlockData{b.Place, b.marks, b.origins, buffer.plain}, nil
}

// Decode decodes the block's rows, whose row layout is given by sh. Its errors never contain row
// values.
func (d BlockData) Decode(sh *Shape, into *Rows) error {
	if err := into.decode(d.Plain, sh.Width(), nil); err != nil {
		return err
	}
	into.place = d.Place
	return errors.Join(applyMarks(d.Marks, into.Meta), applyOrigins(d.Origins, into.Meta))
}

// RestoreBlock adds a block from a backup to an import. The rows must come from BlockData.Decode.
// The block keeps its original sequence number (Block.Place).
func (tx *Tx) RestoreBlock(importID string, rows *Rows) error {
	for last := tx.db.lastPlace.Load(); last < rows.place; last = tx.db.lastPlace.Load() {
		tx.db.lastPlace.CompareAndSwap(last, rows.place)
	}
	return tx.write(importID, &rows.Batch)
}
