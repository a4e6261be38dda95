package engine

// BlockData is the portable form of a block, as backups hold it.
type BlockData struct {
	Place uint64
	Marks []byte // which rows are hidden
	Plain []byte // the encoded rows, in the shape of the table's schema
}

// ExportBlock reads a block. The result is valid until buffer is used again.
func (sn *Snapshot) ExportBlock(b *Block, buffer *Rows) (BlockData, error) {
	if err := sn.ReadBlock(b, buffer); err != nil {
		return BlockData{}, err
	}
	if b.ShapeID != sn.state.Shape.ID {
		buffer.encode(sn.state.Shape)
	}
	return BlockData{b.Place, b.marks, buffer.plain}, nil
}

// Decode reads the rows, which have a shape. Its errors contain no values.
func (d BlockData) Decode(sh *Shape, into *Rows) error {
	if err := into.decode(d.Plain, sh.Width(), nil); err != nil {
		return err
	}
	into.place = d.Place
	return applyMarks(d.Marks, into.Meta)
}

// RestoreBlock adds rows from BlockData.Decode to an import, as the block at their original place.
func (tx *Tx) RestoreBlock(importID string, rows *Rows) error {
	for last := tx.db.lastPlace.Load(); last < rows.place; last = tx.db.lastPlace.Load() {
		tx.db.lastPlace.CompareAndSwap(last, rows.place)
	}
	return tx.write(importID, &rows.Batch)
}
